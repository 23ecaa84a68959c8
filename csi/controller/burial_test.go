package controller_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// A crash during the rename to a tombstone leaves the image with both names.
func TestDeletionResumesAfterInterruptedRename(t *testing.T) {
	for _, snapshotFirst := range []bool{false, true} {
		t.Run(fmt.Sprintf("the snapshot goes first %v", snapshotFirst), func(t *testing.T) {
			b := newBench(t, storage.RBD, cephtest.NewFake())
			v := b.make(t, "v")
			b.snapshot(t, "s", v)
			h, err := volumeid.Parse(v.GetVolumeId())
			b.must(t, err)
			b.fake.HalfRename(t, "rbd", volumeid.BackendName(h.Incarnation), volumeid.TombstoneName(h.Incarnation))
			if snapshotFirst {
				b.must(t, b.dropSnapshot(t, b.snapshotID("s")))
			}
			b.must(t, b.remove(t, v.GetVolumeId()))
			if !snapshotFirst {
				b.must(t, b.dropSnapshot(t, b.snapshotID("s")))
			}
			if left := b.left(t); len(left) != 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

// While it is unknown whether the rename started, the image must not move to the trash under one of its two names.
func TestDeletionWaitsUntilItCanTellWhetherTheRenamingWasBegun(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.make(t, "v")
	h, err := volumeid.Parse(v.GetVolumeId())
	b.must(t, err)
	tombstone := volumeid.TombstoneName(h.Incarnation)
	b.fake.HalfRename(t, "rbd", volumeid.BackendName(h.Incarnation), tombstone)
	b.failing("Images.Info "+tombstone, fault.Unavailable)
	wantClass(t, b.remove(t, v.GetVolumeId()), fault.Unavailable)
	b.fake.Hook(nil)
	trash, err := b.fake.Connect().Images("rbd", "").Trashed(t.Context())
	b.must(t, err)
	if len(trash) != 0 {
		t.Errorf("in the trash: %v", trash)
	}
	b.must(t, b.remove(t, v.GetVolumeId()))
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

// A client that opens the tombstone briefly, as librbd opens a parent, does not block its removal permanently.
func TestOpenTombstoneIsCheckedAgain(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.make(t, "v")
	b.snapshot(t, "s", v)
	h, err := volumeid.Parse(v.GetVolumeId())
	b.must(t, err)
	b.must(t, b.remove(t, v.GetVolumeId()))
	b.Tidy(t.Context())
	device := b.fake.Open(t, "rbd", "", volumeid.TombstoneName(h.Incarnation))
	b.must(t, b.dropSnapshot(t, b.snapshotID("s")))
	b.Tidy(t.Context())
	device.Close(t)
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

// A volume is deleted while it is being cloned. The deletion finds no snapshot, and then the clone takes one. Unless one operation waits
// for the other, the image moves to the trash with that snapshot.
func TestVolumeDeletedWhileItIsClonedDoesNotLoseTheClonesSnapshot(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	source := b.make(t, "v").GetVolumeId()
	request := b.copyRequest("r", storage.GiB, "", source)
	other := b.another(t)
	atTrash, cloning, deleted := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	var begin, taken, seen sync.Once
	b.fake.Hook(func(op string) error {
		switch {
		case strings.HasPrefix(op, "Images.CreateSnapshot "):
			begin.Do(func() {
				go func() { deleted <- other.remove(t, source) }()
				select {
				case <-atTrash:
				case <-time.After(500 * time.Millisecond): // the deletion is waiting for the clone
				}
			})
		case strings.HasPrefix(op, "Images.Clone "):
			taken.Do(func() { close(cloning) })
		case strings.HasPrefix(op, "Images.Trash "):
			seen.Do(func() { close(atTrash) })
			<-cloning
		}
		return nil
	})
	err := b.create(t, request)
	b.must(t, <-deleted)
	b.fake.Hook(nil)
	b.must(t, err)
	h, err := volumeid.Parse(source)
	b.must(t, err)
	if _, err := b.fake.Connect().Images("rbd", "").Info(t.Context(), volumeid.TombstoneName(h.Incarnation)); err != nil {
		t.Errorf("the source of a clone: %v; want a tombstone", err)
	}
	response, err := b.CreateVolume(t.Context(), request)
	b.must(t, err)
	b.must(t, b.remove(t, response.GetVolume().GetVolumeId()))
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left %v", left)
	}
}

// An image in the trash has a snapshot, created late by a controller that is not allowed to fence.
func TestImageInTheTrashThatHasASnapshotBecomesATombstone(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	source := b.make(t, "v").GetVolumeId()
	h, err := volumeid.Parse(source)
	b.must(t, err)
	images, name := b.fake.Connect().Images("rbd", ""), volumeid.BackendName(h.Incarnation)
	b.fake.Hook(func(op string) error {
		if !strings.HasPrefix(op, "Images.Trash ") {
			return nil
		}
		b.fake.Hook(nil)
		return images.CreateSnapshot(t.Context(), name, "hf-00000000000000000000000000000001")
	})
	b.must(t, b.remove(t, source))
	b.Tidy(t.Context())
	trash, err := images.Trashed(t.Context())
	if info, infoErr := images.Info(t.Context(), volumeid.TombstoneName(h.Incarnation)); err != nil || infoErr != nil || len(trash) != 0 ||
		info.Size != luks.HeaderSize {
		t.Fatalf("trash %v, %v; tombstone %+v, %v", trash, err, info, infoErr)
	}
	b.must(t, images.RemoveSnapshot(t.Context(), volumeid.TombstoneName(h.Incarnation), "hf-00000000000000000000000000000001"))
	b.must(t, b.remove(t, b.make(t, "w").GetVolumeId())) // wakes the background work
	if left := b.left(t); len(left) != 0 {
		t.Fatalf("left %v", left)
	}
}

// The last clone of a removed snapshot was deleted, but the deletion was interrupted before it freed the snapshot. No other operation would
// free it.
func TestTombstoneIsFreedThoughItsLastCloneLeftASnapshot(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	source := b.make(t, "v").GetVolumeId()
	h, err := volumeid.Parse(source)
	b.must(t, err)
	name := volumeid.BackendName(h.Incarnation)
	b.must(t, b.fake.Connect().Images("rbd", "").CreateSnapshot(t.Context(), name, "s"))
	b.fake.HalfRemoveSnapshot(t, "rbd", name, "s")
	b.must(t, b.remove(t, source))
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left %v", left)
	}
}

// An administrator has added a deleted volume's image to an RBD group. The other images are still freed, and this one is freed once it
// leaves the group.
func TestTombstoneInAGroupKeepsNoOther(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	var tombstones []string
	for _, name := range []string{"v", "w", "x"} {
		v := b.make(t, name)
		b.snapshot(t, "of "+name, v)
		b.must(t, b.remove(t, v.GetVolumeId()))
		h, err := volumeid.Parse(v.GetVolumeId())
		b.must(t, err)
		tombstones = append(tombstones, volumeid.TombstoneName(h.Incarnation))
	}
	first := slices.Min(tombstones)
	leave := b.fake.Group(t, "rbd", first)
	for _, name := range []string{"v", "w", "x"} {
		b.must(t, b.dropSnapshot(t, b.snapshotID("of "+name)))
	}
	if left := b.left(t); len(left) != 1 || left[0] != "images "+first {
		t.Errorf("left: %v", left)
	}
	leave()
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}
