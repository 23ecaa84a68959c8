package protect

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/datadir"
	"github.com/holdfast-storage/holdfast/pkg/internal/pathid"
	"github.com/holdfast-storage/holdfast/pkg/internal/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// targetPrefix is the place of the targets in the monitors' key-value store. They have passwords, and CSI clients can read the pool with
// the rest of the state.
const targetPrefix = "holdfast/backup-target/"

type target struct {
	backupapi.Target

	Access backupapi.Access `json:"access"`
}

func (st store) targets(ctx context.Context) (list []target, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	stored, err := cephadmin.ConfigKeyDump(ctx, st.ceph, targetPrefix)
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

func (x *session) saveTarget(ctx context.Context, t target) error {
	data, err := encode(t)
	if err != nil {
		return err
	}
	x.changed = true
	return cephadmin.ConfigKeySetSecret(ctx, x.ceph, targetPrefix+t.Name, storage.NewSecret(string(data)))
}

// findTarget returns the target with the name. If the name is empty, it returns the only target.
func (x *session) findTarget(ctx context.Context, name string) (target, error) {
	all, err := x.targets(ctx)
	var names []string
	for _, t := range all {
		if names = append(names, t.Name); t.Name == name || name == "" && len(all) == 1 {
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

func (s *Service) reaches(t target) bool { return t.Machine == "" || t.Machine == s.Machine }

// lockWait is how long restic waits for another program's lock, such as that of another cluster's backup.
const lockWait = 10 * time.Minute

func (x *session) repository(t target) (restic.Repository, error) {
	repo := restic.Repository{
		Runner: x.Runner, Location: t.Location, Password: storage.NewSecret(t.Access.Password), Env: t.Access.Env, CacheDir: x.path("cache"),
		LockWait: lockWait,
	}
	if !x.reaches(t) {
		return repo, fault.New(fault.Precondition, "backup target %s is on %s: run the command there. To move the target, "+
			"connect its disk here and run `%s`", t.Name, t.Machine, x.Command("backup", "target", "add", t.Name, t.Location))
	}
	for _, option := range t.Access.Options {
		repo.Flags = append(repo.Flags, "--option="+option)
	}
	if err := os.MkdirAll(repo.CacheDir, 0o700); err != nil || t.Access.CACert == "" {
		return repo, err
	}
	repo.Flags = append(repo.Flags, "--cacert="+x.path(t.Name+".crt"))
	return repo, durable.WriteFile(x.path(t.Name+".crt"), []byte(t.Access.CACert), 0o600)
}

// openTimeout limits the first contact with a target, which restic would retry for a long time.
const openTimeout = time.Minute

func repositoryID(ctx context.Context, repo restic.Repository) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, openTimeout, fault.New(fault.Unavailable, "no response after %s", openTimeout))
	defer cancel()
	return repo.ID(ctx)
}

// open checks that a target's location still has the repository that was added.
func (x *session) open(ctx context.Context, t target) (restic.Repository, error) {
	repo, err := x.repository(t)
	if err != nil {
		return repo, err
	}
	id, err := repositoryID(ctx, repo)
	switch {
	case t.Repository == "":
		err = fault.New(fault.Precondition, "it was not added completely: repeat `%s`", x.Command("backup", "target", "add"))
	case errors.Is(err, fault.NotFound) && filepath.IsAbs(t.Location):
		err = fault.New(fault.Unavailable, "there is no repository in %s: check that its disk is mounted. If the target was added "+
			"without the disk, remove it and add it again", t.Location)
	case errors.Is(err, restic.ErrWrongPassword):
		err = fmt.Errorf("%w in %s: check that the right disk is mounted", err, t.Location)
	case err == nil && id != t.Repository:
		err = fault.New(fault.Precondition, "%s has another repository than the one that was added: connect the right disk, or add this "+
			"repository under another name", t.Location)
	}
	if err != nil {
		return repo, fmt.Errorf("backup target %s: %w", t.Name, err)
	}
	return repo, nil
}

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,39}$`)

func checkRequest(r backupapi.AddRequest) error {
	scheme, rest, _ := strings.Cut(r.Location, ":")
	switch {
	case !validName.MatchString(r.Name):
		return fault.New(fault.Invalid, "%q cannot be the name of a target: use up to 40 lower-case letters, digits and hyphens", r.Name)
	case filepath.IsAbs(r.Location):
	case scheme != "s3" && scheme != "sftp" || rest == "":
		return fault.New(fault.Invalid, "the location must be a directory, s3:https://HOST/BUCKET or sftp:USER@HOST:DIRECTORY")
	case scheme == "s3" && strings.Contains(rest, "@"):
		return fault.New(fault.Invalid, "the location must not contain keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use --env-file")
	}
	return nil
}

// addTarget stores a new repository's password before it creates the repository, so that an interrupted call can be repeated.
func (x *session) addTarget(ctx context.Context, r backupapi.AddRequest) (added backupapi.Added, err error) {
	if err := checkRequest(r); err != nil {
		return added, err
	}
	if filepath.IsAbs(r.Location) && pathid.Within(r.Location, x.DataDir) {
		return added, fault.New(fault.Invalid, "%s is in the cluster's data directory, and would be lost with it: choose another disk",
			r.Location)
	}
	old, err := x.findTarget(ctx, r.Name)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return added, err
	}
	t := target{Target: backupapi.Target{Name: r.Name, Location: r.Location, Repository: old.Repository}, Access: r.Access}
	if t.Access.Password = cmp.Or(r.Access.Password, old.Access.Password, rand.Text()); r.ThisMachine || filepath.IsAbs(t.Location) {
		t.Machine = x.Machine
	}
	repo, err := x.repository(t)
	if err != nil {
		return added, err
	}
	id, err := repositoryID(ctx, repo)
	if errors.Is(err, fault.NotFound) {
		added.Created = true
		id, err = x.createRepository(ctx, t, repo, r)
	}
	switch {
	case errors.Is(err, restic.ErrWrongPassword) && r.Access.Password == "":
		return added, fault.New(fault.Denied, "%s already has a repository: give its password with --password-file", t.Location)
	case err != nil:
		return added, err
	case old.Repository != "" && id != old.Repository:
		return added, fault.New(fault.Exists, "target %s exists with another repository: choose another name, or remove it first", t.Name)
	}
	if err := x.checkUnique(ctx, t.Name, id); err != nil {
		return added, err
	}
	t.Repository = id
	t.Local, added.Warnings = x.assess(ctx, t)
	if old.Machine != "" && old.Machine != t.Machine {
		added.Warnings = append(added.Warnings, "the target no longer belongs to "+old.Machine)
	}
	if len(old.Access.Options) > 0 && len(t.Access.Options) == 0 {
		added.Warnings = append(added.Warnings, "the target no longer has its options: to keep them, repeat the command with --option")
	}
	backups, err := backup.List(ctx, repo)
	if err != nil {
		return added, err
	}
	if added.Target, added.Backups = t.Target, len(backups); r.Access.Password == "" && old.Repository == "" {
		added.Password = t.Access.Password
	}
	return added, x.saveTarget(ctx, t)
}

// checkUnique refuses a second name for a repository, because the lease that keeps its runs apart belongs to the name.
func (x *session) checkUnique(ctx context.Context, name, id string) error {
	all, err := x.targets(ctx)
	if i := slices.IndexFunc(all, func(t target) bool { return t.Repository == id && t.Name != name }); i >= 0 {
		return fault.New(fault.Exists, "this repository has already been added as target %s", all[i].Name)
	}
	return err
}

func (x *session) createRepository(ctx context.Context, t target, repo restic.Repository, r backupapi.AddRequest) (string, error) {
	switch entries, _ := os.ReadDir(t.Location); {
	case t.Repository != "":
		return "", fault.New(fault.Exists, "target %s exists, and its repository is not in %s: check that the disk is mounted. For a new "+
			"repository, choose another name, or first run `%s`", t.Name, t.Location, x.Command("backup", "target", "remove", t.Name))
	case r.Access.Password != "" && !r.Create:
		return "", fault.New(fault.NotFound, "there is no repository in %s: check the location, and that its disk is mounted. To create "+
			"a new one with this password, add --create", t.Location)
	case filepath.IsAbs(t.Location) && slices.ContainsFunc(entries, isForeign):
		return "", fault.New(fault.Exists, "%s contains other files: name a new or empty directory", t.Location)
	}
	if _, err := os.Stat(filepath.Dir(t.Location)); err != nil && filepath.IsAbs(t.Location) {
		return "", fault.New(fault.NotFound, "the directory %s does not exist: check that its disk is mounted", filepath.Dir(t.Location))
	}
	if err := x.saveTarget(ctx, t); err != nil {
		return "", err
	}
	if err := repo.Init(ctx); err != nil {
		if _, gone := repositoryID(ctx, repo); ctx.Err() == nil && errors.Is(gone, fault.NotFound) {
			err = errors.Join(err, cephadmin.ConfigKeyRemove(ctx, x.ceph, targetPrefix+t.Name))
		}
		return "", err
	}
	return repositoryID(ctx, repo)
}

// isForeign is false for the directories that mkfs or an interrupted `restic init` create.
func isForeign(e fs.DirEntry) bool {
	return !slices.Contains([]string{"lost+found", "data", "index", "keys", "locks", "snapshots"}, e.Name())
}

// assess reports whether a target is stored in this cluster, and warns of what it does not protect against.
func (x *session) assess(ctx context.Context, t target) (local bool, warnings []string) {
	if address, isS3 := strings.CutPrefix(t.Location, "s3:"); isS3 {
		u, err := url.Parse(address)
		if err != nil || u.Host == "" {
			u, err = url.Parse("https://" + address)
		}
		local = err == nil && x.IsOwnS3(ctx, u.Hostname(), cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]))
	} else if filepath.IsAbs(t.Location) {
		local, _ = datadir.IsOnVolume(x.DataDir, t.Location) // only a warning depends on it
		var stat unix.Statfs_t
		if sameFilesystem(t.Location, x.DataDir) || sameFilesystem(t.Location, "/") || unix.Statfs(t.Location, &stat) == nil &&
			stat.Type == unix.TMPFS_MAGIC {
			warnings = append(warnings, fmt.Sprintf("%s is on the system disk or in memory, and would be lost with this machine. If you meant "+
				"another disk, it is not mounted: run `%s`, mount it, and add the target again", t.Location,
				x.Command("backup", "target", "remove", t.Name)))
		}
	}
	if local {
		warnings = append(warnings, "this target is stored in the cluster itself, so it does not protect against the loss of the cluster")
	}
	return local, warnings
}

func sameFilesystem(a, b string) bool {
	var one, other unix.Stat_t
	return unix.Stat(a, &one) == nil && unix.Stat(b, &other) == nil && one.Dev == other.Dev
}

func (x *session) listTargets(ctx context.Context, _ peer.None) ([]backupapi.Target, error) {
	all, err := x.targets(ctx)
	list := []backupapi.Target{}
	for _, t := range all {
		list = append(list, t.Target)
	}
	return list, err
}

func (x *session) password(ctx context.Context, name string) (backupapi.Added, error) {
	t, err := x.findTarget(ctx, name)
	return backupapi.Added{Target: t.Target, Password: t.Access.Password}, err
}

// removeTarget forgets a target and its password. It does not change the repository.
func (x *session) removeTarget(ctx context.Context, name string) (backupapi.Target, error) {
	t, err := x.findTarget(ctx, name)
	if err != nil {
		return t.Target, err
	}
	all, err := x.view(ctx)
	if err != nil {
		return t.Target, err
	}
	if users := all.scheduledTo(t.Name); len(users) > 0 {
		return t.Target, fault.New(fault.Busy, "volume %s is backed up to %s: first run `%s`, or choose another target with --to",
			users[0].Name, t.Name, x.Command("volume", "protect", users[0].Name, "--type", users[0].Type, "--backups", "none"))
	}
	return t.Target, x.hold(ctx, targetKey(t.Name), func() {}, func(ctx context.Context) error {
		if err := x.removeScratch(ctx, t); err != nil {
			return err
		}
		for _, v := range all.volumes {
			if err := x.editVolume(ctx, v, func(v *volumeState) { delete(v.History, t.Name) }); err != nil {
				return err
			}
		}
		if err := cephadmin.ConfigKeyRemove(ctx, x.ceph, targetPrefix+t.Name); err != nil {
			return err
		}
		return update(ctx, x, targetKey(t.Name), func(*targetState) error { return errRemove })
	})
}

func (v view) scheduledTo(target string) []volumeState {
	return slices.DeleteFunc(slices.Clone(v.volumes), func(s volumeState) bool { return s.Target != target || s.Backups.IsZero() })
}
