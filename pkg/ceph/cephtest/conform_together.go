package cephtest

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// conformGroupSnapshots takes group snapshots while a counter is repeatedly written to two images, always in the same order. In each
// snapshot, the second image's counter must equal the first image's, or be one less.
func conformGroupSnapshots(t *testing.T, clients Clients) {
	ctx := t.Context()
	images, groups := clients.A.Images("rbd", ""), clients.B.ImageGroups("rbd", "")
	group := "hf-conformance-" + rand.Text()
	first, second := newImage(t, images), newImage(t, images)
	refs := []ceph.ImageRef{{Pool: "rbd", Image: first}, {Pool: "rbd", Image: second}}
	defer func() {
		for _, name := range []string{first, second} {
			want(t, "removal of the snapshot", images.RemoveSnapshot(ctx, name, "s"), nil)
			want(t, "removal", images.Remove(ctx, name), nil)
		}
	}()
	if err := groups.Supported(ctx); errors.Is(err, fault.Unsupported) {
		_, err := groups.Snapshot(ctx, group, refs)
		want(t, "snapshots together, with an old library", err, fault.Unsupported)
		want(t, "removal of the group that was not created", groups.Remove(ctx, group), fault.NotFound)
		t.Log("Ceph's client library is older than release 19: images are not made from snapshots that a group takes")
		return
	}
	written, stop := count(t, images, first, second)
	for range 5 {
		at := written.Load()
		for written.Load() < at+3 {
			pause(t)
		}
		snapshot, err := groups.Snapshot(ctx, group, refs)
		want(t, "snapshots together", err, nil)
		a, b := numberAt(t, images, first, snapshot), numberAt(t, images, second, snapshot)
		if a != b && a != b+1 || a <= at {
			t.Fatalf("the snapshots are not of one moment: the first image holds %d, the second %d; %d was there before", a, b, at)
		}
		conformMembers(t, clients, groups, group, first, snapshot, a)
	}
	stop()
}

// conformMembers checks that a member of a group snapshot supports the operations of an ordinary snapshot.
func conformMembers(t *testing.T, clients Clients, groups ceph.ImageGroups, group, image, snapshot string, number uint64) {
	t.Helper()
	ctx, images := t.Context(), clients.A.Images("rbd", "")
	_, err := groups.Snapshot(ctx, group, nil)
	want(t, "a second group of the name", err, fault.Exists)
	want(t, "removal of a member's snapshot alone", images.RemoveSnapshot(ctx, image, snapshot), fault.NotFound)
	at, err := images.Group(ctx, image)
	want(t, "group of an image", err, nil)
	if at != (ceph.GroupRef{}) {
		t.Fatalf("after its snapshot was taken the image is in the group %v still", at)
	}
	changed := 0
	want(t, "difference to an earlier snapshot", images.Diff(ctx, image, "s", snapshot, 0, 0, func(ceph.Extent) error {
		changed++
		return nil
	}), nil)
	if changed == 0 {
		t.Fatal("nothing differs from the snapshot that was taken before the writes")
	}
	want(t, "difference from the snapshot on", images.Diff(ctx, image, snapshot, "", 0, 0, func(ceph.Extent) error { return nil }), nil)
	clone := image + "-c"
	want(t, "clone", images.Clone(ctx, clone, ceph.ImageSnapshotRef{Pool: "rbd", Image: image, Snapshot: snapshot}, ceph.ImageSpec{}), nil)
	want(t, "removal of the group", groups.Remove(ctx, group), nil)
	want(t, "second removal of the group", groups.Remove(ctx, group), fault.NotFound)
	if got := numberAt(t, images, clone, ""); got != number {
		t.Fatalf("with the group removed the clone holds %d, want %d", got, number)
	}
	want(t, "removal of the clone", images.Remove(ctx, clone), nil)
	wantSnapshots(t, images, image, ceph.ImageSnapshot{Name: "s", Size: 64 << 20})
}

// count writes ascending numbers to both images until stop is called. Each number goes to the first image before the second.
func count(t *testing.T, images ceph.Images, first, second string) (written *atomic.Uint64, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	written = &atomic.Uint64{}
	var wait sync.WaitGroup
	var opened []ceph.OpenImage
	for _, name := range []string{first, second} {
		o, err := images.Open(ctx, name, "")
		want(t, "open", err, nil)
		opened = append(opened, o)
	}
	wait.Go(func() {
		for n := uint64(1); ctx.Err() == nil; n++ {
			for _, o := range opened {
				if err := o.WriteAt(t.Context(), binary.LittleEndian.AppendUint64(nil, n), 0); err != nil {
					t.Errorf("write while snapshots are taken: %v", err)
					return
				}
			}
			written.Store(n)
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		wait.Wait()
		for _, o := range opened {
			want(t, "close", o.Close(), nil)
		}
	})
	t.Cleanup(stop)
	return written, stop
}

func pause(t *testing.T) {
	t.Helper()
	select {
	case <-time.After(time.Millisecond):
	case <-t.Context().Done():
		t.Fatal(t.Context().Err())
	}
}

func numberAt(t *testing.T, images ceph.Images, image, snapshot string) uint64 {
	t.Helper()
	o, err := images.Open(t.Context(), image, snapshot)
	want(t, "open "+image+"@"+snapshot, err, nil)
	data := make([]byte, 8)
	want(t, "read", o.ReadAt(t.Context(), data, 0), nil)
	want(t, "close", o.Close(), nil)
	return binary.LittleEndian.Uint64(data)
}
