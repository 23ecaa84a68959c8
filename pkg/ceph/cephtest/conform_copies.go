package cephtest

import (
	"crypto/rand"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// waitTimeout is how long the suite waits for the cluster's background work.
const waitTimeout = 2 * time.Minute

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: not within %v", what, waitTimeout)
		}
	}
}

// newSubvolume creates a subvolume of 1 GiB with a snapshot "s".
func newSubvolume(t *testing.T, group ceph.Subvolumes) string {
	t.Helper()
	name := "hf-conformance-" + rand.Text()
	want(t, "create", errorOf(group.Create(t.Context(), name, ceph.SubvolumeSpec{Size: storage.GiB, Mode: 0o750})), nil)
	want(t, "snapshot", group.EnsureSnapshot(t.Context(), name, "s"), nil)
	return name
}

func wantSubvolumeSnapshots(t *testing.T, group ceph.Subvolumes, name string, expected ...string) {
	t.Helper()
	list, err := group.Snapshots(t.Context(), name)
	want(t, "snapshots", err, nil)
	if !slices.Equal(list, expected) {
		t.Fatalf("snapshots %v, want %v", list, expected)
	}
}

func conformSubvolumeSnapshots(t *testing.T, clients Clients) {
	ctx := t.Context()
	group := clients.A.Subvolumes("cephfs", "csi")
	absent := "hf-conformance-" + rand.Text()
	want(t, "snapshot of an absent subvolume", group.EnsureSnapshot(ctx, absent, "s"), fault.NotFound)
	want(t, "removal of a snapshot of an absent subvolume", group.RemoveSnapshot(ctx, absent, "s"), fault.NotFound)
	_, err := group.Snapshots(ctx, absent)
	want(t, "snapshots of an absent subvolume", err, fault.NotFound)

	name := newSubvolume(t, group)
	want(t, "snapshot of a name that is taken", group.EnsureSnapshot(ctx, name, "s"), nil)
	want(t, "second snapshot", group.EnsureSnapshot(ctx, name, "t"), nil)
	wantSubvolumeSnapshots(t, group, name, "s", "t")
	want(t, "removal of a subvolume with snapshots", group.Remove(ctx, name), fault.Busy)
	want(t, "removal of an absent snapshot", group.RemoveSnapshot(ctx, name, "u"), fault.NotFound)
	want(t, "removal of a snapshot", group.RemoveSnapshot(ctx, name, "s"), nil)
	want(t, "second removal", group.RemoveSnapshot(ctx, name, "s"), fault.NotFound)
	want(t, "removal of the last snapshot", group.RemoveSnapshot(ctx, name, "t"), nil)
	wantSubvolumeSnapshots(t, group, name)
	want(t, "retirement without snapshots", group.Retire(ctx, name), nil)
	_, err = group.Info(ctx, name)
	want(t, "info after it", err, fault.NotFound)
	want(t, "second retirement", group.Retire(ctx, name), fault.NotFound)
}

// copyInto creates a subvolume, copies a snapshot into it, and returns the copy's error.
func copyInto(t *testing.T, group ceph.Subvolumes, name string, from ceph.SubvolumeSnapshot, quota storage.Bytes) error {
	t.Helper()
	want(t, "create without a quota", errorOf(group.Create(t.Context(), name, ceph.SubvolumeSpec{Mode: 0o700})), nil)
	info, err := group.Info(t.Context(), name)
	want(t, "info", err, nil)
	return group.Copy(t.Context(), ceph.CopySpec{From: from, Name: name, Path: info.Path, Quota: quota}, &ceph.CopyProgress{})
}

