package stacksteps

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

func TestWhatLiesOnAVolumeSaysWhichDisksMayJoin(t *testing.T) {
	for name, c := range map[string]struct {
		volume stack.Volume
		mkfs   []string
		most   storage.Bytes
	}{
		"an xfs of an earlier version":       {stack.Volume{FileSystem: "xfs"}, []string{"mkfs.xfs", "-q", "-s", "size=512"}, 512},
		"an xfs for all disks":               {stack.Volume{FileSystem: "xfs"}, []string{"mkfs.xfs", "-q", "-s", "size=4096"}, 4096},
		"a small ext4 of an earlier version": {stack.Volume{FileSystem: "ext4"}, []string{"mkfs.ext4", "-q", "-b", "1024"}, 1024},
		"a file system that somebody made":   {stack.Volume{}, []string{"mkfs.xfs", "-q", "-s", "size=512"}, 512},
		"nothing that is known":              {stack.Volume{}, nil, 4096},
		"an osd":                             {stack.Volume{OSD: &stack.OSD{}}, nil, 4096},
	} {
		path := filepath.Join(t.TempDir(), "volume")
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 400<<20)); err != nil {
			t.Fatal(err)
		}
		if c.mkfs != nil {
			if _, err := exec.LookPath(c.mkfs[0]); err != nil {
				t.Logf("%s is left out: there is no %s here", name, c.mkfs[0])
				continue
			}
			if out, err := exec.Command(c.mkfs[0], append(c.mkfs[1:], path)...).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		}
		if most, err := sectorOf(c.volume, path); err != nil || most != c.most {
			t.Errorf("%s: %d, %v", name, most, err)
		}
	}
	if _, err := sectorOf(stack.Volume{FileSystem: "xfs"}, filepath.Join(t.TempDir(), "none")); !errors.Is(err, fault.Precondition) {
		t.Errorf("a volume that is down: %v", err)
	}
}

// arrayIn creates a sysfs tree with one array. If chosen is true, the kernel allows the array's sector size to be set.
func arrayIn(t *testing.T, uuid string, chosen bool) string {
	t.Helper()
	sys := t.TempDir()
	files := map[string]string{"md/uuid": uuid, "md/level": "raid1", "queue/logical_block_size": "512"}
	if chosen {
		files["md/logical_block_size"] = "512"
	}
	for name, text := range files {
		path := filepath.Join(sys, "block/md127", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text+"\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return sys
}

func TestAMirrorThatRunsKeepsItsSectorsOnNewerKernels(t *testing.T) {
	disk := func(id string) layout.Disk { return layout.Disk{ID: id, Size: 8 * storage.GiB} }
	s, _, err := stack.New("media", "6a5f3c2e-0000-4000-8000-000000000001", []layout.Disk{disk("D1"), disk("D2")},
		layout.Policy{Tolerance: 1, Reserve: storage.GiB}, stack.Volume{}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		change  layout.Change
		chosen  bool
		refused bool
	}{
		"a copy, newer kernel":    {layout.Change{Replace: []layout.Replacement{{Old: "D2", New: disk("D3")}}}, true, true},
		"a copy, older kernel":    {layout.Change{Replace: []layout.Replacement{{Old: "D2", New: disk("D3")}}}, false, false},
		"a reshape, newer kernel": {layout.Change{Add: []layout.Disk{disk("D3")}}, true, false},
	} {
		_, p, err := s.Grow(c.change, storage.MiB)
		if err != nil {
			t.Fatal(err)
		}
		m := &Machine{MD: md.Tool{Sys: arrayIn(t, s.Arrays[0].UUID, c.chosen)}}
		if err := m.checkJoinable(p, map[plan.DiskID]storage.Bytes{"D3": 4096}); (err != nil) != c.refused ||
			err != nil && !errors.Is(err, fault.Precondition) {
			t.Errorf("%s: %v", name, err)
		}
		if err := m.checkJoinable(p, map[plan.DiskID]storage.Bytes{"D9": 4096}); err != nil {
			t.Errorf("%s, a disk with the same sectors: %v", name, err)
		}
	}
}
