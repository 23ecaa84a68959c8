package protect

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
	"github.com/holdfast-storage/holdfast/pkg/poll"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

func (x *session) restore(ctx context.Context, request backupapi.RestoreRequest) (results []backupapi.Restored, err error) {
	found, err := x.candidates(ctx, request.Query)
	if err != nil {
		return nil, err
	}
	chosen, err := choose(found, request.Selector, x.Now())
	if len(chosen) == 0 && err == nil && len(found) > 0 {
		return nil, fault.New(fault.NotFound, "no backup matches, because the oldest one is after that time: %s", describe(found[0].Backup))
	}
	if len(chosen) == 0 && err == nil {
		return nil, fault.New(fault.NotFound, "no backup matches: `%s` shows all backups", x.Command("backup", "list"))
	}
	for _, b := range chosen {
		result, failed := x.restoreOne(ctx, b, request)
		if errors.Is(failed, restic.ErrDamaged) {
			failed = x.reportDamage(ctx, b, failed)
		}
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("restore volume %s: %w", b.Volume.Name, failed))
			continue
		}
		result.Alternative = alternativeTo(b, found, request.Selector, x.Now())
		result.WithFiles = b.LastWithFiles(withoutTargets(found))
		results = append(results, result)
	}
	return results, err
}

// reportDamage records the damage that a restore has found like a failed test, and adds the next steps to the error.
func (x *session) reportDamage(ctx context.Context, b backupapi.Backup, damage error) error {
	now := x.Now().UTC()
	return errors.Join(
		fmt.Errorf("%w; nothing was restored from backup %s. Choose another one from `%s` with --id or --from, or restore intact files with "+
			"--path and --into. docs/backups.md shows how restic restores all intact files",
			damage, b.ShortID(), x.Command("backup", "list", b.Volume.Name)),
		x.editTarget(ctx, b.Target, func(s *targetState) { s.recordTest(damage, 0, now, now) }))
}

func (x *session) restoreOne(
	ctx context.Context, b backupapi.Backup, request backupapi.RestoreRequest,
) (result backupapi.Restored, err error) {
	result.From = b
	t, err := x.findTarget(ctx, b.Target)
	if err != nil {
		return result, err
	}
	repo, err := x.repository(t)
	if err != nil {
		return result, err
	}
	if request.Path != "" {
		if result.Path = filepath.Join(request.Into, filepath.Base(request.Path)); !request.DryRun {
			result.Path, err = backup.RestorePath(ctx, repo, b.Backup, request.Path, request.Into)
		}
		return result, err
	}
	volume, err := volumeRequest(b.Volume, request)
	if err != nil {
		return result, err
	}
	result.Volume = volume.Name
	exists := func(ctx context.Context) (bool, error) {
		r, err := x.lookUp(ctx, record.KindVolume, volume.Driver, volume.Name)
		if result.Skipped = r != nil; r != nil && request.Name != "" {
			err = fault.New(fault.Exists, "volume %s exists, and a restore overwrites nothing: choose another name with --as", volume.Name)
		}
		return r != nil, err
	}
	if request.DryRun {
		_, err := exists(ctx)
		return result, err
	}
	waiting := sync.OnceFunc(func() { x.say("%s: waiting for other work on this volume", volume.Name) })
	err = x.hold(ctx, volumeKey(b.Volume.Type, volume.Name), waiting, func(held context.Context) error {
		if err := x.removeIncomplete(held, b.Volume.Type, volume.Name); err != nil {
			return err
		}
		if found, err := exists(held); found || err != nil {
			return err
		}
		err := x.restoreVolume(held, repo, b, volume)
		if err != nil && (held.Err() == nil || ctx.Err() != nil) { // unless the lease is lost
			err = errors.Join(err, x.undoRestore(context.WithoutCancel(held), b.Volume.Type, volume.Name))
		}
		return err
	})
	return result, err
}

