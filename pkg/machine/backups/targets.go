package backups

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members

// TargetPrefix is the place of the targets in the monitors' key-value store. They have passwords, and CSI clients can read the pool with
// the rest of the state.
const TargetPrefix = "holdfast/backup-target/"

type target struct {
	backupapi.Target

	Access backupapi.Access `json:"access"`
}

func (st store) targets(ctx context.Context) (list []target, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	stored, err := commands.ConfigKeyDump(ctx, st.ceph, TargetPrefix)
	if err != nil {
		return nil, fmt.Errorf("read the backup targets: %w", err)
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		t, err := decode[target](key, []byte(stored[key]))
		if err != nil {
			return nil, err
		}
		list = append(list, t)
	}
	return list, nil
}

func (x repositories) saveTarget(ctx context.Context, t target) error {
	stored, err := commands.ConfigKeyDump(ctx, x.ceph, TargetPrefix)
	if err != nil {
		return fmt.Errorf("read the backup targets: %w", err)
	}
	data, err := encode(t, []byte(stored[TargetPrefix+t.Name]))
	if err != nil {
		return err
	}
	x.changed.Store(true)
	return commands.ConfigKeySetSecret(ctx, x.ceph, TargetPrefix+t.Name, storage.NewSecret(string(data)))
}

// findTarget returns the target with the name. If the name is empty, it returns the only target.
func (x repositories) findTarget(ctx context.Context, name string) (target, error) {
	all, err := x.targets(ctx)
	var names []string
	for _, t := range all {
		names = append(names, t.Name)
		if t.Name == name || name == "" && len(all) == 1 {
			return t, nil
		}
	}
	switch {
	case err != nil:
		return target{}, err
	case len(all) == 0:
		return target{}, fault.New(fault.NotFound, "there is no backup target: add one with `%s NAME LOCATION`",
			x.Command("backup", "target", "add"))
	case name == "":
		return target{}, fault.New(fault.Invalid, "name one of the backup targets: %s", strings.Join(names, ", "))
	}
	return target{}, fault.New(fault.NotFound, "there is no backup target %q; the targets are: %s", name, strings.Join(names, ", "))
}

func (m *machine) reaches(t target) bool { return t.Machine == "" || t.Machine == m.Machine }

// lockWait is how long restic waits for another program's lock, such as that of another cluster's backup.
const lockWait = 10 * time.Minute

func (x repositories) repository(t target) (restic.Repository, error) {
	repo := restic.Repository{
		Runner: x.Runner, Location: t.locationWithLogin(), Password: storage.NewSecret(t.Access.Password), Env: t.Access.Env,
		CacheDir: x.path("cache"), LockWait: lockWait, Host: x.hostForLocks(),
		Waiting: func() { x.say("waiting up to %s for another restic that has locked target %s", lockWait, t.Name) },
	}
	if !x.reaches(t) {
		return repo, fault.New(fault.Precondition, "backup target %s is on %s: run the command there. To move the target, "+
			"connect its disk here and run `%s`", t.Name, t.Machine, x.Command("backup", "target", "add", t.Name, t.Location))
	}
	if t.Untrusted { // it must not be able to change the cache of another target
		repo.CacheDir, repo.IsUntrusted = x.path(ownCaches, t.Name), true
	}
	if err := x.prepareCache(repo.CacheDir); err != nil || t.Untrusted {
		return repo, err
	}
	for _, option := range t.Access.Options {
		repo.Flags = append(repo.Flags, "--option="+option)
	}
	if t.Access.CACert == "" {
		return repo, nil
	}
	repo.Flags = append(repo.Flags, "--cacert="+x.path(t.Name+".crt"))
	return repo, durable.WriteFile(x.path(t.Name+".crt"), []byte(t.Access.CACert), 0o600)
}

// ownCaches has a cache for each target of the web page, and downloadCaches the restic.Downloads of each target on a server.
const ownCaches, downloadCaches = "caches", "downloads"

// prepareCache creates a cache directory, and repairs it before its first use by this process.
func (m *machine) prepareCache(dir string) error {
	repair, _ := m.repairs.LoadOrStore(dir, new(sync.Once))
	if once, ok := repair.(*sync.Once); ok {
		once.Do(func() {
			if err := restic.RepairCache(dir); err != nil {
				m.Log.Warn("cannot check restic's cache; delete the directory if backups are slow", logging.KeyPath, dir, logging.KeyError, err)
			}
		})
	}
	return os.MkdirAll(dir, 0o700)
}

