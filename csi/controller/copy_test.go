package controller_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// slowCopies is a CephFS controller with a volume "v" and its snapshot "s". Copies wait until resume is called.
type slowCopies struct {
	*bench

	resume func()
}

func withSlowCopies(t *testing.T, test func(*testing.T, slowCopies)) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, storage.CephFS, cephtest.NewFake())
		b.snapshot(t, "s", b.make(t, "v"))
		test(t, slowCopies{b, b.fake.HoldCopies()})
	})
}

func (b slowCopies) restore(name string) *csi.CreateVolumeRequest {
	return b.copyRequest(name, storage.GiB, b.snapshotID("s"), "")
}

func (b *bench) inspect(t *testing.T, name string) volumeapi.Record {
	t.Helper()
	found, err := b.Admin.Lookup(t.Context(), volumeapi.Query{Kind: record.KindVolume, Name: name})
	if err != nil || len(found.Records) != 1 {
		t.Fatalf("volume %s: %+v, %v", name, found, err)
	}
	return found.Records[0]
}

func (b slowCopies) wantNothingLeft(t *testing.T, volumes ...string) {
	t.Helper()
	for _, name := range append(volumes, "v") {
		b.must(t, b.remove(t, b.inspect(t, name).ID))
	}
	b.must(t, b.dropSnapshot(t, b.snapshotID("s")))
	if left := b.there(t); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestCopyOutlastsCallAndIsSeenByOtherController(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		other := b.another(t)
		wantClass(t, b.create(t, b.restore("c")), record.ErrCopying)
		id := b.inspect(t, "c").ID
		if err := other.create(t, b.restore("c")); !errors.Is(err, record.ErrCopying) || !strings.Contains(err.Error(), "0 files") {
			t.Errorf("the other controller reports %v", err)
		}
		wantClass(t, b.publishTo(t, id, "hf1:n1"), fault.NotFound)
		wantClass(t, other.dropSnapshot(t, b.snapshotID("s")), fault.Busy)
		b.resume()
		if v := other.mustCreate(t, b.restore("c")); v.GetVolumeId() != id {
			t.Error("the copy was started again")
		}
		b.wantNothingLeft(t, "c")
	})
}

func TestCopyRestartsAfterItsController(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		request := b.copyRequest("c", storage.GiB, "", b.id("v"))
		wantClass(t, b.create(t, request), record.ErrCopying)
		id := b.inspect(t, "c").ID
		b.Close()
		b.resume()
		wantClass(t, b.remove(t, b.id("v")), fault.Busy) // the next attempt needs it
		if v := b.another(t).mustCreate(t, request); v.GetVolumeId() == id {
			t.Error("the unfinished copy became the volume")
		}
		b.wantNothingLeft(t, "c")
	})
}

func TestCopyThatIsCompleteNeedsNoSource(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		wantClass(t, b.create(t, b.restore("c")), record.ErrCopying)
		b.resume()
		synctest.Wait()
		b.must(t, b.dropSnapshot(t, b.snapshotID("s")))
		b.another(t).mustCreate(t, b.restore("c"))
		b.wantNothingLeft(t, "c")
	})
}

func TestRollbackCanceledElsewhereStopsWaitingCopy(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		ahead := []string{"1", "2", "3", "4"}
		for _, name := range ahead {
			wantClass(t, b.create(t, b.restore(name)), record.ErrCopying)
		}
		result, err := b.Rollback(t.Context(), volumeapi.RollbackRequest{ID: b.id("v"), Snapshot: b.snapshotID("s")})
		b.must(t, err)
		b.must(t, b.another(t).publishTo(t, b.id("v"), "hf1:n1"))
		if n := b.calls(func() { b.resume(); synctest.Wait() }, "Subvolumes.Create"); n > 0 || !strings.Contains(result.Progress, "waiting") {
			t.Errorf("%d subvolumes were created after %+v", n, result)
		}
	})
}

func TestCapsAreReportedUntilGranted(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		b.failing("Subvolumes.CheckCopyCaps", fault.Denied)
		var reports []bool
		b.must(t, b.Admin.WatchCaps(ctx, func(_ storage.ClusterID, areMissing bool) {
			reports = append(reports, areMissing)
			b.fake.Hook(nil)
		}))
		if fmt.Sprint(reports) != "[true false]" {
			t.Errorf("reported %v", reports)
		}
	})
}

