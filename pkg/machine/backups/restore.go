package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/browse"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

// restore restores what can be read. If a target is damaged, it also fails, unless the request names the backup: the unreadable ones may be
// newer, or of further volumes.
func (x restorer) restore(ctx context.Context, request backupapi.RestoreRequest) (results []backupapi.Restored, err error) {
	request.Path, request.Into = cmp.Or(string(request.PathBytes), request.Path), cmp.Or(string(request.IntoBytes), request.Into)
	found, err := x.candidates(ctx, request.Query)
	if err != nil {
		return nil, err
	}
	chosen, err := x.chooseSome(found.backups, request.Selector)
	slices.SortStableFunc(chosen, newestBucketsFirst)
	for _, b := range chosen {
		result, failed := x.restoreOne(ctx, b, request, found.backups)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("restore %s: %w", b.Volume.Subject(), failed))
			continue
		}
		if request.ID != "" && found.damage != nil {
			result.Warnings = append(result.Warnings, errorText(found.damage))
		}
		results = append(results, result)
	}
	if found.damage != nil && (request.ID == "" || len(results) == 0) {
		err = errors.Join(err, fmt.Errorf("newer backups, or those of other volumes, may be missing: %w", found.damage))
	}
	return results, err
}

func (x restorer) restoreOne(
	ctx context.Context, b backupapi.Backup, request backupapi.RestoreRequest, others []backupapi.Backup,
) (result backupapi.Restored, err error) {
	result.From = b
	t, err := x.repositories.findTarget(ctx, b.Target)
	if err == nil && (request.Path != "" || request.SkipExisting) { // otherwise the choice matters only if the volume does not exist
		err = x.checkChoice(b, others, request.Selector)
	}
	if err != nil {
		return result, err
	}
	err = x.repositories.use(ctx, t, func(repo restic.Repository) error {
		version, err := repo.Version(ctx)
		if err != nil {
			return err
		}
		result.Warnings = b.Limits(version)
		switch {
		case request.Into != "" && b.Volume.Type == backup.TypeBucket:
			err = x.restoreObjectFiles(ctx, repo, request, &result)
		case request.Into != "":
			result.Path, err = restorePath(ctx, repo, b.Backup, request)
		case b.Volume.Type == backup.TypeBucket:
			return x.restoreBucket(ctx, repo, request, others, &result)
		case request.Path != "":
			return fault.Advise(fault.New(fault.Invalid, "the path of a volume needs a directory"), fault.CommandLine, ": add --into DIRECTORY")
		default:
			if err = x.restoreWhole(ctx, repo, version, request, others, &result); errors.Is(err, fault.Exhausted) && !b.Volume.Raw {
				err = fault.Advise(err, "restore-files", "; if the volume is full, choose a larger one with --size")
			}
		}
		if errors.Is(err, restic.ErrDamaged) {
			return fault.Advise(fmt.Errorf("%w; nothing was restored from backup %s", err, b.ShortID()), "other-backup",
				". Choose another one from `%s` with --id or --from, or restore only intact files with --path and --into",
				x.Command("backup", "list", b.Volume.Name))
		}
		return err
	})
	if errors.Is(err, backup.ErrNoPath) {
		err = x.adviseOnPath(ctx, err, b, request.Path, others)
	}
	return result, err
}

func restorePath(ctx context.Context, repo restic.Repository, b backup.Backup, request backupapi.RestoreRequest) (path string, err error) {
	if request.DryRun {
		_, path, err = backup.PlanPath(ctx, repo, b, request.Path, request.Into)
	} else {
		path, err = backup.RestorePath(ctx, repo, b, request.Path, request.Into)
	}
	return backup.Printable(path), err
}

