package controller_test

import (
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// The location recorded in a PersistentVolume never changes, so the controller must pass the new one to the node.
func TestNodeIsToldWhereAVolumeWasMoved(t *testing.T) {
	b := newBench(t, storage.CephFS, cephtest.NewFake())
	volume := b.make(t, "v")
	told := func() string {
		t.Helper()
		r, err := b.ControllerPublishVolume(t.Context(), &csi.ControllerPublishVolumeRequest{
			VolumeId: volume.GetVolumeId(), NodeId: "hf1:a", VolumeCapability: mount(writer), Secrets: secrets,
		})
		must(t, err)
		return r.GetPublishContext()[volumeid.PublishPath]
	}
	if path := told(); path != "" {
		t.Errorf("the volume is where it was made, and the node is told %q", path)
	}
	b.fake.MoveSubvolumes()
	if path, want := told(), volume.GetVolumeContext()["subvolumePath"]+"/moved"; path != want {
		t.Errorf("the node is told %q, want %q", path, want)
	}
	b.fake.Hook(func(op string) error {
		if strings.HasPrefix(op, "Subvolumes.Info") {
			return fault.New(fault.Unavailable, "no manager answers")
		}
		return nil
	})
	if path := told(); path != "" {
		t.Errorf("nobody says where the volume is, and the node is told %q", path)
	}
}
