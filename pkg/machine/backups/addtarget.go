package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/disk/usb"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

var (
	validName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,39}$`)
	validURL  = regexp.MustCompile(`^https?://[^/\s]+(/\S*)?$`)
)

func checkRequest(r backupapi.AddRequest) error {
	scheme, rest, _ := strings.Cut(r.Location, ":")
	switch {
	case !validName.MatchString(r.Name):
		return fault.New(fault.Invalid, "%q cannot be the name of a target: use up to 40 lower-case letters, digits and hyphens", r.Name)
	case filepath.IsAbs(r.Location):
	case r.Removable:
		return fault.New(fault.Invalid, "--removable needs a directory on a disk")
	case scheme != "s3" && scheme != "sftp" && scheme != "rest" || rest == "" || scheme == "rest" && !validURL.MatchString(rest):
		return fault.New(fault.Invalid, "the location must be a directory, s3:https://HOST/BUCKET, sftp:USER@HOST:DIRECTORY or "+
			"rest:https://HOST/PATH")
	case scheme == "rest" && strings.Contains(rest, "@"):
		return fault.Advise(fault.New(fault.Invalid, "the location must not contain the login"), "login-fields",
			": set %s and %s, or use --env-file", backupapi.RESTUser, backupapi.RESTPassword)
	case scheme == "s3" && strings.Contains(rest, "@"):
		return fault.Advise(fault.New(fault.Invalid, "the location must not contain keys"), "login-fields",
			": set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use --env-file")
	}
	return nil
}

func (x repositories) checkNewTarget(r backupapi.AddRequest) error {
	if err := checkRequest(r); err != nil {
		return err
	}
	if filepath.IsAbs(r.Location) && pathid.Within(r.Location, x.DataDir) {
		return fault.New(fault.Invalid, "%s is in the cluster's data directory, and would be lost with it: choose another disk", r.Location)
	}
	return nil
}

func (x repositories) addTarget(ctx context.Context, r backupapi.AddRequest) (added backupapi.Added, err error) {
	if err := x.checkNewTarget(r); err != nil {
		return added, err
	}
	release, err := x.usb.Hold(ctx, r.Location)
	if err != nil {
		return added, err
	}
	defer release()
	if err := x.checkMounted(r, datadir.MountRoots()); err != nil {
		return added, err
	}
	r.Removable = r.Removable || usb.UUIDOf(r.Location) != ""
	return x.openNewTarget(ctx, r)
}

// openNewTarget stores a new repository's password before it creates the repository, so that an interrupted call can be repeated.
func (x repositories) openNewTarget(ctx context.Context, r backupapi.AddRequest) (added backupapi.Added, err error) {
	old, err := x.findTarget(ctx, r.Name)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return added, err
	}
	t := target{Target: backupapi.Target{Name: r.Name, Location: r.Location, Repository: old.Repository}, Access: r.Access}
	t.Untrusted, t.Removable = r.Untrusted, r.Removable
	t.Access.Password = cmp.Or(restic.PlainPassword(r.Access.Password), old.Access.Password, rand.Text())
	if r.ThisMachine || filepath.IsAbs(t.Location) {
		t.Machine = x.Machine
	}
	repo, err := x.repository(t)
	if err != nil {
		return added, err
	}
	id, err := openWithEitherPassword(ctx, &repo)
	if errors.Is(err, fault.NotFound) {
		added.Created = true
		id, err = x.createRepository(ctx, t, repo, r)
	}
	switch {
	case errors.Is(err, restic.ErrWrongPassword) && r.Access.Password == "":
		return added, fault.Advise(fault.New(fault.Denied, "%s already has a repository", t.Location), "repository-password",
			": give its password with --password-file")
	case err != nil:
		return added, err
	case old.Repository != "" && id != old.Repository:
		return added, fault.New(fault.Exists, "target %s exists with another repository: choose another name, or remove it first", t.Name)
	}
	if err := x.checkUnique(ctx, t.Name, id); err != nil {
		return added, err
	}
	x.ensurePlainKey(ctx, t.Name, repo)
	t.Repository, t.Access.Password, t.OnSystemDisk = id, repo.Password.Reveal(), x.isOnSystemDisk(t.Location)
	t.SystemDiskAccepted = t.OnSystemDisk
	t.Local, added.Warnings = x.assess(ctx, t)
	added.Warnings = append(added.Warnings, droppedSettings(old, t)...)
	backups, err := backup.List(ctx, repo)
	if errors.Is(err, restic.ErrDamaged) { // the intact backups must be restorable
		added.Damaged, added.Warnings = true, append(added.Warnings, errorText(x.reportDamage(ctx, t.Name, err)))
	} else if err != nil {
		return added, err
	}
	if t.Removable && !old.Removable {
		if err := x.checkRulesKeep(ctx, t.Name, backups); err != nil {
			return added, err
		}
	}
	t.HadBackups = len(backups) > 0
	added.Target, added.Backups = t.Target, len(backups)
	if r.Access.Password == "" && old.Repository == "" {
		added.Password = t.Access.Password
	}
	if err := x.saveTarget(ctx, t); err != nil {
		return added, err
	}
	x.downloads.Delete(t.Name)
	// It may have moved. The next backup also corrects these.
	_ = x.editTarget(ctx, t.Name, func(s *targetState) { s.OnSystemDisk, s.Free = false, freeSpace(t.Location) })
	if old.Repository != "" {
		x.noteOpening(ctx, t, nil)
	} else if err := x.recordExisting(ctx, t, backups); err != nil {
		added.Warnings = append(added.Warnings, "the status may lack some of the target's backups: "+errorText(err))
	}
	return added, nil
}

