package coordinatorapi_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// silent is a coordinator whose watches never send anything.
type silent struct {
	v1.UnimplementedCoordinatorServer
}

func (silent) WatchPlans(_ *v1.WatchPlansRequest, s v1.Coordinator_WatchPlansServer) error {
	if err := s.Send(&v1.Plan{}); err != nil {
		return err
	}
	<-s.Context().Done()
	return s.Context().Err()
}

// dead is a network that silently drops all traffic from a given moment on.
type dead struct {
	net.Listener

	now *atomic.Bool
}

func (d dead) Accept() (net.Conn, error) {
	c, err := d.Listener.Accept()
	return lost{c, d.now}, err
}

type lost struct {
	net.Conn

	now *atomic.Bool
}

func (l lost) Write(p []byte) (int, error) {
	if l.now.Load() {
		return len(p), nil
	}
	return l.Conn.Write(p)
}

// TestAWatchOfAMemberThatDiedEnds takes half a minute, because it waits for the keepalive pings to time out.
func TestAWatchOfAMemberThatDiedEnds(t *testing.T) {
	t.Parallel()
	ca := pkitest.CA(t)
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var died atomic.Bool
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(pkitest.Store(t, ca, pki.Identity{Role: pki.Coordinator, Name: "c1"}).
		Server(map[pki.Protocol][]pki.Role{pki.GRPC: {pki.Agent}}))))
	v1.RegisterCoordinatorServer(server, silent{})
	done := make(chan error)
	go func() { done <- server.Serve(dead{l, &died}) }()
	t.Cleanup(func() { server.Stop(); <-done })
	client := coordinatorapi.New(pkitest.Store(t, ca, pki.Identity{Role: pki.Agent, Name: "n1"}), []string{l.Addr().String()})
	t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	api, err := client.At(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	stream, err := api.WatchPlans(ctx, &v1.WatchPlansRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); err != nil {
		t.Fatal(err)
	}
	died.Store(true)
	if _, err := stream.Recv(); err == nil || ctx.Err() != nil {
		t.Errorf("it is waited for after its death: %v", err)
	}
}

func TestCoordinatorsThatAFileNames(t *testing.T) {
	file := filepath.Join(t.TempDir(), coordinatorapi.EndpointsFile)
	c := coordinatorapi.New(nil, []string{coordinatorapi.FilePrefix + file})
	if list := c.Addresses(t.Context()); len(list) > 0 {
		t.Errorf("without the file: %v", list)
	}
	want := []string{"10.0.0.1:7480", "10.0.0.2:7480"}
	if err := os.WriteFile(file, coordinatorapi.EncodeEndpoints(want), 0o600); err != nil {
		t.Fatal(err)
	}
	if list := c.Addresses(t.Context()); !slices.Equal(list, want) {
		t.Errorf("with the file: %v", list)
	}
}
