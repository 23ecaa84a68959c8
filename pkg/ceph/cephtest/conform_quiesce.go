package cephtest

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// conformQuiesce quiesces two subvolumes and takes snapshots of them. It tests Resume both before and after the quiesce has expired.
func conformQuiesce(t *testing.T, clients Clients) {
	ctx := t.Context()
	group := clients.A.Subvolumes("cephfs", "csi")
	names := []string{newSubvolume(t, group), newSubvolume(t, group)}
	defer func() {
		for _, name := range names {
			want(t, "removal of the snapshot", group.RemoveSnapshot(ctx, name, "s"), nil)
			want(t, "removal", group.Remove(ctx, name), nil)
		}
	}()
	set := "conformance-" + rand.Text()
	err := group.Quiesce(ctx, set, names, time.Minute)
	if errors.Is(err, fault.Unsupported) {
		t.Logf("not on this release of Ceph: %v", err)
		return
	}
	want(t, "quiesce", err, nil)
	for _, name := range names {
		want(t, "snapshot of a quiesced subvolume", group.EnsureSnapshot(ctx, name, "t"), nil)
	}
	want(t, "resume", group.Resume(ctx, set), nil)
	for _, name := range names {
		want(t, "removal of the snapshot", group.RemoveSnapshot(ctx, name, "t"), nil)
	}
	const limit = time.Second
	want(t, "second quiesce", group.Quiesce(ctx, set+"-2", names, limit), nil)
	for end := time.Now().Add(2 * limit); time.Now().Before(end); {
		pause(t)
	}
	want(t, "resumption after the limit", group.Resume(ctx, set+"-2"), fault.Aborted)
	want(t, "quiesce of an absent subvolume", group.Quiesce(ctx, set+"-3", []string{names[0] + "-absent"}, limit), fault.NotFound)
}
