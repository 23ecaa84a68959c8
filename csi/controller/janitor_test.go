package controller_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// Flattening a clone may take an hour, and many clones may be queued, so it must not delay freeing deleted volumes.
func TestDeletedVolumesAreFreedWhileACloneIsFlattened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, storage.RBD, cephtest.NewFake())
		b.chain(t)
		id := b.make(t, "deleted").GetVolumeId()
		freed := make(chan struct{})
		deleted := sync.OnceFunc(func() { b.must(t, b.remove(t, id)) })
		b.fake.Hook(func(op string) error {
			switch what, _, _ := strings.Cut(op, " "); what {
			case "Images.Flatten":
				deleted()
				<-freed
			case "Images.RemoveTrashed":
				close(freed)
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		b.must(t, b.Cleaner.Clean(ctx))
		if n := b.standing(t); n != 3 {
			t.Errorf("%d images have a parent, want 3", n)
		}
	})
}

// The janitor searches for clones to flatten every ten minutes, and retries a failed one after a pause.
func TestFlatteningThatFailsDoesNotMultiply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, storage.RBD, cephtest.NewFake())
		b.LookAgain = time.Minute
		b.chain(t)
		var tries atomic.Int64
		b.fake.Hook(func(op string) error {
			if strings.HasPrefix(op, "Images.Flatten") {
				tries.Add(1)
				return fault.Busy
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
		defer cancel()
		b.must(t, b.Cleaner.Clean(ctx))
		if n := tries.Load(); n < 3*180 || n > 3*(180+20) {
			t.Errorf("three clones were tried %d times in three hours", n)
		}
	})
}
