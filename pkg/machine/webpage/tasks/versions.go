package tasks

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Each snapshot has to be mounted, so a page of versions ends after one of these limits.
const (
	maxVersions  = 10
	versionsTime = 40 * time.Second
)

func (m Machine) listVersions(ctx context.Context, q model.Query) (d model.Details, _ error) {
	first, err := m.findSnapshot(ctx, q.From.Snapshot)
	if err != nil {
		return d, err
	}
	inventory, err := withVolumes(m, func(o volumeops.Volumes) (volumeapi.Inventory, error) { return o.Client.Admin().Records(ctx) })
	if err != nil {
		return d, err
	}
	if err := volumeapi.Incomplete(inventory.Problems); err != nil {
		d.Warning = err.Error()
	}
	snapshots := slices.DeleteFunc(Snapshots(inventory.Records), func(s model.Snapshot) bool {
		return s.ID != first.ID && (first.Volume == "" || s.Volume != first.Volume || s.Shared != (first.Driver == storage.CephFS))
	})
	slices.SortFunc(snapshots, func(a, b model.Snapshot) int { return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.ID, b.ID)) })
	snapshots = snapshots[1+slices.IndexFunc(snapshots, func(s model.Snapshot) bool { return s.ID == string(q.After) }):]
	name, started := path.Clean("/"+string(q.From.Path)), time.Now()
	d.Versions = &model.Versions{Volume: first.Volume, Shown: backup.Printable(name)}
	for i, s := range snapshots {
		if i == maxVersions || i > 0 && time.Since(started) > versionsTime {
			d.Versions.More = len(snapshots) - i
			break
		}
		d.Versions.List = append(d.Versions.List, m.versionIn(ctx, s, name))
	}
	return d, ctx.Err()
}

func (m Machine) versionIn(ctx context.Context, s model.Snapshot, name string) model.Version {
	version := model.Version{Snapshot: s}
	err := m.Backups.Browse(ctx, backups.Source{Snapshot: s.ID}, func(ctx context.Context, c backups.Content) error {
		e, err := c.Stat(ctx, name)
		if err == nil {
			version.File = new(fileOf(e, ""))
		} else if errors.Is(err, fault.NotFound) {
			return nil
		}
		return err
	})
	if err != nil {
		version.Error = err.Error()
	}
	return version
}

// Snapshots converts the records of the snapshots that users can see.
func Snapshots(records []volumeapi.Record) (list []model.Snapshot) {
	for _, r := range records {
		if r.Kind == "snapshot" && r.State == "ready" && r.Origin != nil && !backups.IsScratchName(r.Name) {
			list = append(list, model.Snapshot{
				ID: r.ID, Shared: r.Driver == storage.CephFS, Name: r.Name, Volume: r.Origin.Name, Size: r.Bytes, Created: r.Created,
				ForBackups: backups.IsKeptName(r.Name), FormerVolume: r.Origin.FormerName,
			})
		}
	}
	return list
}
