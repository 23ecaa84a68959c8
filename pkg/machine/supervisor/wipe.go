package supervisor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// wiper removes the cluster's files, and wipes disks on request.
type wiper struct{ *installation.Installation }

// wipe removes the directory of a stopped cluster. It marks cluster.json first and removes that file last. After an interruption, another
// `down --wipe` can therefore finish the job, and `up` refuses to start from the remains.
func (s *wiper) wipe() error {
	if err := noMountsBelow(s.Dir); err != nil {
		return err
	}
	s.State.Wiping = true
	if err := s.State.Save(s.Dir); err != nil {
		return err
	}
	csiclient.Unguard(s.Dir)
	entries, err := os.ReadDir(s.Dir)
	if err != nil {
		return fmt.Errorf("list the files to remove: %w", err)
	}
	known := s.ownEntries()
	var foreign []string
	for _, entry := range entries {
		switch path := filepath.Join(s.Dir, entry.Name()); {
		case path == config.StateFile(s.Dir) || path == s.Paths.Run() || entry.Name() == installation.LostFound:
		case !known[entry.Name()] && !strings.HasPrefix(entry.Name(), installation.AsidePrefix) && !durable.IsLeftover(s.Paths.Conf(),
			entry.Name()):
			foreign = append(foreign, entry.Name())
		default:
			if err := os.RemoveAll(path); err != nil {
				return fmt.Errorf("remove %s: %w", path, err)
			}
		}
	}
	err = errors.Join(os.RemoveAll(s.Paths.Run()), os.Remove(config.StateFile(s.Dir)))
	if err != nil {
		return fmt.Errorf("remove the cluster's record: %w", err)
	}
	installation.MachineClusters.Remove(s.Dir)
	if len(foreign) > 0 {
		return fault.New(fault.Precondition, "the cluster was removed, but these files in %s were kept because Holdfast did not create them: %s",
			s.Dir, strings.Join(foreign, ", "))
	}
	// A file system's root (EBUSY) and a link (ENOTDIR) stay. Without the link, the next `up` would use the disk that contained it.
	err = unix.Rmdir(s.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.EBUSY) && !errors.Is(err, unix.ENOTDIR) {
		return fmt.Errorf("remove %s: %w", s.Dir, err)
	}
	return nil
}

// ownEntries lists the names that Holdfast creates in the directory.
func (s *wiper) ownEntries() map[string]bool {
	// The "mounts" directory holds the staging paths of the volume commands.
	names := map[string]bool{"csi": true, "mounts": true, filepath.Base(supervisorapi.CoordinatorDir(s.Dir)): true}
	for _, path := range []string{s.Paths.Conf(), s.Paths.Keys(), s.Paths.Log(), s.Paths.Crash(), s.Paths.Run(), sizing.LimitFile(s.Dir)} {
		names[filepath.Base(path)] = true
	}
	for _, r := range append(s.Daemons(), s.AgentOSDs()...) {
		names[filepath.Base(s.Paths.Data(r))] = true
	}
	if s.IsMember() {
		names[filepath.Base(members.RosterPath(s.Dir))] = true
		for _, kind := range []config.Kind{config.Mon, config.Mgr, config.MDS} { // also those of daemons that have moved away
			stores, _ := filepath.Glob(s.Paths.Data(config.Ref{Kind: kind, ID: "*"})) // fails only for a bad pattern
			for _, store := range stores {
				names[filepath.Base(store)] = true
			}
		}
	}
	hadGateway := s.LastGateway() != nil
	names[filepath.Base(gateway.Dir(s.Dir))], names[filepath.Base(s.Paths.Data(gateway.Ref()))] = hadGateway, hadGateway
	names[model.PageDirName], names[notify.DirName] = s.PageConfig().HasFiles(), notify.Directory{DataDir: s.Dir}.IsOwn()
	names[certstore.DirName] = s.Certificates().Exists()
	names[backups.DirName], names[backups.CommandsDirName] = true, true
	names[installation.PlansDir] = !s.hasStacks()
	return names
}

// hasStacks reports whether the directory has the plan of a storage stack. A stack is independent of the cluster, and its plans are the
// only record of it in the directory.
func (s *wiper) hasStacks() bool {
	list, err := journal.List(filepath.Join(s.Dir, installation.PlansDir))
	return err != nil || slices.ContainsFunc(list, installation.MayBeStackPlan)
}

// noMountsBelow prevents a recursive removal from descending into a mount.
func noMountsBelow(dir string) error {
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return fmt.Errorf("read mounts: %w", err)
	}
	place := pathid.FindIn(mounts, dir)
	for _, m := range mounts {
		if place.IsAncestorOf(m.Mountpoint) {
			return fault.New(fault.Busy, "%s is still mounted: unmount it (umount %s), then try again", m.Mountpoint, shell.Quote(m.Mountpoint))
		}
	}
	return nil
}