// restoreWhole restores the backup result.From as a new volume.
func (x restorer) restoreWhole(
	ctx context.Context, repo restic.Repository, version restic.Version, request backupapi.RestoreRequest, others []backupapi.Backup,
	result *backupapi.Restored,
) error {
	b := result.From
	volume, err := volumeRequest(b.Volume, request)
	if needed := b.RestoreSize(version); err == nil && request.Bytes == 0 && needed > volume.Bytes {
		result.Warnings = append(result.Warnings,
			fmt.Sprintf("the volume gets %s instead of %s, so that its sparse files fit", needed, volume.Bytes))
		volume.Bytes, err = needed, x.requireSpace(ctx, volume, needed, version)
	}
	if err != nil {
		return err
	}
	if request.Untrusted && volume.Block { // udev would examine the device
		return fault.New(fault.Denied, "the web page cannot restore a raw block volume: use `%s`", x.Command("backup", "restore"))
	} else if request.Untrusted {
		result.Warnings = append(result.Warnings, dropOptions(volume.Parameters)...)
	}
	rules, err := x.planRules(ctx, volume.Name, others, result)
	if err != nil {
		return err
	}
	rules.recordEarlier(others)
	result.Volume, result.Warnings = volume.Name, append(result.Warnings, volumeops.SpaceWarnings(ctx, x.csi, volume)...)
	exists := func(ctx context.Context) (bool, error) {
		r, err := x.lookUp(ctx, record.KindVolume, volume.Driver, volume.Name)
		result.Skipped = r != nil
		if r != nil && request.Name != "" && !request.SkipExisting {
			err = fault.Advise(fault.New(fault.Exists, "volume %s exists, and a restore overwrites nothing", volume.Name), "other-name",
				": choose another name with --as")
		}
		if result.Skipped {
			result.Schedule, result.Warnings = nil, nil
		} else if err == nil {
			err = x.checkChoice(b, others, request.Selector)
		}
		return r != nil, err
	}
	if request.DryRun {
		_, err := exists(ctx)
		return err
	}
	waiting := sync.OnceFunc(func() { x.say("%s: waiting for other work on this volume", volume.Name) })
	return x.hold(ctx, volumeKey(b.Volume.Type, volume.Name), waiting, func(held context.Context) error {
		if err := x.temporaries.removeIncomplete(held, b.Volume.Type, volume.Name); err != nil {
			return err
		}
		if found, err := exists(held); found || err != nil {
			return err
		}
		err := x.restoreVolume(held, repo, b, volume, rules, request.Untrusted)
		if err != nil && (held.Err() == nil || ctx.Err() != nil) { // unless the lease is lost
			err = errors.Join(err, x.temporaries.undoRestore(context.WithoutCancel(held), b.Volume.Type, volume.Name))
		}
		return err
	})
}

// requireSpace keeps the zeros of sparse files from filling the cluster.
func (x restorer) requireSpace(ctx context.Context, r csiclient.Request, needed storage.Bytes, version restic.Version) error {
	free, err := x.csi.Available(ctx, csiclient.Volume{Driver: r.Driver, Context: r.Parameters})
	if err == nil && free < needed {
		return fault.New(fault.Precondition, "restic %s writes sparse files in full, which needs %s, but the cluster has %s free: install "+
			"restic 0.15 or later, or restore single files", version, needed, free)
	}
	return err
}

// volumeRequest describes the new volume. It is encrypted with this cluster's passphrase, whatever protected the old one's key.
func volumeRequest(v backup.Volume, request backupapi.RestoreRequest) (csiclient.Request, error) {
	r := csiclient.Request{
		Name: cmp.Or(request.As, v.Name), Driver: backup.DriverOf(v.Type), Bytes: cmp.Or(request.Bytes, v.Bytes), Block: v.Raw,
		Parameters: map[string]string{},
	}
	if r.Driver == "" || v.Bytes <= 0 {
		return r, fault.Advise(fault.New(fault.Precondition, "the backup does not describe its volume"), "restore-files",
			": restore its files with --path / --into DIRECTORY")
	}
	if r.Driver == storage.RBD && !v.Raw {
		r.Filesystem = v.Filesystem
	}
	maps.Copy(r.Parameters, v.Parameters)
	maps.DeleteFunc(r.Parameters, func(name, _ string) bool {
		return name == "clusterID" || name == "encryptionKMSID" || strings.HasPrefix(name, "csi.storage.k8s.io/")
	})
	maps.Copy(r.Parameters, request.Parameters)
	maps.DeleteFunc(r.Parameters, func(_, value string) bool { return value == "" })
	return r, nil
}

