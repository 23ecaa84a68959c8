package imageio_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/csi/imageio"
	"github.com/holdfast-storage/holdfast/csi/imageio/imageiotest"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// striped reports extents in the order that librbd uses for a striped image. librbd walks such an image object by object, so the offsets
// are out of order. The objects hold alternating 4 KiB pieces.
func striped(_, _ uint64, told func(func(ceph.Extent) error) error, fn func(ceph.Extent) error) error {
	const piece = 4096
	var objects [2][]ceph.Extent
	err := told(func(e ceph.Extent) error {
		for at := e.Offset; at < e.Offset+e.Length; at += piece {
			objects[at/piece%2] = append(objects[at/piece%2], ceph.Extent{Offset: at, Length: min(piece, e.Offset+e.Length-at), Zero: e.Zero})
		}
		return nil
	})
	for _, e := range slices.Concat(objects[:]...) {
		err = errors.Join(err, fn(e))
	}
	return err
}

func TestTheExtentsOfAStripedImageAreInOrder(t *testing.T) {
	ctx, fake := t.Context(), cephtest.NewFake()
	images := fake.Connect().Images("rbd", "")
	if err := images.Create(ctx, "i", ceph.ImageSpec{Size: size}); err != nil {
		t.Fatal(err)
	}
	fake.Write("rbd", "", "i", 0, 12<<10)
	fake.Write("rbd", "", "i", 8<<20, 8<<10)
	s := imageio.New(imageiotest.Telling(fake.Dialer(), striped), imageiotest.Clusters{})
	created, err := s.Export(ctx, volumeapi.ExportRequest{Name: volumeapi.ImageName{Pool: "rbd", Image: "i"}, Take: "holdfast-export-1"})
	if err != nil {
		t.Fatal(err)
	}
	got, err := s.Extents(ctx, created.Session, 0, size)
	if diff := cmp.Diff([]volumeapi.ImageExtent{{Offset: 0, Length: 12 << 10}, {Offset: 8 << 20, Length: 8 << 10}}, got); err != nil ||
		diff != "" {
		t.Error(err, diff)
	}
	for what, stretch := range map[string][2]int64{"behind the end": {size, 1}, "nothing": {0, 0}, "before the disk": {-1, 1}} {
		if _, err := s.Extents(ctx, created.Session, stretch[0], stretch[1]); !errors.Is(err, fault.Range) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := s.End(created.Session); err != nil {
		t.Fatal(err)
	}
}

func TestWhatIsAskedOfAnImageAtOnceIsBounded(t *testing.T) {
	b, ctx := newBed(t), t.Context()
	if err := b.images.Create(ctx, "large", ceph.ImageSpec{Size: storage.TiB}); err != nil {
		t.Fatal(err)
	}
	s, _, err := b.client.Export(ctx, volumeapi.ExportRequest{
		Name: volumeapi.ImageName{Pool: "rbd", Image: "large"}, Take: "holdfast-export-1",
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Extents(ctx, 0, volumeapi.ImageExtentsLimit+1); !errors.Is(err, fault.Range) {
		t.Error(err)
	}
	if _, err := s.Extents(ctx, 0, volumeapi.ImageExtentsLimit); err != nil {
		t.Error(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
