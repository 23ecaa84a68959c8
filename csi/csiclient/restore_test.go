package csiclient

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// failingStage is a CSI driver on the node hf1:m1 that cannot stage its volume. From that call on, the volume is published to nextNode.
type failingStage struct {
	csi.UnimplementedControllerServer
	csi.UnimplementedNodeServer

	nextNode string
	hasTried atomic.Bool
}

func (*failingStage) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: "hf1:m1"}, nil
}

func (*failingStage) NodeGetVolumeStats(context.Context, *csi.NodeGetVolumeStatsRequest) (*csi.NodeGetVolumeStatsResponse, error) {
	return nil, status.Error(codes.NotFound, "not staged")
}

func (d *failingStage) NodeStageVolume(context.Context, *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	d.hasTried.Store(true)
	return nil, status.Error(codes.Aborted, "the note was changed by another client")
}

func (*failingStage) ControllerPublishVolume(
	context.Context, *csi.ControllerPublishVolumeRequest,
) (*csi.ControllerPublishVolumeResponse, error) {
	return &csi.ControllerPublishVolumeResponse{}, nil
}

func (d *failingStage) ControllerGetVolume(_ context.Context, r *csi.ControllerGetVolumeRequest) (*csi.ControllerGetVolumeResponse, error) {
	node := "hf1:m1"
	if d.hasTried.Load() {
		node = d.nextNode
	}
	return &csi.ControllerGetVolumeResponse{
		Volume: &csi.Volume{VolumeId: r.GetVolumeId()}, Status: &csi.ControllerGetVolumeResponse_VolumeStatus{PublishedNodeIds: []string{node}},
	}, nil
}

func (d *failingStage) serve(t *testing.T) *Client {
	t.Helper()
	dir, err := os.MkdirTemp("", "csi") // a socket path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	secrets := filepath.Join(dir, "csi", "secrets.yaml")
	if err := errors.Join(os.Mkdir(filepath.Dir(secrets), 0o700), os.WriteFile(secrets, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	socket, err := (&net.ListenConfig{}).Listen(t.Context(), "unix", filepath.Join(dir, "csi/rbd.sock"))
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	csi.RegisterControllerServer(server, d)
	csi.RegisterNodeServer(server, d)
	go func() { _ = server.Serve(socket) }()
	t.Cleanup(server.Stop)
	c, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestRestoreReportsAVolumeThatIsTakenWhileItIsStaged(t *testing.T) {
	for node, isTaken := range map[string]bool{"hf1:m1": false, "hf1:m2": true} {
		driver, v := &failingStage{nextNode: node}, Volume{ID: "id", Name: "data", Driver: storage.RBD}
		c := driver.serve(t)
		record := mountRecord{ID: v.ID, Name: v.Name, Driver: v.Driver, Targets: []string{filepath.Join(c.dir, "data")}}
		if err := c.saveMounts(v.ID, record); err != nil {
			t.Fatal(err)
		}
		if err := c.Restore(t.Context(), v); !driver.hasTried.Load() || err == nil || errors.Is(err, ErrTaken) != isTaken {
			t.Errorf("published to %s: %v", node, err)
		}
	}
}
