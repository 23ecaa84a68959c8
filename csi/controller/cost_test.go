package controller_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// calls counts the calls to the cluster that work makes, and that start with one of the prefixes.
func (b *bench) calls(work func(), prefixes ...string) (n int) {
	var mu sync.Mutex
	b.fake.Hook(func(op string) error {
		mu.Lock()
		defer mu.Unlock()
		for _, prefix := range prefixes {
			if strings.HasPrefix(op, prefix) {
				n++
			}
		}
		return nil
	})
	defer b.fake.Hook(nil)
	work()
	return n
}

func (b *bench) makeMany(t *testing.T, n int) {
	t.Helper()
	for i := range n {
		b.make(t, fmt.Sprintf("many-%d", i))
	}
}

func TestCephFSExpandsAndSnapshotsWithOneManagerCommand(t *testing.T) {
	b := newBench(t, storage.CephFS, cephtest.NewFake())
	v := b.make(t, "v")
	if n := b.calls(func() {
		_, err := b.ControllerExpandVolume(t.Context(), &csi.ControllerExpandVolumeRequest{
			VolumeId: v.GetVolumeId(), Secrets: secrets, CapacityRange: &csi.CapacityRange{RequiredBytes: int64(8 * storage.GiB)},
		})
		must(t, err)
	}, "Subvolumes."); n != 1 {
		t.Errorf("an expansion takes %d commands", n)
	}
	if n := b.calls(func() { b.snapshot(t, "s", v) }, "Subvolumes."); n != 1 {
		t.Errorf("a snapshot takes %d commands", n)
	}
}

func TestSnapshotOfAMovedVolumeHasTheNewPath(t *testing.T) {
	b := newBench(t, storage.CephFS, cephtest.NewFake())
	v := b.make(t, "v")
	b.fake.MoveSubvolumes()
	_, err := b.ControllerPublishVolume(t.Context(), &csi.ControllerPublishVolumeRequest{
		VolumeId: v.GetVolumeId(), NodeId: "hf1:a", VolumeCapability: mount(writer), Secrets: secrets,
	})
	must(t, err)
	b.snapshot(t, "s", v)
	found, err := b.Admin.Lookup(t.Context(), volumeapi.Query{Kind: "snapshot", Name: "s"})
	if err != nil || len(found.Records) != 1 || !strings.HasSuffix(found.Records[0].Context["subvolumePath"], "/moved") {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestLookupDoesNotDependOnTheNumberOfVolumes(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		v := b.make(t, "v")
		s := b.snapshot(t, "s", v)
		lookUp := func() {
			for _, c := range []struct{ kind, name, want string }{
				{"volume", "v", "v"}, {"volume", v.GetVolumeId(), "v"}, {"snapshot", "s", "s"}, {"snapshot", s.GetSnapshotId(), "s"},
				{"volume", "s", ""}, {"snapshot", v.GetVolumeId(), ""},
			} {
				found, err := b.Admin.Lookup(t.Context(), volumeapi.Query{Kind: c.kind, Name: c.name, Adopted: true, Condition: true})
				must(t, err)
				switch list := found.Records; {
				case c.want == "" && len(list) == 0:
				case len(list) != 1 || list[0].Name != c.want:
					t.Errorf("%+v: found %+v", c, found)
				case c.kind == "volume" && list[0].Condition.Abnormal, c.kind == "snapshot" && list[0].Origin.Name != "v":
					t.Errorf("%+v: found %+v", c, list[0])
				}
			}
		}
		few := b.calls(lookUp, "")
		b.makeMany(t, 30)
		if many := b.calls(lookUp, ""); many != few {
			t.Errorf("%d calls with one volume, %d with many", few, many)
		}
		if n := b.calls(lookUp, "Objects.List", "Images.List", "Subvolumes.List"); n > 0 {
			t.Errorf("%d listings", n)
		}
	})
}

func TestPagesShareOneListing(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		b.makeMany(t, 20)
		page := func(on *bench, token string) *csi.ListVolumesResponse {
			r, err := on.ListVolumes(t.Context(), &csi.ListVolumesRequest{MaxEntries: 3, StartingToken: token})
			must(t, err)
			return r
		}
		seen := map[string]bool{}
		n := b.calls(func() {
			for r := page(b, ""); ; r = page(b, r.GetNextToken()) {
				for _, e := range r.GetEntries() {
					id := e.GetVolume().GetVolumeId()
					if seen[id] || e.GetStatus().GetVolumeCondition().GetAbnormal() {
						t.Errorf("repeated or abnormal: %v", e)
					}
					seen[id] = true
				}
				if r.GetNextToken() == "" {
					return
				}
			}
		}, "Objects.List", "Images.List", "Subvolumes.List")
		if len(seen) != 20 || n != 2 {
			t.Errorf("%d volumes in %d listings", len(seen), n)
		}

		// Volumes that are recreated between two pages have images that the first page's listing lacks.
		token := page(b, "").GetNextToken()
		for id := range seen {
			must(t, b.remove(t, id))
		}
		b.makeMany(t, 20)
		for _, on := range []*bench{b, b.another(t)} {
			entries := page(on, token).GetEntries()
			for _, e := range entries {
				if c := e.GetStatus().GetVolumeCondition(); c.GetAbnormal() {
					t.Error(c.GetMessage())
				}
			}
			if len(entries) != 3 {
				t.Errorf("%d entries", len(entries))
			}
		}
	})
}

func TestCountReadsOnlyWhatHasChanged(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		check := func(volumes, reads int) {
			t.Helper()
			var counts volumeapi.Counts
			n := b.calls(func() {
				var err error
				counts, err = b.Admin.Count(t.Context())
				must(t, err)
			}, "Objects.Read")
			if counts.Volumes[b.driver] != volumes || n != reads {
				t.Errorf("%+v in %d reads, want %d volumes in %d", counts, n, volumes, reads)
			}
		}
		b.makeMany(t, 5)
		check(5, 5)
		check(5, 0)
		other := b.another(t)
		v := other.make(t, "by another controller")
		check(6, 1)
		must(t, other.remove(t, v.GetVolumeId()))
		check(5, 0)
		must(t, b.remove(t, b.id("many-0")))
		b.make(t, "many-0")
		check(5, 1)
	})
}

func TestOrphanSearchOpensOnlyImagesWithSnapshots(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	b.makeMany(t, 10)
	b.snapshot(t, "s", b.make(t, "v"))
	if n := b.calls(func() {
		found, err := b.Orphans.Orphans(t.Context())
		if err != nil || len(found.Orphans) > 0 {
			t.Errorf("%+v, %v", found, err)
		}
	}, "Images.Snapshots"); n != 1 {
		t.Errorf("%d images were opened", n)
	}
}