func conformSubvolumeClones(t *testing.T, clients Clients) {
	ctx := t.Context()
	group := clients.A.Subvolumes("cephfs", "csi")
	source := newSubvolume(t, group)
	want(t, "caps", group.CheckCopyCaps(ctx), nil)
	want(t, "resize of the source", group.Resize(ctx, source, 3*storage.GiB), nil)
	for name, c := range map[string]struct {
		from           ceph.SubvolumeSnapshot
		request, quota storage.Bytes
		err            error
	}{
		"smaller":      {ceph.SubvolumeSnapshot{Subvolume: source, Snapshot: "s"}, storage.MiB, storage.GiB, nil},
		"larger":       {ceph.SubvolumeSnapshot{Subvolume: source, Snapshot: "s"}, 2 * storage.GiB, 2 * storage.GiB, nil},
		"no-snapshot":  {ceph.SubvolumeSnapshot{Subvolume: source, Snapshot: "t"}, storage.GiB, 0, fault.NotFound},
		"no-subvolume": {ceph.SubvolumeSnapshot{Subvolume: source + "x", Snapshot: "s"}, storage.GiB, 0, fault.NotFound},
	} {
		clone := source + "-" + name
		want(t, "copy "+name, copyInto(t, group, clone, c.from, c.request), c.err)
		info, err := group.Info(ctx, clone)
		want(t, "info of a copy", err, nil)
		if info.Quota != c.quota || info.State != ceph.SubvolumeComplete || info.Path == "" || info.DataPool != "cephfs.data" {
			t.Fatalf("copy %s: %+v", name, info)
		}
		want(t, "eviction of a copier that has ended", group.EvictCopier(ctx, clone), nil)
		want(t, "removal of a copy", group.Remove(ctx, clone), nil)
	}
	want(t, "removal of the snapshot", group.RemoveSnapshot(ctx, source, "s"), nil)
	want(t, "removal of the source", group.Remove(ctx, source), nil)
}

func conformRetired(t *testing.T, clients Clients) {
	ctx := t.Context()
	group := clients.A.Subvolumes("cephfs", "csi")
	name := newSubvolume(t, group)
	clone := name + "-c"
	want(t, "second snapshot", group.EnsureSnapshot(ctx, name, "t"), nil)
	want(t, "retirement of an absent subvolume", group.Retire(ctx, clone), fault.NotFound)
	want(t, "retirement", group.Retire(ctx, name), nil)
	want(t, "second retirement", group.Retire(ctx, name), nil)
	if isRetired, err := group.IsRetired(ctx, name); err != nil || !isRetired {
		t.Errorf("retired: %t, %v", isRetired, err)
	}
	info, err := group.Info(ctx, name)
	want(t, "info", err, nil)
	if diff := cmp.Diff(ceph.SubvolumeInfo{State: ceph.SubvolumeRetained}, info); diff != "" {
		t.Fatal(diff)
	}
	names, err := group.List(ctx)
	want(t, "list", err, nil)
	if !contains(names, name) {
		t.Fatalf("list %v lacks %s", names, name)
	}
	want(t, "snapshot of a retired subvolume", group.EnsureSnapshot(ctx, name, "u"), fault.NotFound)
	want(t, "resize of a retired subvolume", group.Resize(ctx, name, 2*storage.GiB), fault.NotFound)
	want(t, "removal of a retired subvolume", group.Remove(ctx, name), fault.Busy)
	wantSubvolumeSnapshots(t, group, name, "s", "t")
	want(t, "copy of a snapshot of it", copyInto(t, group, clone, ceph.SubvolumeSnapshot{Subvolume: name, Snapshot: "s"}, storage.GiB), nil)
	want(t, "snapshot of a clone", group.EnsureSnapshot(ctx, clone, "s"), nil)
	want(t, "retirement of a clone", group.Retire(ctx, clone), nil)
	want(t, "removal of a snapshot", group.RemoveSnapshot(ctx, name, "s"), nil)
	wantSubvolumeSnapshots(t, group, name, "t")
	want(t, "removal of its last snapshot", group.RemoveSnapshot(ctx, name, "t"), nil)
	want(t, "removal of the clone's last snapshot", group.RemoveSnapshot(ctx, clone, "s"), nil)
	for _, gone := range []string{name, clone} {
		eventually(t, "gone", func() bool {
			_, err := group.Info(ctx, gone)
			return errors.Is(err, fault.NotFound)
		})
		want(t, "removal of a snapshot afterwards", group.RemoveSnapshot(ctx, gone, "t"), fault.NotFound)
		want(t, "removal afterwards", group.Remove(ctx, gone), fault.NotFound)
	}
}
