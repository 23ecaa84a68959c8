package controller_test

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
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
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestLostVolumeIsCountedUntilItIsDeleted(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	first, second := b.make(t, "first"), b.make(t, "second")
	b.drop(t)
	for _, v := range []*csi.Volume{first, second} {
		b.must(t, b.fake.Connect().Images("rbd", "").Remove(t.Context(), v.GetVolumeContext()["image"]))
	}
	later := b.patient(t)
	expect := func(when string, lost int, known bool) {
		t.Helper()
		b.fake.Hook(nil)
		if n := b.notedLosses(t); n != lost {
			t.Errorf("%s: the cluster lists %d losses, want %d", when, n, lost)
		}
		if got := later.Orphans.Summary(); got.Lost != lost || got.LostKnown != known {
			t.Errorf("%s: got %+v, want %d lost", when, got, lost)
		}
	}
	later.orphans(t)
	expect("after a search", 2, true)

	b.failing("", fault.Unavailable)
	if found, err := later.Orphans.Orphans(t.Context()); err == nil && len(found.Problems) == 0 {
		t.Error("the search did not fail")
	}
	expect("without the cluster", 2, false)
	b.failing("", fault.Unavailable)
	restarted := b.another(t)
	_, _ = restarted.Orphans.Orphans(t.Context())
	if restarted.Orphans.Summary().LostKnown {
		t.Errorf("after a restart without the cluster: %+v", restarted.Orphans.Summary())
	}
	b.fake.Hook(nil)

	b.must(t, b.remove(t, first.GetVolumeId()))
	later.orphans(t)
	expect("after the deletion of a volume", 1, true)
	later.sweep(t)
	later.orphans(t)
	expect("after the deletion of the orphans", 0, true)
}

// notedLosses counts the entries that the operator reads.
func (b *bench) notedLosses(t *testing.T) (n int) {
	t.Helper()
	notes := b.fake.Connect().Notes(config.PoolRecords, config.NamespaceLost)
	names, err := notes.List(t.Context())
	b.must(t, err)
	for _, name := range names {
		var entries []json.RawMessage
		data, err := notes.Read(t.Context(), name)
		b.must(t, cmp.Or(err, json.Unmarshal(data, &entries)))
		n += len(entries)
	}
	return n
}

func TestLostSnapshotIsReported(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.make(t, "v")
	b.snapshot(t, "s", v)
	images, image := b.fake.Connect().Images("rbd", ""), v.GetVolumeContext()["image"]
	snapshots, err := images.Snapshots(t.Context(), image)
	b.must(t, err)
	expectCondition := func(abnormal, lost bool) {
		t.Helper()
		all, err := b.Admin.CheckedInventory(t.Context(), "")
		b.must(t, err)
		c := all.Records[slices.IndexFunc(all.Records, func(r volumeapi.Record) bool { return r.Kind == "snapshot" })].Condition
		if c == nil || c.Abnormal != abnormal || c.Lost != lost {
			t.Errorf("the list has the condition %+v", c)
		}
	}
	expectCondition(false, false)
	b.failing("Images.Snapshots", fault.Unavailable)
	expectCondition(true, false)
	b.fake.Hook(nil)
	b.must(t, images.RemoveSnapshot(t.Context(), image, snapshots[0].Name))
	expectCondition(true, true)
	if found := b.orphans(t); len(found) != 1 || !found[0].Lost || found[0].Kept == "" {
		t.Errorf("right after its creation: %+v", found)
	}
	if found, err := b.Admin.Pending(t.Context(), "s"); err != nil || len(found) != 1 || !strings.Contains(found[0].Reasons[0].What,
		"missing") {
		t.Errorf("why-pending: %+v, %v", found, err)
	}
	later := b.patient(t)
	if found := later.orphans(t); len(found) != 1 || !found[0].Lost {
		t.Fatalf("orphans %+v", found)
	}
	err = b.create(t, b.copyRequest("copy", storage.GiB, b.snapshotID("s"), ""))
	wantClass(t, err, fault.NotFound)
	if !strings.Contains(err.Error(), `the data of snapshot "s" is missing`) {
		t.Errorf("restore: %v", err)
	}
	_, err = b.Rollback(t.Context(), volumeapi.RollbackRequest{ID: v.GetVolumeId(), Snapshot: b.snapshotID("s")})
	wantClass(t, err, fault.NotFound)
	if !strings.Contains(err.Error(), `the data of snapshot "s" is missing`) {
		t.Errorf("rollback: %v", err)
	}
	later.Now = time.Now // its record has now been used recently
	later.orphans(t)
	if later.Orphans.Summary().Lost != 1 {
		t.Errorf("got %+v", later.Orphans.Summary())
	}
}

