package controller_test

import (
	"slices"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

func TestDeltaWithoutLockIsWholeVolume(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	request := b.request("v", storage.GiB)
	request.Parameters["imageFeatures"] = "layering"
	v := b.mustCreate(t, request)
	service, _ := b.ChangedBlocks()
	base := b.snapshot(t, "unlocked", v) // the volume is idle, so it gets the lock afterwards
	for _, c := range []struct {
		snapshot string
		want     block
	}{{"first under the lock", block{0, 1024}}, {"second", block{8, 1}}} {
		b.fake.Write("rbd", "", v.GetVolumeContext()["image"], 8<<20, 1<<20)
		target, changed := b.snapshot(t, c.snapshot, v), &told[*csi.GetMetadataDeltaResponse]{ctx: t.Context()}
		b.must(t, service.GetMetadataDelta(&csi.GetMetadataDeltaRequest{
			BaseSnapshotId: base.GetSnapshotId(), TargetSnapshotId: target.GetSnapshotId(), Secrets: secrets,
		}, changed))
		if got := blocksOf(changed.messages); !slices.Equal(got, []block{c.want}) {
			t.Errorf("%s: got %v", c.snapshot, got)
		}
		base = target
	}
}