// hostForLocks is unique among the clusters that share a repository, whose machines may all be called "nas".
func (m *machine) hostForLocks() string {
	return fmt.Sprintf("%.50s-%.4x", m.Machine, sha256.Sum256([]byte(m.FSID+m.Machine)))
}

// openTimeout limits the first contact with a target, which restic would retry for a long time.
const openTimeout = time.Minute

func repositoryID(ctx context.Context, repo restic.Repository) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, openTimeout, fault.New(fault.Unavailable, "no response after %s", openTimeout))
	defer cancel()
	return repo.ID(ctx)
}

// use runs work on a target's repository. It records whether the target opens, and the damage that it meets. A directory's disk cannot be
// unmounted meanwhile.
func (x repositories) use(ctx context.Context, t target, work func(restic.Repository) error) error {
	var hasOpened bool
	err := x.peek(ctx, t, func(repo restic.Repository) error {
		hasOpened = true
		x.noteOpening(ctx, t, nil)
		return work(repo)
	})
	if !hasOpened {
		x.noteOpening(ctx, t, err)
	}
	return x.reportDamage(ctx, t.Name, err)
}

// peek is use for a dry run: it records nothing.
func (x repositories) peek(ctx context.Context, t target, work func(restic.Repository) error) error {
	repo, err := x.repository(t)
	if err != nil {
		return err
	}
	unmount, err := x.usb.Hold(ctx, t.Location)
	if err != nil {
		return fmt.Errorf("backup target %s: %w", t.Name, err)
	}
	defer unmount()
	if err := x.checkIdentity(ctx, t, repo); err != nil {
		return err
	}
	pinned, release := repo.Pin()
	defer release()
	return work(pinned)
}

// useHeld is use for a target whose lease the caller holds in order to write. The repository may remove the locks of killed runs.
func (x repositories) useHeld(ctx context.Context, t target, work func(restic.Repository) error) error {
	state, err := load[targetState](ctx, x.store, targetKey(t.Name))
	if err != nil {
		return err
	}
	return x.use(ctx, t, func(repo restic.Repository) error {
		if err := x.usb.CheckWritable(t.Location); err != nil {
			return fmt.Errorf("backup target %s: %w", t.Name, err)
		}
		repo.Abandoned = func(l restic.Lock) bool { return l.Time.Before(state.Killed[l.Hostname]) }
		if !filepath.IsAbs(t.Location) {
			known, _ := x.downloads.LoadOrStore(t.Name, &restic.Downloads{Dir: x.path(downloadCaches, t.Name)})
			repo.Downloads, _ = known.(*restic.Downloads)
		}
		x.ensurePlainKey(ctx, t.Name, repo)
		return work(repo)
	})
}

// reportDamage records damage like a failed test, and adds the next step to the error. It returns other errors unchanged.
func (x repositories) reportDamage(ctx context.Context, name string, err error) error {
	if !errors.Is(err, restic.ErrDamaged) {
		return err
	}
	now := x.Now().UTC()
	return errors.Join(
		fmt.Errorf("%w; nothing expires on target %s until it passes a test: see `%s`", err, name,
			x.Command("explain", string(codes.BackupTestFailed))),
		x.editTarget(context.WithoutCancel(ctx), name, func(s *targetState) { s.recordTest(err, 0, now, now) }))
}

// checkIdentity checks that a target's location still has the repository that was added.
func (x repositories) checkIdentity(ctx context.Context, t target, repo restic.Repository) error {
	id, err := repositoryID(ctx, repo)
	switch {
	case t.Repository == "":
		err = fault.New(fault.Precondition, "it was not added completely: repeat `%s`", x.Command("backup", "target", "add"))
	case errors.Is(err, fault.NotFound) && t.Removable:
		err = t.errNotConnected()
	case errors.Is(err, fault.NotFound) && filepath.IsAbs(t.Location):
		err = fault.New(fault.Unavailable, "there is no repository in %s: check that its disk is mounted. If the target was added "+
			"without the disk, remove it and add it again", t.Location)
	case errors.Is(err, restic.ErrWrongPassword):
		err = fmt.Errorf("%w in %s: check that the right disk is mounted", err, t.Location)
	case isOtherRepository(t, id, err):
		err = fault.New(fault.Precondition, "%s has another repository than the one that was added: connect the right disk, or add this "+
			"repository under another name", t.Location)
	}
	if err != nil {
		return fmt.Errorf("backup target %s: %w", t.Name, err)
	}
	return nil
}