// lose removes a volume's image or subvolume. The returned function creates it again.
func (b *bench) lose(t *testing.T, v *csi.Volume) (restore func()) {
	t.Helper()
	handle, err := volumeid.Parse(v.GetVolumeId())
	b.must(t, err)
	name := volumeid.BackendName(handle.Incarnation)
	if b.driver == storage.RBD {
		images := b.fake.Connect().Images("rbd", "")
		b.must(t, images.Remove(t.Context(), name))
		return func() { b.must(t, images.Create(t.Context(), name, ceph.ImageSpec{Size: storage.GiB})) }
	}
	subvolumes := b.fake.Connect().Subvolumes("cephfs", "csi")
	b.must(t, subvolumes.Remove(t.Context(), name))
	return func() {
		_, err := subvolumes.Create(t.Context(), name, ceph.SubvolumeSpec{Size: storage.GiB})
		b.must(t, err)
	}
}

// watchOrphans runs the periodic search until the returned function is called.
func (b *bench) watchOrphans(t *testing.T) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := b.Orphans.WatchOrphans(ctx); err != nil {
			t.Error(err)
		}
	})
	return func() { cancel(); running.Wait() }
}

func (b *bench) expectLostAfter(t *testing.T, wait time.Duration, lost int) {
	t.Helper()
	<-time.After(wait + time.Second)
	if got := b.Orphans.Summary(); got.Lost != lost || !got.LostKnown {
		t.Errorf("%s: got %+v, want %d lost", b.driver, got, lost)
	}
}

func TestOnlyLostVolumesAreCheckedBetweenSearches(t *testing.T) {
	for _, driver := range []storage.Driver{storage.RBD, storage.CephFS} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, driver, cephtest.NewFake())
			restore, deleted, replaced := b.lose(t, b.make(t, "restored")), b.make(t, "deleted"), b.make(t, "replaced")
			b.lose(t, deleted)
			b.lose(t, replaced)
			defer b.watchOrphans(t)()
			b.expectLostAfter(t, 10*time.Minute, 3)

			anHour := func() { <-time.After(time.Hour) }
			few := b.calls(anHour, "")
			b.makeMany(t, 20)
			if many := b.calls(anHour, ""); few == 0 || many != few {
				t.Errorf("%s: %d calls in an hour, and %d with more volumes", driver, few, many)
			}
			b.failing("", fault.Unavailable)
			b.expectLostAfter(t, time.Hour, 3)
			b.fake.Hook(nil)

			restore()
			b.expectLostAfter(t, 5*time.Minute, 2)
			b.must(t, b.remove(t, replaced.GetVolumeId()))
			replaced = b.make(t, "replaced")
			b.expectLostAfter(t, 5*time.Minute, 1)
			b.must(t, b.remove(t, deleted.GetVolumeId()))
			b.expectLostAfter(t, 5*time.Minute, 0)
			if n := b.notedLosses(t); n != 0 {
				t.Errorf("%s: the cluster still lists %d losses", driver, n)
			}

			b.lose(t, replaced)
			if n := b.calls(anHour, ""); n != 0 {
				t.Errorf("%s: %d calls in an hour without a known loss", driver, n)
			}
			b.expectLostAfter(t, 5*time.Hour, 1)
		})
	}
}

func TestFailedSearchIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, storage.RBD, cephtest.NewFake())
		b.lose(t, b.make(t, "v"))
		b.failing("", fault.Unavailable)
		defer b.watchOrphans(t)()
		<-time.After(10 * time.Minute)
		b.fake.Hook(nil)
		b.expectLostAfter(t, 10*time.Minute, 1)

		b.lose(t, b.make(t, "later"))
		b.failing("", fault.Unavailable)
		<-time.After(6 * time.Hour)
		b.fake.Hook(nil)
		b.expectLostAfter(t, 20*time.Minute, 2)

		b.failing("Objects.", fault.Unavailable)
		if _, err := b.Orphans.DeleteOrphans(t.Context(), []string{string(storage.RBD) + "/any"}); err == nil || b.Orphans.Summary().LostKnown {
			t.Errorf("after a user's failed search: %+v, %v", b.Orphans.Summary(), err)
		}
		b.fake.Hook(nil)
		b.expectLostAfter(t, 5*time.Minute, 2)
	})
}

type lostCounts map[storage.Driver]int

func (c lostCounts) Lost(driver storage.Driver, n int) { c[driver] = n }
func (c lostCounts) LostUnknown(driver storage.Driver) { delete(c, driver) }

func TestMetricOfLostVolumesIsAbsentWhileUnknown(t *testing.T) {
	b, counts := newBench(t, storage.RBD, cephtest.NewFake()), lostCounts{}
	b.LostCounts = counts
	b.lose(t, b.make(t, "v"))
	b.failing("", fault.Unavailable)
	_, _ = b.Orphans.Orphans(t.Context())
	if len(counts) > 0 {
		t.Errorf("without the cluster: %v", counts)
	}
	b.fake.Hook(nil)
	b.orphans(t)
	if counts[storage.RBD] != 1 {
		t.Errorf("after a search: %v", counts)
	}
	b.Now = b.patient(t).Now
	if len(b.sweep(t)) > 0 || counts[storage.RBD] != 0 || b.Orphans.Summary().LostResolved != 1 {
		t.Errorf("after the deletion: %v, %+v", counts, b.Orphans.Summary())
	}
	b.make(t, "intact")
	for op, failure := range map[string]error{"Images.": fault.Denied, "Objects.": fault.Unavailable} {
		b.orphans(t)
		if len(counts) != 1 {
			t.Errorf("after a complete search: %v", counts)
		}
		b.failing(op, failure)
		_, _ = b.Orphans.Orphans(t.Context())
		if len(counts) > 0 {
			t.Errorf("while %s fails: %v", op, counts)
		}
		b.fake.Hook(nil)
	}
}

func TestLossesOfARemovedClusterAreCleared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, storage.RBD, cephtest.NewFake())
		b.lose(t, b.make(t, "v"))
		defer b.watchOrphans(t)()
		b.expectLostAfter(t, 10*time.Minute, 1)
		write(t, b.config, `[]`)
		b.expectLostAfter(t, 5*time.Minute, 0)
	})
}

func TestLostVolumeInAForbiddenPoolStaysCounted(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	b.lose(t, b.make(t, "v"))
	b.orphans(t)
	b.failing("Images.", fault.Denied)
	found, err := b.Orphans.Orphans(t.Context())
	if err != nil || len(found.Orphans) > 0 || !strings.Contains(strings.Join(found.Problems, "\n"), `volume "v"`) ||
		b.Orphans.Summary().Lost != 1 {
		t.Errorf("got %+v, %v and %+v", found, err, b.Orphans.Summary())
	}
	restarted := b.another(t)
	if _, err := restarted.Orphans.Orphans(t.Context()); err != nil || restarted.Orphans.Summary().LostKnown {
		t.Errorf("after a restart: %+v, %v", restarted.Orphans.Summary(), err)
	}
}

