package backups

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// This file relates a volume to the backups and the state that were recorded under its name before.

// recordExisting enters the backups of a target that was just added into the history of their volumes. Those on a removable target count
// only as earlier ones, because a last backup there would make the volume's rule expire them.
func (x repositories) recordExisting(ctx context.Context, t target, all []backup.Backup) (err error) {
	for _, b := range (backup.Selector{}).Newest(all, x.Now()) {
		r, unread := x.namesake(ctx, b.Volume)
		err = errors.Join(err, unread)
		if r.name != b.Volume.Name {
			continue
		}
		failed := x.updateVolume(ctx, b.Volume.Type, r.name, func(v *volumeState) error {
			if err := v.claim(r); err != nil {
				return err
			}
			v.record(t.Name, func(h *history) {
				if x.wrote(b, *v) && b.Volume.Lineage == v.ID && !t.Removable {
					h.Last, h.Emptied = b.Time, b.LastWithFiles(all) != nil
				} else {
					h.Earlier = b.Time
				}
			})
			return nil
		})
		if !errors.Is(failed, fault.Busy) { // a restore records them itself
			err = errors.Join(err, failed)
		}
	}
	return err
}

// namesake returns the zero value if nothing has the name and type of a backup's volume.
func (x repositories) namesake(ctx context.Context, v backup.Volume) (protectable, error) {
	if v.Type == backup.TypeBucket {
		found, _ := x.findBucket(ctx, v.Name) // a target can be added without a gateway
		return found, nil
	}
	r, err := x.lookUp(ctx, record.KindVolume, backup.DriverOf(v.Type), v.Name)
	if r == nil {
		return protectable{}, err
	}
	return protectableOf(r), err
}

// recordEarlier enters the backups under a restored volume's name.
func (v *volumeState) recordEarlier(all []backupapi.Backup) {
	for _, b := range all {
		if b.Volume.Name == v.Name && b.Volume.Type == v.Type && b.Time.After(v.History[b.Target].Earlier) {
			v.record(b.Target, func(h *history) { h.Earlier = b.Time })
		}
	}
}

const lineagesTimeout = 5 * time.Second

// withoutReplaced omits the rows of deleted volumes whose names are in use again, which the next pass forgets. It omits none while the
// volumes cannot be listed.
func (s *Service) withoutReplaced(ctx context.Context, rows []statusapi.Protected) []statusapi.Protected {
	client, err := csiclient.Open(s.DataDir)
	if err != nil {
		return rows
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, lineagesTimeout)
	defer cancel()
	return slices.DeleteFunc(rows, func(row statusapi.Protected) bool {
		if row.Type == backup.TypeBucket {
			return false
		}
		found, _ := client.Admin().Lookup(ctx, volumeapi.Query{Kind: record.KindVolume, Driver: backup.DriverOf(row.Type), Name: row.Volume})
		return len(found) > 0 && row.Lineage != "" && LineageOf(found[0]) != row.Lineage
	})
}
