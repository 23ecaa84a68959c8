package controller_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// The library call continues while another controller takes over and removes the record.
func TestLateCreationWithoutRecordIsUndone(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	b.fake.Hook(func(op string) error {
		if !strings.HasPrefix(op, "Images.Create ") {
			return nil
		}
		b.fake.Hook(nil)
		b.fake.Advance(time.Minute) // longer than the lease
		objects := b.fake.Connect().Objects(record.Pool, "rbd")
		lease := ceph.Lease{Name: "holdfast", Cookie: "another", TTL: time.Minute}
		keys, err := objects.List(t.Context())
		for _, key := range keys {
			err = errors.Join(err, objects.Lock(t.Context(), key, lease), objects.RemoveLocked(t.Context(), key, lease))
		}
		return err
	})
	if err := b.create(t, b.request("v", storage.GiB)); !errors.Is(err, fault.Aborted) {
		t.Errorf("create: %v, want Aborted", err)
	}
	b.fake.Hook(nil)
	b.Tidy(t.Context())
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

// Another controller can make an overtaken controller's call fail in any way, so the error may not indicate that the lease was lost.
func TestLateCreationIsUndoneAfterAnyError(t *testing.T) {
	b := newBench(t, storage.CephFS, cephtest.NewFake())
	b.fake.Hook(func(op string) error {
		name, isCreation := strings.CutPrefix(op, "Subvolumes.Create ")
		if !isCreation {
			return nil
		}
		b.fake.Hook(nil)
		_, err := b.fake.Connect().Subvolumes("cephfs", "csi").Create(t.Context(), name, ceph.SubvolumeSpec{Size: storage.GiB})
		b.must(t, err)
		b.fake.Advance(time.Minute)
		objects := b.fake.Connect().Objects(record.Pool, "cephfs")
		lease := ceph.Lease{Name: "holdfast", Cookie: "another", TTL: time.Minute}
		keys, err := objects.List(t.Context())
		for _, key := range keys {
			err = errors.Join(err, objects.Lock(t.Context(), key, lease), objects.RemoveLocked(t.Context(), key, lease))
		}
		return errors.Join(err, fault.New(fault.NotFound, "subvolume is gone"))
	})
	if err := b.create(t, b.request("v", storage.GiB)); err == nil {
		t.Error("a volume without a record was answered with")
	}
	b.fake.Hook(nil)
	b.Tidy(t.Context())
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

// An unresponsive cluster is not polled forever.
func TestLooksThatFailEnd(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	requests := 0
	down := fault.New(fault.Unavailable, "injected")
	b.fake.Hook(func(op string) error {
		switch {
		case strings.HasPrefix(op, "Images.Create "):
			return down
		case strings.HasPrefix(op, "Objects.Read "):
			requests++
		}
		return nil
	})
	if err := b.create(t, b.request("v", storage.GiB)); !errors.Is(err, fault.Unavailable) {
		t.Fatalf("create: %v", err)
	}
	requests = 0
	b.fake.Hook(func(op string) error {
		if !strings.HasPrefix(op, "Objects.Read ") {
			return nil
		}
		requests++
		return down
	})
	last := -1
	for deadline := time.Now().Add(20 * time.Second); requests != last && time.Now().Before(deadline); <-time.After(20 * time.Millisecond) {
		last = requests
		for range 20 {
			b.Tidy(t.Context())
			<-time.After(2 * time.Millisecond)
		}
	}
	if requests < 4 || requests != last {
		t.Errorf("asked %d times, and on", requests)
	}
}

// The deletion of a CephFS volume may still be running after its call has timed out.
func TestSnapshotOfVolumeMovingToTrashFails(t *testing.T) {
	for name, request := range map[string]func(*bench) error{
		"snapshot": func(b *bench) error {
			_, err := b.CreateSnapshot(t.Context(), b.snapshotRequest("s", b.id("v")))
			return err
		},
		"clone": func(b *bench) error { return b.create(t, b.copyRequest("c", storage.GiB, "", b.id("v"))) },
	} {
		b := newBench(t, storage.CephFS, cephtest.NewFake())
		b.make(t, "v")
		b.fake.Hook(func(op string) error {
			if strings.HasPrefix(op, "Subvolumes.EnsureSnapshot ") {
				return fault.Unavailable
			}
			return nil
		})
		wantClass(t, request(b), fault.Unavailable) // its record exists now
		work, held, err := record.NewStore(b.fake.Connect().Objects(record.Pool, "cephfs"), "test").
			Hold(t.Context(), volumeid.Hash(storage.CephFS, record.KindVolume, "v"))
		b.must(t, err)
		held.Record.State = record.Deleting
		b.must(t, held.Finish(work))
		held.Release(t.Context())
		b.fake.Hook(nil)
		if err := request(b); !errors.Is(err, fault.NotFound) {
			t.Errorf("the %s of a volume that is being deleted: %v", name, err)
		}
	}
}
