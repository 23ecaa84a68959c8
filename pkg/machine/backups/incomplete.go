package backups

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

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
		return fault.New(fault.Aborted,
			"volume %s is incomplete: wait for `%s` or for its task on the web page, or repeat it if it was interrupted",
			volume.Volume, s.Command("backup", "restore"))
	}
	return err
}

// undoRestore removes the volume and the state of a restore that has ended. The caller holds the volume's lease, and loses it with the
// state, because they are in one object.
func (x temporaries) undoRestore(ctx context.Context, volumeType, name string) error {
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
func (x temporaries) removeIncomplete(ctx context.Context, volumeType, name string) error {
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
