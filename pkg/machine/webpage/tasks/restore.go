package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/browse"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func sourceOf(p model.Place) backups.Source {
	return backups.Source{Snapshot: p.Snapshot, Target: p.Target, Backup: p.Backup}
}

func (m Machine) restoreFiles(ctx context.Context, o volumeops.Volumes, v csiclient.Volume, a action) (task, error) {
	names := pathsOf(a.From, a.Paths)
	return task{
		Title: fmt.Sprintf("restore of %s into volume %s", describePaths(names), v.Name), IsJob: true,
		Args: []string{backup.Printable(names[0]), v.Name, strconv.Itoa(len(names))},
		Run: func(ctx context.Context, progress func(string)) (r result, _ error) {
			to := browse.Destination{Folder: "Restored-" + time.Now().Format("2006-01-02-150405")}
			to.Progress = func(done, total storage.Bytes) {
				progress(fmt.Sprintf("about %s of %s; the folder %s appears when the files are complete", done, total, to.Folder))
			}
			progress("counting the files")
			restored, err := m.Backups.RestoreInto(ctx, sourceOf(a.From), names, v, to)
			at := to.Folder
			if len(names) == 1 {
				at = backup.Printable(path.Join(at, names[0]))
			}
			r.Summary, r.Args = fmt.Sprintf("it is in volume %s, at %s", v.Name, at), []string{v.Name, at}
			r.Warnings = restored.Limits
			if restored.Reduced > 0 {
				r.Warnings = append(r.Warnings, "devices, setuid and setgid bits and capabilities were not restored, which affects "+
					plural.Count(restored.Reduced, "file")+"; the restore of a whole volume keeps them")
			}
			return r, err
		},
	}, m.requireFilesystem(ctx, o, v)
}

func (m Machine) checkNewVolume(ctx context.Context, a action) error {
	_, err := withVolumes(m, func(o volumeops.Volumes) (any, error) { return nil, o.Client.CheckNameFree(ctx, "volume", "", a.Name) })
	if a.IsRepeat && errors.Is(err, fault.Exists) { // the restore itself distinguishes its partial volume from another one
		return nil
	}
	return err
}

// restoreVolume also restores a path of a bucket: under the bucket's own name, it adds the missing objects.
func (m Machine) restoreVolume(ctx context.Context, a action) (task, error) {
	if a.From.Snapshot != "" {
		t, err := m.cloneSnapshot(ctx, a)
		return t, cmp.Or(m.checkNewVolume(ctx, a), err)
	}
	b, _, err := m.findBackup(ctx, a.From)
	request := backupapi.RestoreRequest{Query: queryOf(b), As: a.Name, Untrusted: true}
	if b.Volume.Type == backup.TypeBucket {
		request.Path, err = path.Clean("/"+string(a.From.Path)), s3.CheckBucketName(a.Name)
		if a.Name == b.Volume.Name {
			request.As = ""
		}
	} else {
		err = cmp.Or(m.checkNewVolume(ctx, a), err)
	}
	return task{
		Title: fmt.Sprintf("restore of backup %s as %s", b.ShortID(), backup.Subject(b.Volume.Type, a.Name)), IsJob: true,
		Args: []string{b.ShortID(), a.Name},
		Run: func(ctx context.Context, progress func(string)) (r result, _ error) {
			restored, err := backupapi.Restore.Call(ctx, m.supervisor(), request, progress)
			for _, one := range restored {
				r.Warnings = append(r.Warnings, one.Warnings...)
				if one.Bucket != nil && one.Bucket.Existing > 0 {
					r.Warnings = append(r.Warnings, "left unchanged, because the bucket has them: "+plural.Count(int(one.Bucket.Existing), "object"))
				}
			}
			return r, err
		},
	}, err
}

func (m Machine) cloneSnapshot(ctx context.Context, a action) (task, error) {
	s, err := m.findSnapshot(ctx, a.From.Snapshot)
	return task{
		Title: fmt.Sprintf("restore of snapshot %s as volume %s", s.Name, a.Name), IsJob: true, Args: []string{s.Name, a.Name},
		Undo: func(ctx context.Context) error {
			_, err := withVolumes(m, func(o volumeops.Volumes) (any, error) { return nil, deleteUnfinishedCopy(ctx, o.Client, s, a.Name) })
			return err
		},
		Run: m.onVolumes(func(ctx context.Context, o volumeops.Volumes, progress func(string)) (r result, _ error) {
			request, err := s.CloneRequest(ctx, o.Client, a.Name)
			if err == nil {
				r.Warnings = volumeops.SpaceWarnings(ctx, o.Client, request)
				_, err = volumeops.Clone(ctx, o.Client, request, progress)
			}
			return r, err
		}),
	}, cmp.Or(err, s.RequireKnownMode())
}

// deleteUnfinishedCopy stops the copy of a snapshot. It leaves a volume that has become usable.
func deleteUnfinishedCopy(ctx context.Context, c *csiclient.Client, of volumeops.Snapshot, name string) error {
	records, err := c.Admin().Lookup(ctx, volumeapi.Query{Kind: "volume", Name: name, Driver: of.Driver})
	for _, r := range records {
		if r.State != "ready" && r.ID != "" {
			err = errors.Join(err, c.Delete(ctx, csiclient.Volume{ID: r.ID, Name: r.Name, Driver: r.Driver}))
		}
	}
	return err
}
