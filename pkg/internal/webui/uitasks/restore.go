package uitasks

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/protect"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/plural"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

func sourceOf(p overview.Place) protect.Source {
	return protect.Source{Snapshot: p.Snapshot, Target: p.Target, Backup: p.Backup}
}

func (m Machine) restoreFiles(ctx context.Context, o volumeops.Volumes, v csiclient.Volume, a action) (task, error) {
	name := path.Clean("/" + string(a.From.Path))
	return task{
		Title: fmt.Sprintf("restore of %s into volume %s", backup.Printable(name), v.Name), IsJob: true,
		Run: func(ctx context.Context, progress func(string)) (r result, _ error) {
			folder := "Restored-" + time.Now().Format("2006-01-02-150405")
			progress("copying the files; the folder " + folder + " appears when they are complete")
			restored, err := m.Backups.RestoreInto(ctx, sourceOf(a.From), name, v, folder)
			r.Summary = fmt.Sprintf("it is in volume %s, at %s", v.Name, backup.Printable(path.Join(folder, name)))
			r.Warnings = restored.Limits
			if restored.Reduced > 0 {
				r.Warnings = append(r.Warnings, "devices, setuid and setgid bits and capabilities were not restored, which affects "+
					plural.Count(restored.Reduced, "file")+"; the restore of a whole volume keeps them")
			}
			return r, err
		},
	}, m.requireFilesystem(ctx, o, v)
}

func (m Machine) restoreVolume(ctx context.Context, a action) (task, error) {
	_, err := withVolumes(m, func(o volumeops.Volumes) (any, error) { return nil, o.Client.CheckNameFree(ctx, "volume", "", a.Name) })
	if err != nil {
		return task{}, err
	}
	if a.From.Snapshot != "" {
		return m.cloneSnapshot(ctx, a)
	}
	b, _, err := m.findBackup(ctx, a.From)
	request := backupapi.RestoreRequest{Query: queryOf(b), As: a.Name, Untrusted: true}
	return task{
		Title: fmt.Sprintf("restore of backup %s as volume %s", b.ShortID(), a.Name), IsJob: true,
		Run: func(ctx context.Context, progress func(string)) (r result, _ error) {
			restored, err := backupapi.Restore.Call(ctx, m.supervisor(), request, progress)
			for _, one := range restored {
				r.Warnings = append(r.Warnings, one.Warnings...)
			}
			return r, err
		},
	}, err
}

func (m Machine) cloneSnapshot(ctx context.Context, a action) (task, error) {
	s, err := m.findSnapshot(ctx, a.From.Snapshot)
	return task{
		Title: fmt.Sprintf("restore of snapshot %s as volume %s", s.Name, a.Name), IsJob: true,
		Run: m.onVolumes(func(ctx context.Context, o volumeops.Volumes, progress func(string)) (r result, _ error) {
			request, err := s.CloneRequest(ctx, o.Client, a.Name)
			if err == nil {
				r.Warnings = volumeops.SpaceWarnings(ctx, o.Client, request)
				_, err = volumeops.Clone(ctx, o.Client, request, progress)
			}
			if s.Driver == storage.CephFS {
				r.Warnings = append(r.Warnings, volumeops.CephFSCopyLimits)
			}
			return r, err
		}),
	}, cmp.Or(err, s.RequireKnownMode())
}