func TestDeletingOrphansKeepsAVolumeInTheTrashAndItsSnapshots(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.make(t, "v")
	b.snapshot(t, "s", v)
	images, image := b.fake.Connect().Images("rbd", ""), v.GetVolumeContext()["image"]
	b.must(t, images.Trash(t.Context(), image))
	later := b.patient(t)
	stays := later.sweep(t)
	later.Tidy(t.Context())
	trash, err := images.Trashed(t.Context())
	if err != nil || len(trash) != 1 || len(stays) != 2 {
		t.Fatalf("trash: %v, %v; kept: %v", trash, err, stays)
	}
	for _, reason := range stays {
		if !strings.Contains(reason, "rbd trash restore rbd/"+trash[0].ID) {
			t.Errorf("kept because %s", reason)
		}
	}
	for _, failure := range []error{fault.Unavailable, fault.Denied} {
		b.failing("Images.Trashed", failure)
		found, err := later.Orphans.Orphans(t.Context())
		if err != nil || len(found.Orphans) != 2 || found.Orphans[0].Kept == "" || found.Orphans[1].Kept == "" {
			t.Errorf("while the trash cannot be listed (%v): %+v, %v", failure, found, err)
		}
	}
	b.fake.Hook(nil)
	b.must(t, images.Restore(t.Context(), trash[0].ID, image))
	if found := later.orphans(t); len(found) > 0 {
		t.Errorf("after the restore: %+v", found)
	}
}

func TestDeletingOrphansKeepsAdoptedVolumesInTheTrash(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v, images := b.legacy(t, nil), b.fake.Connect().Images("rbd", "")
	b.used(t, v.id)
	b.snapshot(t, "s", &csi.Volume{VolumeId: v.id})
	b.must(t, images.Create(t.Context(), "unrelated", ceph.ImageSpec{Size: storage.GiB}))
	b.must(t, images.Trash(t.Context(), "unrelated"))
	b.must(t, images.Trash(t.Context(), oldImage))
	stays := b.patient(t).sweep(t)
	trash, err := images.Trashed(t.Context())
	if journal := b.journal(t, v); err != nil || len(trash) != 2 || len(stays) != 2 || len(journal) != 2 {
		t.Fatalf("trash: %v, %v; kept: %v; ceph-csi's journal: %v", trash, err, stays, journal)
	}
	for _, reason := range stays {
		for _, entry := range trash {
			if strings.Contains(reason, "rbd trash restore rbd/"+entry.ID+"`") != (entry.Name == oldImage) {
				t.Errorf("kept because %s; the trash has %+v", reason, entry)
			}
		}
	}
}

func TestLossesOfARemovedClusterAreClearedWhileAnotherIsUnreachable(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	b.lose(t, b.make(t, "v"))
	b.orphans(t)
	write(t, b.config, `[{"clusterID":"without-credentials","monitors":["127.0.0.1:1"]}]`)
	if found, err := b.Orphans.Orphans(t.Context()); err != nil || len(found.Problems) != 1 || b.Orphans.Summary().LostResolved != 1 {
		t.Errorf("got %+v, %v and %+v", found, err, b.Orphans.Summary())
	}
}

func TestLostVolumeStaysCountedWhileItsRecordIsLeasedOrDamaged(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.make(t, "v")
	b.lose(t, v)
	b.orphans(t)
	expect := func(when string) {
		t.Helper()
		if found, err := b.Orphans.Orphans(t.Context()); err != nil || len(found.Orphans) > 0 || b.Orphans.Summary().Lost != 1 ||
			b.Orphans.Summary().LostKnown {
			t.Errorf("%s: got %+v, %v and %+v", when, found, err, b.Orphans.Summary())
		}
	}
	handle, err := volumeid.Parse(v.GetVolumeId())
	b.must(t, err)
	objects := b.fake.Connect().Objects(record.Pool, "rbd")
	_, held, err := record.NewStore(objects, "other").Hold(t.Context(), handle.NameHash)
	b.must(t, err)
	expect("leased")
	held.Release(t.Context())
	lease := ceph.Lease{Name: "damage", Cookie: "test", TTL: time.Minute}
	b.must(t, objects.Lock(t.Context(), handle.NameHash, lease))
	b.must(t, objects.WriteUnlock(t.Context(), handle.NameHash, []byte("{"), lease))
	expect("damaged")
}

func TestCopyOfALostVolumeNamesTheCause(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		v := b.make(t, "v")
		b.lose(t, v)
		err := b.create(t, b.copyRequest("copy", storage.GiB, "", v.GetVolumeId()))
		wantClass(t, err, fault.NotFound)
		if !strings.Contains(err.Error(), `the data of volume "v" is missing`) {
			t.Error(err)
		}
	})
}
