package imageio_test

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/imageio"
	"github.com/holdfast-storage/holdfast/csi/imageio/imageiotest"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

func TestNoSnapshotOfAnExportStaysForEver(t *testing.T) {
	const day = 24 * time.Hour
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fake, ctx, now := cephtest.NewFake(), t.Context(), time.Now()
	server, images, image := imageio.New(fake.Dialer(), imageiotest.Clusters{}), fake.Connect().Images("rbd", ""), "hf-1"
	must(images.Create(ctx, image, ceph.ImageSpec{Size: size}))
	export := func(transient bool, unique string) (snapshot, session string) {
		snapshot = volumeapi.ExportSnapshot{Taken: now, Transient: transient}.Name(unique)
		opened, err := server.Export(ctx, volumeapi.ExportRequest{Name: volumeapi.ImageName{Pool: "rbd", Image: image}, Take: snapshot})
		must(err)
		return snapshot, opened.Session
	}
	left := func(after time.Duration, want ...string) {
		t.Helper()
		must(server.Expire(ctx, now.Add(after)))
		list, err := images.Snapshots(ctx, image)
		must(err)
		var got []string
		for _, s := range list {
			got = append(got, s.Name)
		}
		slices.Sort(got)
		if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("after %s: %q, want %q", after, got, want)
		}
	}
	_, killed := export(true, "a")
	must(server.End(killed))
	left(0)

	resumable, interrupted := export(false, "b")
	must(server.End(interrupted))
	reading, running := export(true, "c")
	powerCut := volumeapi.ExportSnapshot{Taken: now, Transient: true}.Name("d")
	const released, users = volumeapi.SnapshotPrefix + "abcdefghijkl", volumeapi.SnapshotPrefix + "of-2024"
	for _, name := range []string{powerCut, released, users} {
		must(images.CreateSnapshot(ctx, image, name))
	}
	left(time.Hour, resumable, reading, powerCut, released, users)
	left(2*day, resumable, reading, released, users)
	left(8*day, reading, users)

	must(images.Rename(ctx, image, "hf-gone-1")) // the volume is deleted
	image = "hf-gone-1"
	must(server.End(running))
	left(0, users)
}