func TestCopyIsCanceledByDeletion(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		wantClass(t, b.create(t, b.restore("here")), record.ErrCopying)
		wantClass(t, b.another(t).create(t, b.restore("elsewhere")), record.ErrCopying)
		if n := b.calls(func() { b.wantNothingLeft(t, "here", "elsewhere") }, "Subvolumes.EvictCopier"); n != 1 {
			t.Errorf("%d evictions", n)
		}
	})
}

func TestCopyErrorRemovesVolume(t *testing.T) {
	for class, advice := range map[error]string{fault.Exhausted: "add OSDs", fault.Denied: "holdfast client external"} {
		withSlowCopies(t, func(t *testing.T, b slowCopies) {
			b.resume()
			b.failing("Subvolumes.Copy", class)
			if err := b.create(t, b.restore("c")); !errors.Is(err, class) || !strings.Contains(err.Error(), advice) {
				t.Errorf("got %v", err)
			}
			b.wantNothingLeft(t)
		})
	}
}

func TestCopyOfOtherTenantDoesNotWait(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		var states []storage.CopyState
		for i, tenant := range []string{"a", "a", "a", "a", "a", "a", "b", "c", "d"} {
			request := b.restore(fmt.Sprint(i))
			request.Parameters["csi.storage.k8s.io/pvc/namespace"] = tenant
			wantClass(t, b.create(t, request), record.ErrCopying)
			states = append(states, b.inspect(t, fmt.Sprint(i)).Work.Copy)
		}
		if got := fmt.Sprint(states); got != "[running running running running pending pending running running pending]" {
			t.Errorf("the copies are %s", got)
		}
		b.must(t, b.remove(t, b.inspect(t, "0").ID))
		if b.inspect(t, "8").Work.Copy != storage.CopyRunning || b.inspect(t, "4").Work.Copy != storage.CopyPending {
			t.Error("the free slot went to the tenant that has the most")
		}
	})
}

// The released controller takes any subvolume that the manager does not clone for a complete copy. It refuses a record with other
// parameters than its request. Its own copies lack ACLs.
func TestCopyIsNotSharedWithReleasedController(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		request := b.restore("c")
		wantClass(t, b.create(t, request), record.ErrCopying)
		b.Close()
		work, held, err := record.NewStore(b.fake.Connect().Objects(record.Pool, "cephfs"), "released").
			Hold(t.Context(), volumeid.Hash(storage.CephFS, record.KindVolume, "c"))
		b.must(t, err)
		if len(held.Record.Parameters) == len(request.GetParameters()) {
			t.Error("the released controller would accept the record")
		}
		held.Record.Parameters = request.GetParameters()
		b.must(t, held.Finish(work))
		held.Release(work)
		group := b.fake.Connect().Subvolumes("cephfs", "csi")
		_, err = group.Create(t.Context(), held.Record.BackendName(), ceph.SubvolumeSpec{Size: storage.GiB})
		b.must(t, err)
		b.resume()
		if v := b.another(t).mustCreate(t, request); strings.Contains(v.GetVolumeId(), held.Record.Incarnation) {
			t.Error("the manager's clone became the volume")
		}
		b.wantNothingLeft(t, "c")
	})
}

func TestRollbackRestartsAfterItsController(t *testing.T) {
	withSlowCopies(t, func(t *testing.T, b slowCopies) {
		request := volumeapi.RollbackRequest{ID: b.id("v"), Snapshot: b.snapshotID("s")}
		result, err := b.Rollback(t.Context(), request)
		if err != nil || result.Done || !strings.Contains(result.Progress, "0 files") {
			t.Fatalf("%+v, %v", result, err)
		}
		wantClass(t, b.dropSnapshot(t, b.snapshotID("s")), fault.Busy)
		b.Close()
		b.resume()
		next, start := b.another(t), time.Now()
		copies := b.calls(func() {
			for !result.Done && time.Since(start) < time.Hour {
				result, err = next.Rollback(t.Context(), request)
				b.must(t, err)
			}
		}, "Subvolumes.Copy")
		if copies != 1 || !result.Done {
			t.Errorf("%d copies for %+v", copies, result)
		}
		b.must(t, b.dropSnapshot(t, b.snapshotID("s")))
	})
}
