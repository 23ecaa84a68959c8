package supervisor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// A rescue keeps the earlier keys and monitors in a directory. Those copies are secrets that no rotation replaces, but they may also be the
// only keys of some data.

// subdirectories returns the directories whose names have a prefix.
func subdirectories(dir, prefix string) (list []string) {
	entries, _ := os.ReadDir(dir) // a directory that cannot be read cannot be deleted either
	for _, entry := range entries {
		if entry.IsDir() && strings.HasPrefix(entry.Name(), prefix) {
			list = append(list, filepath.Join(dir, entry.Name()))
		}
	}
	return list
}

func rescueCopies(dir string) []string { return subdirectories(dir, asidePrefix) }

// checkNoRescueCopies refuses a change that deletes the data directory.
func checkNoRescueCopies(dir string) error {
	if list := rescueCopies(dir); len(list) > 0 {
		return fault.New(fault.Precondition, "%s has the keys from before a rescue, which some data may need: run `%s` first",
			list[0], datadir.Command(dir, "keys", "clean"))
	}
	return nil
}

func rescueCopyChecks(dir string) []health.Check {
	list := rescueCopies(dir)
	if len(list) == 0 {
		return nil
	}
	action := fmt.Sprintf("when you have checked your data, run `%s`", datadir.Command(dir, "keys", "clean"))
	return []health.Check{{
		Code: string(codes.KeysExposed), Severity: health.Info, Action: action,
		Message: "a rescue has left copies of the keys in " + strings.Join(list, ", ") + "; " + action,
	}}
}

func (s *Supervisor) deleteRescueCopies(ctx context.Context, r machineapi.RescueCopiesRequest) ([]string, error) {
	list := rescueCopies(s.dir)
	if len(list) == 0 {
		return nil, nil
	}
	if !s.life.isUp() {
		return nil, fault.New(fault.Busy, "the cluster is not up yet, so its keys cannot be tested: `holdfast up` shows its progress")
	}
	keys, err := s.access.currentKeys(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.access.checkOSDsOpen(ctx, keys, list); err != nil {
		return nil, fmt.Errorf("nothing was deleted: %w", err)
	}
	if err := checkVolumesOpen(ctx, s.dir, keys); err != nil {
		return nil, fmt.Errorf("nothing was deleted: %w", err)
	}
	if r.DryRun {
		return list, nil
	}
	for _, dir := range list {
		if err := noMountsBelow(dir); err != nil {
			return nil, err
		}
		if err := os.RemoveAll(dir); err != nil {
			return nil, fmt.Errorf("remove %s: %w", dir, err)
		}
	}
	return list, nil
}

func (a *cephAccess) checkOSDsOpen(ctx context.Context, keys keyFile, copies []string) error {
	c, err := a.connect(ctx)
	if err != nil {
		return err
	}
	osdMap, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	scratch, err := newScratch(a.dir)
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	return checkOSDKeys(osdMap.OSDs, keys.OSDs, func(uuid string) string {
		for _, dir := range copies {
			for _, monitor := range subdirectories(dir, string(config.Mon)+".") {
				if store, epoch := newestStore(ctx, a.tools.Runner, []string{monitor}, scratch); epoch > 0 {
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

// checkVolumesOpen tests all encrypted volumes and snapshots, also if the user has dismissed the warning about them.
func checkVolumesOpen(ctx context.Context, dir string, keys keyFile) error {
	client, err := csiclient.Open(dir)
	if err != nil {
		return err
	}
	defer client.Close()
	checker := keyexport.Checker{Volumes: client.Admin()}
	if checker.Secrets, err = client.Secrets(""); err != nil {
		return err
	}
	list, err := checker.Encrypted(ctx)
	if err == nil {
		list, err = checker.Locked(ctx, list, keyexport.File(keys))
	}
	if err == nil && len(list) > 0 {
		return fault.New(fault.Precondition, "the cluster's keys do not open %s %q, so it may need the earlier ones: see `holdfast explain %s`",
			list[0].Kind, list[0].Name, codes.KeysMissing)
	}
	return err
}
