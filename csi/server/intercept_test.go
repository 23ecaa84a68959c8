package server

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

// hanging is a fake controller whose calls block until their context is done.
type hanging struct {
	csi.UnimplementedControllerServer
}

func (hanging) CreateVolume(ctx context.Context, _ *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// serveInMemory serves a controller over gRPC on an in-memory connection, because a simulated clock stops while a goroutine reads a socket.
func serveInMemory(t *testing.T, socket string, controller csi.ControllerServer) csi.ControllerClient {
	t.Helper()
	s, err := Listen(t.Context(), socket, slog.New(slog.DiscardHandler), NewMetrics("test", func() error { return nil }), "driver")
	if err == nil {
		err = s.listener.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	listener := bufconn.Listen(1 << 16)
	s.listener = listener
	csi.RegisterControllerServer(s.Registrar(), controller)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := s.Serve(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(serving.Wait)
	conn, err := grpc.NewClient("passthrough:///csi", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return csi.NewControllerClient(conn)
}

func TestAHangingCallIsUnavailableBeforeItsDeadline(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	synctest.Test(t, func(t *testing.T) {
		client := serveInMemory(t, socket, hanging{})
		for timeout, want := range map[time.Duration]time.Duration{time.Minute: 59 * time.Second, time.Second: 750 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			start := time.Now()
			_, err := client.CreateVolume(ctx, &csi.CreateVolumeRequest{Name: "v"})
			if took := time.Since(start); status.Code(err) != codes.Unavailable || took != want {
				t.Errorf("with a timeout of %s: got %v after %s, want Unavailable after %s", timeout, err, took, want)
			}
			cancel()
		}
	})
}
