package installation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// NewScratch returns an empty private directory. The caller holds the data directory's lock.
func NewScratch(dir string) (string, error) {
	scratch := filepath.Join(config.Paths{Dir: dir}.Run(), "rescue")
	if err := errors.Join(os.RemoveAll(scratch), os.Mkdir(scratch, 0o700)); err != nil {
		return "", fmt.Errorf("create a directory for temporary files: %w", err)
	}
	return scratch, nil
}

// NewestStore compares the monitors' stores, and returns the one whose OSD map is newest. The epoch is 0 if no store can be read.
func NewestStore(ctx context.Context, runner command.Runner, dirs []string, scratch string) (newest daemon.OfflineStore, epoch uint64) {
	for _, dir := range dirs {
		if _, err := os.Stat(filepath.Join(dir, "store.db", "CURRENT")); err != nil {
			continue // Ceph's tool would create the missing store
		}
		store := daemon.OfflineStore{Runner: runner, Dir: dir, Scratch: scratch}
		if has, err := store.OSDMapEpoch(ctx); err == nil && has > epoch {
			newest, epoch = store, has
		}
	}
	return newest, epoch
}

// MonitorDirs returns the stores of the machine's monitors.
func MonitorDirs(config config.Config) (dirs []string) {
	for _, m := range config.Monitors {
		dirs = append(dirs, config.Paths.Data(m.Ref))
	}
	return dirs
}

// RebuildAdvice explains how to rebuild the monitors from the OSDs.
func (in *Installation) RebuildAdvice() string {
	if in.IsMember() {
		return `follow "All monitors are lost" in docs/guides/machines-recovery.md`
	}
	return "run `" + datadir.Command(in.Dir, "rescue") + "`"
}

// earlierOSDs lists the stopped OSDs that a new cluster finds on the named disks, or on any disk if none is named.
func earlierOSDs(ctx context.Context, dir string, names []string) []FoundOSD {
	osds, _ := FindDiskOSDs(ctx, dir, names) // the result is only used for advice
	return slices.DeleteFunc(osds, func(o FoundOSD) bool { return len(names) > 0 && !slices.Contains(names, o.Stable) || o.InUse() })
}

// adviseRescue extends an error that refuses disks with advice on how to recover the data on them.
func adviseRescue(ctx context.Context, o Options, refusal error) error {
	osds := earlierOSDs(ctx, o.DataDir, o.Disks)
	if len(osds) == 0 {
		return refusal
	}
	words := []string{"rescue"}
	for _, found := range osds {
		if found.FSID == osds[0].FSID {
			words = append(words, "--disk", found.Stable)
		}
	}
	return fmt.Errorf("%s contains the data of an earlier cluster. If that cluster has other machines, `holdfast join` takes the disk "+
		"back. If this was its only machine and you have lost its data directory (its configuration and keys), `%s` recovers the "+
		"cluster.\n%w", osds[0].Name(), datadir.Command(o.DataDir, words...), refusal)
}

// earlierClusterNote returns a note for a user who creates a file-backed cluster while some disks hold an earlier cluster. It returns "" if
// no disk does.
func earlierClusterNote(ctx context.Context, dir string) string {
	osds := earlierOSDs(ctx, dir, nil)
	if len(osds) == 0 {
		return ""
	}
	return fmt.Sprintf("this is a new, empty cluster, and %s has the data of an earlier one. To get that data back, remove the new "+
		"cluster with `%s`, which does not change the disks, and run `%s`, or `holdfast join` if it has other machines",
		osds[0].Name(), datadir.Command(dir, "down", "--wipe"), datadir.Command(dir, "rescue"))
}