// volumeRequest describes the new volume. It is encrypted with this cluster's passphrase, whatever protected the old one's key.
func volumeRequest(v backup.Volume, request backupapi.RestoreRequest) (csiclient.Request, error) {
	r := csiclient.Request{
		Name: cmp.Or(request.As, v.Name), Driver: backup.DriverOf(v.Type), Bytes: cmp.Or(request.Bytes, v.Bytes), Block: v.Raw,
		Parameters: map[string]string{},
	}
	if r.Driver == "" || v.Bytes <= 0 {
		return r, fault.New(fault.Precondition, "the backup does not describe its volume: restore its files with --path / --into DIRECTORY")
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

func (x *session) restoreVolume(ctx context.Context, repo restic.Repository, b backupapi.Backup, request csiclient.Request) error {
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
		return fmt.Errorf("%w; --parameter NAME=VALUE replaces a parameter of the backup, and NAME= removes it", err)
	case err != nil:
		return err
	case volume.Context[backupapi.RestoreMark] != mark.Token:
		return fault.New(fault.Exists, "another command has just created volume %s", request.Name)
	}
	if err := x.withMountPoint(ctx, func(m mountPoint) error { return x.fill(ctx, repo, b.Backup, volume, request, m) }); err != nil {
		return err
	}
	created, err := x.findVolume(ctx, volume.ID, b.Volume.Type)
	if err != nil {
		return err
	}
	defer x.wakeUp()
	return x.updateVolume(ctx, b.Volume.Type, request.Name, func(v *volumeState) error {
		if v.Restoring == nil || v.Restoring.Token != mark.Token {
			return fault.New(fault.Aborted, "the lease of the restore expired, and another machine has removed the volume")
		}
		if v.ID, v.Restoring = lineageOf(created), nil; request.Name == b.Volume.Name { // a copy under another name gets no schedule
			v.setRules(b.Volume.Snapshots, b.Volume.Backups, b.Target, x.Now())
		}
		return nil
	})
}

func (x *session) fill(
	ctx context.Context, repo restic.Repository, b backup.Backup, volume csiclient.Volume, request csiclient.Request, m mountPoint,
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
	restored, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() { // restic 0.14 reports no progress of a restore
		_ = poll.Until(restored, 2*time.Second, func() (bool, error) {
			var usage unix.Statfs_t
			if unix.Statfs(m.path(), &usage) == nil {
				x.say("%s: %s in use", volume.Name, storage.Bytes(usage.Blocks-usage.Bfree)*storage.Bytes(usage.Frsize))
			}
			return false, nil
		})
	})
	err := backup.RestoreFiles(ctx, repo, b, m.dir)
	if errors.Is(err, fault.Exhausted) {
		err = fmt.Errorf("%w; sparse files need their full size, so choose a larger volume with --size", err)
	}
	return err
}

// CheckRestored returns fault.Aborted if the restore of a volume is running or has failed.
func (s *Service) CheckRestored(ctx context.Context, volume backupapi.Marked) error {
	if volume.Mark == "" {
		return nil
	}
	st, err := s.openStore(ctx)
	if err != nil {
		return err
	}
	v, err := load[volumeState](ctx, st, volumeKey(backup.TypeOf(volume.Driver), volume.Volume))
	if v.Restoring != nil && v.Restoring.Token == volume.Mark {
		return fault.New(fault.Aborted, "volume %s is incomplete: wait for `%s`, or repeat that command if it was interrupted",
			volume.Volume, s.Command("backup", "restore"))
	}
	return err
}

// undoRestore removes the volume and the state of a restore that has ended. The caller holds the volume's lease, and loses it with the
// state, because they are in one object.
func (x *session) undoRestore(ctx context.Context, volumeType, name string) error {
	if err := x.removeIncomplete(ctx, volumeType, name); err != nil {
		return err
	}
	return x.updateVolume(ctx, volumeType, name, func(now *volumeState) error {
		if now.Restoring == nil && now.ID != "" { // a new volume has taken the name
			return nil
		}
		return errRemove
	})
}

// removeIncomplete removes the volume of a restore that has ended. The caller holds the volume's lease.
func (x *session) removeIncomplete(ctx context.Context, volumeType, name string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	v, err := load[volumeState](ctx, x.store, volumeKey(volumeType, name))
	if err != nil || v.Restoring == nil {
		return err
	}
	if err := x.removeStaleMounts(ctx); err != nil {
		return err
	}
	r, err := x.lookUp(ctx, record.KindVolume, v.driver(), name)
	if err != nil {
		return err
	}
	if r != nil && r.Context[backupapi.RestoreMark] == v.Restoring.Token {
		own, err := x.csi.NodeID(ctx)
		if err != nil {
			return err
		}
		volume, _ := x.csi.Find(ctx, r.ID, r.Driver) // one that is still being created has no mounts
		// A user may have mounted the volume, which then stays. Only the machine of the restore can tell whose mount it has.
		ended := func(node string) bool {
			return node == own && own == v.Restoring.Node && len(volume.Mounts)+len(volume.Missing) == 0
		}
		if err := x.deleteVolume(ctx, r, ended); err != nil {
			err = fmt.Errorf("the restore of volume %s was interrupted, and the incomplete volume cannot be removed yet: %w", name, err)
			return errors.Join(err, x.editVolume(ctx, v, func(v *volumeState) {
				if v.Restoring != nil {
					v.Restoring.Error = errorText(err)
				}
			}))
		}
	}
	return nil
}