func isOtherRepository(t target, id string, err error) bool {
	return errors.Is(err, restic.ErrWrongPassword) || err == nil && id != t.Repository
}

// locationWithLogin puts the login of a REST server into the location, because restic before 0.16.1 has no variables for it.
func (t target) locationWithLogin() string {
	address, isREST := strings.CutPrefix(t.Location, "rest:")
	variables := map[string]string{}
	for _, assignment := range t.Access.Env {
		name, value, _ := strings.Cut(assignment, "=")
		variables[name] = value
	}
	u, err := url.Parse(address)
	if !isREST || err != nil || variables[backupapi.RESTUser] == "" {
		return t.Location
	}
	u.User = url.UserPassword(variables[backupapi.RESTUser], variables[backupapi.RESTPassword])
	return "rest:" + u.String()
}

func (x repositories) listTargets(ctx context.Context, _ jsonrpc.None) ([]backupapi.Target, error) {
	all, err := x.view(ctx)
	return all.publicTargets(), err
}

func (v view) publicTargets() []backupapi.Target {
	list := []backupapi.Target{}
	for _, t := range v.targets {
		t.AppendOnly, t.Free = v.states[t.Name].AppendOnly, v.states[t.Name].Free
		t.OnSystemDisk = t.OnSystemDisk || v.states[t.Name].OnSystemDisk
		list = append(list, t.Target)
	}
	return list
}

func (x repositories) password(ctx context.Context, name string) (backupapi.Added, error) {
	t, err := x.findTarget(ctx, name)
	return backupapi.Added{Target: t.Target, Password: t.Access.Password}, err
}

// removeTarget forgets a target and its password. It does not change the repository.
func (x repositories) removeTarget(ctx context.Context, name string) (backupapi.Target, error) {
	t, err := x.findTarget(ctx, name)
	if err != nil {
		return t.Target, err
	}
	all, err := x.view(ctx)
	if err != nil {
		return t.Target, err
	}
	if users := slices.DeleteFunc(all.scheduledTo(t.Name), func(v volumeState) bool { return v.Target != t.Name }); len(users) > 0 {
		return t.Target, fault.Advise(fault.New(fault.Busy, "volume %s is backed up to %s", users[0].Name, t.Name), "end-schedule",
			": first run `%s`, or choose another target with --to",
			x.Command("volume", "protect", users[0].Name, "--type", users[0].Type, "--backups", "none"))
	}
	return t.Target, x.hold(ctx, targetKey(t.Name), func() {}, func(ctx context.Context) error {
		all, err := x.view(ctx) // a backup may have run meanwhile
		if err = cmp.Or(err, x.temporaries.removeScratch(ctx, t)); err != nil {
			return err
		}
		for _, v := range all.volumes {
			if err := x.editVolume(ctx, v, func(v *volumeState) { delete(v.History, t.Name) }); err != nil {
				return err
			}
		}
		x.temporaries.freeSnapshots(ctx, t)
		x.downloads.Delete(t.Name)
		if err := cmp.Or(os.RemoveAll(x.path(ownCaches, t.Name)), os.RemoveAll(x.path(downloadCaches, t.Name)), commands.ConfigKeyRemove(ctx,
			x.ceph, TargetPrefix+t.Name)); err != nil {
			return err
		}
		return update(ctx, x.access, targetKey(t.Name), func(*targetState) error { return errRemove })
	})
}

// target returns only the name of a target that is missing.
func (v view) target(name string) target {
	if i := slices.IndexFunc(v.targets, func(t target) bool { return t.Name == name }); i >= 0 {
		return v.targets[i]
	}
	return target{Target: backupapi.Target{Name: name}}
}

func (v view) scheduledTo(name string) []volumeState {
	return slices.DeleteFunc(slices.Clone(v.volumes), func(s volumeState) bool { return !s.isScheduledTo(v.target(name)) })
}
