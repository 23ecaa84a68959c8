package supervisor

import (
	"context"
	"fmt"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// countVolumes returns the number of volumes of each driver. On error, both counts are -1.
func (ob *observer) countVolumes(ctx context.Context) (rbd, cephfs int, err error) {
	for _, socket := range []string{ob.in.RBDSocket(), ob.in.CephFSSocket()} {
		if err := callController(ctx, socket); err != nil {
			return -1, -1, err
		}
	}
	counts, err := volumeapi.NewClient(volumeapi.Socket(ob.in.Dir)).Counts(ctx)
	if err != nil {
		return -1, -1, err
	}
	return counts.Volumes[storage.RBD], counts.Volumes[storage.CephFS], nil
}

// callController checks that a CSI controller responds. The call also keeps the CSI metrics of an idle cluster from being empty.
func callController(ctx context.Context, socket string) error {
	conn, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return fmt.Errorf("connect to %s: %w", socket, err)
	}
	defer conn.Close()
	if _, err := csi.NewControllerClient(conn).ControllerGetCapabilities(ctx, &csi.ControllerGetCapabilitiesRequest{}); err != nil {
		return fmt.Errorf("call the CSI controller at %s: %w", socket, err)
	}
	return nil
}
