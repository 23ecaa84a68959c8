package native

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
)

// read decodes a response as cluster.monJSON does.
func read[T any](t *testing.T, c recorded.Cluster, command string) (into T) {
	t.Helper()
	if err := json.Unmarshal(c.Answer(t, command), &into); err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return into
}

func TestPoolsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		pools := map[string]ceph.PoolInfo{}
		for _, p := range read[osdDump](t, c, "osd dump").withUsage(read[df](t, c, "df")) {
			if p.MaxAvail < 4*storage.GiB || p.MaxAvail > 16*storage.GiB {
				t.Errorf("%s has room for %v", p.Name, p.MaxAvail)
			}
			pools[p.Name] = p
		}
		rbd, coded := pools["rbd"], pools["coded"]
		if rbd.Stored < 10*storage.MiB || rbd.Stored > 2*storage.GiB {
			t.Errorf("rbd stores %v", rbd.Stored)
		}
		rbd.Stored, rbd.MaxAvail, coded.MaxAvail = 0, 0, 0
		same(t, "the replicated pool", ceph.PoolInfo{
			ID: rbd.ID, Name: "rbd", Size: 3, MinSize: 2, PGs: 16, Applications: []string{"rbd"},
		}, rbd, nil)
		same(t, "the erasure-coded pool", ceph.PoolInfo{ID: coded.ID, Name: "coded", Size: 3, MinSize: 2, PGs: 8, Applications: []string{"rbd"}},
			coded, nil)
	})
	recorded.Each(t, "full", func(t *testing.T, c recorded.Cluster) {
		for _, p := range read[osdDump](t, c, "osd dump").withUsage(df{}) {
			if !p.Full {
				t.Errorf("%s does not count as full", p.Name)
			}
		}
	})
}

func TestFilesystemsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		got := read[fsDump](t, c, "fs dump").withPools(read[osdDump](t, c, "osd dump"))
		same(t, "file systems", []ceph.Filesystem{
			{ID: 1, Name: "cephfs", MetadataPool: "cephfs.meta", DataPools: []string{"cephfs.data"}},
		}, got, nil)
	})
}

func TestSubvolumesOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		info, err := decodeSubvolumeInfo(c.Answer(t, "fs subvolume info"))
		if !regexp.MustCompile(`^/volumes/csi/source/[0-9a-f-]{36}$`).MatchString(info.Path) {
			t.Errorf("its path is %q", info.Path)
		}
		info.Path = ""
		same(t, "info", ceph.SubvolumeInfo{Quota: storage.GiB, DataPool: "cephfs.data", State: "complete"}, info, err)
		names, err := decodeNames(c.Answer(t, "fs subvolume ls"))
		if err != nil || len(names) != 1 || !regexp.MustCompile(`^hf-[0-9a-f]{32}$`).MatchString(names[0]) {
			t.Errorf("subvolumes %q, %v", names, err)
		}
		names, err = decodeNames(c.Answer(t, "fs subvolume snapshot ls"))
		same(t, "snapshots", []string{"then"}, names, err)
		names, err = decodePendingClones(c.Answer(t, "fs subvolume snapshot info"))
		same(t, "a snapshot at rest", []string{}, names, err)
		state, err := decodeCloneState(c.Answer(t, "fs clone status"))
		same(t, "a copy that is complete", ceph.SubvolumeComplete, state, err)
	})
	recorded.Each(t, "retired", func(t *testing.T, c recorded.Cluster) {
		info, err := decodeSubvolumeInfo(c.Answer(t, "fs subvolume info"))
		same(t, "a subvolume of which the snapshots are left", ceph.SubvolumeInfo{State: ceph.SubvolumeRetained}, info, err)
	})
}

func TestCopiesOfEachRelease(t *testing.T) {
	recorded.Each(t, "copying", func(t *testing.T, c recorded.Cluster) {
		names, err := decodePendingClones(c.Answer(t, "fs subvolume snapshot info"))
		same(t, "a snapshot that is copied", []string{"copy"}, names, err)
		state, err := decodeCloneState(c.Answer(t, "fs clone status"))
		same(t, "a running copy", "in-progress", state, err)
	})
}

func TestThePGOfAnObjectOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		pg, err := decodePG(c.Answer(t, "osd map"))
		if !regexp.MustCompile(`^\d+\.5$`).MatchString(pg) || err != nil {
			t.Errorf("got %q, %v", pg, err)
		}
		if diff := cmp.Diff(pg, read[struct{ PGID string }](t, c, "osd map").PGID); diff != "" {
			t.Error(diff)
		}
	})
}
