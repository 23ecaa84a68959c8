package mirrors

import (
	"context"
	"fmt"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/holdfast-storage/holdfast/csi/record"
)

// pods implements mirror.Pods. It fences their nodes, because the operator may not delete a tenant's pods. A fenced node cannot stage the
// volume again until the controller has published it again, which it refuses for a replaced volume.
type pods struct{ s *service }

func (p pods) Fence(ctx context.Context, r *record.Record) error {
	allNodes := &csi.ControllerUnpublishVolumeRequest{VolumeId: p.s.handleOf(r)}
	_, err := p.s.drivers.servers[r.Driver].ControllerUnpublishVolume(ctx, allNodes)
	return err
}

func (p pods) HaveStopped(ctx context.Context, r *record.Record) (bool, error) {
	volume, err := p.s.persistentVolumeOf(ctx, r)
	if volume == nil {
		return err == nil, err
	}
	var list storagev1.VolumeAttachmentList
	if err := p.s.API.List(ctx, &list); err != nil {
		return false, fmt.Errorf("list the VolumeAttachments: %w", err)
	}
	return !slices.ContainsFunc(list.Items, func(a storagev1.VolumeAttachment) bool {
		name := a.Spec.Source.PersistentVolumeName
		return name != nil && *name == volume.Name
	}), nil
}
