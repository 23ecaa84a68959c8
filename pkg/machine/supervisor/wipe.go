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
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// wipe removes the directory of a stopped cluster. It marks cluster.json first and removes that file last. After an interruption, another
// `down --wipe` can therefore finish the job, and `up` refuses to start from the remains.
func (s *Supervisor) wipe() error {
	if err := noMountsBelow(s.dir); err != nil {
		return err
	}
	s.state.Wiping = true
	if err := s.state.save(s.dir); err != nil {
		return err
	}
	csiclient.Unguard(s.dir)
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("list the files to remove: %w", err)
	}
	known := s.ownEntries()
	var foreign []string
	for _, entry := range entries {
		switch path := filepath.Join(s.dir, entry.Name()); {
		case path == config.StateFile(s.dir) || path == s.paths.Run() || entry.Name() == lostFound:
		case !known[entry.Name()] && !strings.HasPrefix(entry.Name(), asidePrefix) && !durable.IsLeftover(s.paths.Conf(), entry.Name()):
			foreign = append(foreign, entry.Name())
		default:
			if err := os.RemoveAll(path); err != nil {
				return fmt.Errorf("remove %s: %w", path, err)
			}
		}
	}
	err = errors.Join(os.RemoveAll(s.paths.Run()), os.Remove(config.StateFile(s.dir)))
	if err != nil {
		return fmt.Errorf("remove the cluster's record: %w", err)
	}
	machineClusters.remove(s.dir)
	if len(foreign) > 0 {
		return fault.New(fault.Precondition, "the cluster was removed, but these files in %s were kept because Holdfast did not create them: %s",
			s.dir, strings.Join(foreign, ", "))
	}
	// A file system's root (EBUSY) and a link (ENOTDIR) stay. Without the link, the next `up` would use the disk that contained it.
	err = unix.Rmdir(s.dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.EBUSY) && !errors.Is(err, unix.ENOTDIR) {
		return fmt.Errorf("remove %s: %w", s.dir, err)
	}
	return nil
}

// ownEntries lists the names that Holdfast creates in the directory.
func (s *Supervisor) ownEntries() map[string]bool {
	// The "mounts" directory holds the staging paths of the volume commands.
	names := map[string]bool{"csi": true, "mounts": true, filepath.Base(supervisorapi.CoordinatorDir(s.dir)): true}
	for _, path := range []string{s.paths.Conf(), s.paths.Keys(), s.paths.Log(), s.paths.Crash(), s.paths.Run(), sizing.LimitFile(s.dir)} {
		names[filepath.Base(path)] = true
	}
	for _, r := range append(s.daemons(), s.agentOSDs()...) {
		names[filepath.Base(s.paths.Data(r))] = true
	}
	if s.isMember() {
		names[filepath.Base(members.RosterPath(s.dir))] = true
		for _, kind := range []config.Kind{config.Mon, config.Mgr, config.MDS} { // also those of daemons that have moved away
			stores, _ := filepath.Glob(s.paths.Data(config.Ref{Kind: kind, ID: "*"})) // fails only for a bad pattern
			for _, store := range stores {
				names[filepath.Base(store)] = true
			}
		}
	}
	hadGateway := s.lastGateway() != nil
	names[filepath.Base(gateway.Dir(s.dir))], names[filepath.Base(s.paths.Data(gateway.Ref()))] = hadGateway, hadGateway
	names[model.PageDirName], names[notify.DirName] = s.pageConfig().HasFiles(), notify.Directory{DataDir: s.dir}.IsOwn()
	names[certstore.DirName] = s.certificates().Exists()
	names[backups.DirName], names[backups.CommandsDirName] = true, true
	names[plansDir] = !s.hasStacks()
	return names
}

// plansDir is where the agent keeps plans, below the cluster's directory.
const plansDir = "plans"

// lostFound is the directory that mkfs.ext4 creates in a file system's root.
const lostFound = "lost+found"

// hasStacks reports whether the directory has the plan of a storage stack. A stack is independent of the cluster, and its plans are the
// only record of it in the directory.
func (s *Supervisor) hasStacks() bool {
	list, err := journal.List(filepath.Join(s.dir, plansDir))
	return err != nil || slices.ContainsFunc(list, mayBeStackPlan)
}

func mayBeStackPlan(e journal.Entry) bool {
	return e.Err != nil || strings.HasPrefix(e.Plan.Subject, "stack ")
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

// checkStartable refuses to start a cluster that lacks an essential part. Recreating the part would hide the loss.
func (in *installation) checkStartable() error {
	if in.state.Wiping {
		return fault.New(fault.Precondition, "the cluster in %s is being removed: run `holdfast down --wipe` to finish the removal", in.dir)
	}
	if !in.state.Formed || in.isClient() || in.isMember() { // the other machines make up for what a member lacks
		return nil
	}
	rescue := datadir.Command(in.dir, "rescue")
	if in.state.Rescue.interrupted() {
		return fault.New(fault.Precondition, "the rescue of the cluster in %s was interrupted: repeat `%s`, with the same flags", in.dir, rescue)
	}
	if missing := in.state.missingParts(in.dir); len(missing) > 0 {
		return fault.New(fault.Precondition, "parts of the cluster are missing: %s; nothing was changed. If they were moved or their file "+
			"system is not mounted, put them back and run `holdfast up` again. If they are lost, run `%s`", strings.Join(missing, ", "), rescue)
	}
	return nil
}
