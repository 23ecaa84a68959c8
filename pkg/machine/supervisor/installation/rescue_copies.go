package installation

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
)

// Subdirectories returns the directories whose names have a prefix.
func Subdirectories(dir, prefix string) (list []string) {
	entries, _ := os.ReadDir(dir) // a directory that cannot be read cannot be deleted either
	for _, entry := range entries {
		if entry.IsDir() && strings.HasPrefix(entry.Name(), prefix) {
			list = append(list, filepath.Join(dir, entry.Name()))
		}
	}
	return list
}

// CheckOSDsOpen checks that the cluster has the key of each encrypted OSD.
func (a *CephAccess) CheckOSDsOpen(ctx context.Context, keys KeyFile, copies []string) error {
	c, err := a.Connect(ctx)
	if err != nil {
		return err
	}
	osdMap, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	scratch, err := NewScratch(a.Dir)
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	return checkOSDKeys(osdMap.OSDs, keys.OSDs, func(uuid string) string {
		for _, dir := range copies {
			for _, monitor := range Subdirectories(dir, string(config.Mon)+".") {
				if store, epoch := NewestStore(ctx, a.Tools.Runner, []string{monitor}, scratch); epoch > 0 {
					if key, _ := store.ConfigKey(ctx, osd.EncryptionKeyName(uuid)); len(key) > 0 { // most OSDs have none
						return dir
					}
				}
			}
		}
		return ""
	})
}

// checkOSDKeys returns an error if an OSD may need a key that the monitors lack. Only the disk shows whether an OSD is encrypted, and a
// running OSD may have been unlocked before the rescue. findCopy returns the directory that has an OSD's key, or "".
func checkOSDKeys(osds []commands.OSD, keys map[string]string, findCopy func(uuid string) string) error {
	for _, o := range osds {
		if keys[o.UUID] != "" {
			continue
		}
		if o.Up == 0 {
			return fault.New(fault.Precondition, "osd.%d is down, so it may need one of the earlier keys: start or remove it first", o.ID)
		}
		if dir := findCopy(o.UUID); dir != "" {
			return fault.New(fault.Precondition, "only %s has the key of osd.%d: replace that OSD first", dir, o.ID)
		}
	}
	return nil
}
