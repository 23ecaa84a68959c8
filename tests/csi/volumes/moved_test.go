package volumes

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestAVolumeIsMountedFromWhereItIsNow makes Ceph give a subvolume a new directory, by recreating the subvolume while its snapshots are
// retained.
func TestAVolumeIsMountedFromWhereItIsNow(t *testing.T) {
	b := newBed(t)
	v := b.volume(t, "--type", "cephfs", "--size", "64MiB")
	name := filepath.Base(filepath.Dir(v.Context["subvolumePath"]))
	for _, args := range [][]string{
		{"snapshot", "create", "cephfs", name, "then"},
		{"rm", "cephfs", name, "--retain-snapshots"},
		{"create", "cephfs", name, "67108864"},
		{"snapshot", "rm", "cephfs", name, "then"},
	} {
		b.Tool(t, slices.Concat([]string{"ceph", "fs", "subvolume"}, args, []string{"--group_name", "csi"})...)
	}
	if _, err := os.Stat(b.mount(t, v)); err != nil {
		t.Error(err)
	}
}