// dropOptions removes the parameters that may become options of mkfs, mount or another program that runs as root.
func dropOptions(parameters map[string]string) (warnings []string) {
	harmless := []string{
		"pool", "dataPool", "fsName", "encrypted", "mounter", "imageFeatures", "imageFormat", "objectSize", "stripeCount", "stripeUnit",
	}
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		if !slices.Contains(harmless, name) {
			delete(parameters, name)
			warnings = append(warnings, fmt.Sprintf("the parameter %q was left out; `holdfast backup restore` keeps it", name))
		}
	}
	return warnings
}

func (x restorer) restoreVolume(
	ctx context.Context, repo restic.Repository, b backupapi.Backup, request csiclient.Request, rules volumeState, untrusted bool,
) error {
	node, err := x.csi.NodeID(ctx)
	if err != nil {
		return err
	}
	mark := restoring{Token: rand.Text(), Node: node}
	err = x.updateVolume(ctx, b.Volume.Type, request.Name, func(v *volumeState) error {
		*v = volumeState{Name: v.Name, Type: v.Type, Restoring: &mark}
		return nil
	})
	if err != nil {
		return err
	}
	x.say("%s: restoring the backup of %s", request.Name, b.Time.Local().Format("2006-01-02 15:04 MST"))
	request.Parameters[backupapi.RestoreMark] = mark.Token
	volume, err := x.csi.Create(ctx, request)
	switch {
	case errors.Is(err, fault.Invalid):
		return fault.Advise(err, fault.CommandLine, "; --parameter NAME=VALUE replaces a parameter of the backup, and NAME= removes it")
	case err != nil:
		return err
	case volume.Context[backupapi.RestoreMark] != mark.Token:
		return fault.New(fault.Exists, "another command has just created volume %s", request.Name)
	}
	err = x.temporaries.withMountPoint(ctx, func(m mountPoint) error { return x.fill(ctx, repo, b.Backup, volume, request, m, untrusted) })
	if err != nil {
		return err
	}
	created, err := x.findVolume(ctx, volume.ID, b.Volume.Type)
	if err != nil {
		return err
	}
	defer x.wake.Wake()
	return x.updateVolume(ctx, b.Volume.Type, request.Name, func(v *volumeState) error {
		if v.Restoring == nil || v.Restoring.Token != mark.Token {
			return fault.New(fault.Aborted, "the lease of the restore expired, and another machine has removed the volume")
		}
		*v = rules
		v.ID = lineageOf(created)
		return nil
	})
}

func (x restorer) fill(
	ctx context.Context, repo restic.Repository, b backup.Backup, volume csiclient.Volume, request csiclient.Request, m mountPoint,
	untrusted bool,
) error {
	options := csiclient.MountOptions{Target: m.path(), Block: request.Block, Filesystem: request.Filesystem, Temporary: true}
	if err := x.csi.Mount(ctx, volume, options); err != nil {
		return err
	}
	if request.Block {
		var shown time.Time
		return backup.RestoreDevice(ctx, repo, b, m.path(), request.Parameters["encrypted"] == "true", func(done storage.Bytes) {
			if time.Since(shown) > time.Second {
				shown = time.Now()
				x.say("%s: %s of %s", volume.Name, done, b.Volume.Bytes)
			}
		})
	}
	if untrusted {
		if err := browse.Seal(m.path()); err != nil {
			return err
		}
	}
	restored, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() { // restic 0.14 reports no progress of a restore
		_ = wait.Until(restored, 2*time.Second, func() (bool, error) {
			var usage unix.Statfs_t
			if unix.Statfs(m.path(), &usage) == nil {
				x.say("%s: %s in use", volume.Name, storage.Bytes(usage.Blocks-usage.Bfree)*storage.Bytes(usage.Frsize))
			}
			return false, nil
		})
	})
	return backup.RestoreFiles(ctx, repo, b, m.dir)
}