func droppedSettings(old, t target) (warnings []string) {
	if old.Machine != "" && old.Machine != t.Machine {
		warnings = append(warnings, "the target no longer belongs to "+old.Machine)
	}
	if len(old.Access.Options) > 0 && len(t.Access.Options) == 0 {
		warnings = append(warnings, "the target no longer has its options: to keep them, repeat the command with --option")
	}
	if old.Removable && !t.Removable {
		warnings = append(warnings, "the target must now be connected at all times: to change that, repeat the command with --removable")
	}
	return warnings
}

// checkUnique refuses a second name for a repository, because the lease that keeps its runs apart belongs to the name.
func (x repositories) checkUnique(ctx context.Context, name, id string) error {
	all, err := x.targets(ctx)
	if i := slices.IndexFunc(all, func(t target) bool { return t.Repository == id && t.Name != name }); i >= 0 {
		return fault.New(fault.Exists, "this repository has already been added as target %s", all[i].Name)
	}
	return err
}

func (x repositories) createRepository(ctx context.Context, t target, repo restic.Repository, r backupapi.AddRequest) (string, error) {
	switch entries, _ := os.ReadDir(t.Location); {
	case t.Repository != "":
		return "", fault.New(fault.Exists, "target %s exists, and its repository is not in %s: check that the disk is mounted. For a new "+
			"repository, choose another name, or first run `%s`", t.Name, t.Location, x.Command("backup", "target", "remove", t.Name))
	case r.Access.Password != "" && !r.Create:
		return "", fault.Advise(fault.New(fault.NotFound, "there is no repository in %s", t.Location), "new-repository",
			": check the location, and that its disk is mounted. To create a new one with this password, add --create")
	case filepath.IsAbs(t.Location) && slices.ContainsFunc(entries, isForeign):
		return "", fault.New(fault.Exists, "%s contains other files: name a new or empty directory", t.Location)
	}
	if _, err := os.Stat(filepath.Dir(t.Location)); err != nil && filepath.IsAbs(t.Location) {
		return "", fault.New(fault.NotFound, "the directory %s does not exist: check that its disk is mounted", filepath.Dir(t.Location))
	}
	if err := x.usb.CheckWritable(t.Location); err != nil {
		return "", err
	}
	if err := x.saveTarget(ctx, t); err != nil {
		return "", err
	}
	if err := repo.Init(ctx); err != nil {
		if _, gone := repositoryID(ctx, repo); ctx.Err() == nil && errors.Is(gone, fault.NotFound) {
			err = errors.Join(err, commands.ConfigKeyRemove(ctx, x.ceph, TargetPrefix+t.Name))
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
func (x repositories) assess(ctx context.Context, t target) (local bool, warnings []string) {
	if server := backup.S3Endpoint(t.Location); server.Host != "" {
		local = x.IsOwnS3(ctx, server.Host, server.Port)
	} else if isPlainHTTP(t.Location) {
		warnings = append(warnings, "with http, the server's login crosses the network unencrypted: use https")
	} else if filepath.IsAbs(t.Location) {
		local, _ = datadir.IsOnVolume(x.DataDir, t.Location) // only a warning depends on it
		if x.isOnSystemDisk(t.Location) {
			warnings = append(warnings, t.Location+" is on the system disk or in memory, and would be lost with this machine")
		}
	}
	if err := x.usb.CheckWritable(t.Location); err != nil {
		warnings = append(warnings, err.Error())
	}
	if local {
		warnings = append(warnings, "this target is stored in the cluster itself, so it does not protect against the loss of the cluster")
	}
	return local, warnings
}

// isPlainHTTP reports whether a location is a REST server on another machine that is reached without TLS.
func isPlainHTTP(location string) bool {
	u, err := url.Parse(strings.TrimPrefix(location, "rest:"))
	if err != nil || u.Scheme != "http" {
		return false
	}
	address, _ := netip.ParseAddr(u.Hostname()) // a name is not loopback
	return !address.IsLoopback() && u.Hostname() != "localhost"
}
