package controller_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// The deletion has already moved the clone's image to the trash when it finds that the clone's source snapshot is in use.
func TestCloneWhoseDeletionBeganIsNotUsedAgain(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.make(t, "v")
	clone := b.mustCreate(t, b.copyRequest("c", storage.GiB, "", v.GetVolumeId())).GetVolumeId()
	b.failing("Images.RemoveSnapshot", fault.Busy)
	wantClass(t, b.remove(t, clone), fault.Unavailable)
	b.fake.Hook(nil)
	wantClass(t, b.publishTo(t, clone, "hf1:n1"), fault.NotFound)
	b.must(t, b.remove(t, clone))
	b.must(t, b.remove(t, v.GetVolumeId()))
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}
