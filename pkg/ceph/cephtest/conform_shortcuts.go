package cephtest

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// conformShortcuts tests SetQuota and EnsureSnapshot. It leaves the subvolume with a quota of 2 GiB and no snapshots.
func conformShortcuts(t *testing.T, group ceph.Subvolumes, name string) {
	t.Helper()
	ctx := t.Context()
	want(t, "higher quota", group.SetQuota(ctx, name, 3*storage.GiB), nil)
	want(t, "lower quota", group.SetQuota(ctx, name, 2*storage.GiB), nil)
	want(t, "quota of an absent subvolume", group.SetQuota(ctx, name+"-absent", storage.GiB), fault.NotFound)
	want(t, "snapshot", group.EnsureSnapshot(ctx, name, "once"), nil)
	want(t, "the same snapshot again", group.EnsureSnapshot(ctx, name, "once"), nil)
	want(t, "snapshot of an absent subvolume", group.EnsureSnapshot(ctx, name+"-absent", "once"), fault.NotFound)
	want(t, "removal of the snapshot", group.RemoveSnapshot(ctx, name, "once"), nil)
}
