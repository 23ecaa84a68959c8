package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// runByHand backs up one volume, or all that have a rule for backups.
func (x saver) runByHand(ctx context.Context, request backupapi.RunRequest) (saved []backupapi.Saved, err error) {
	volumes, err := x.volumesToRun(ctx, request)
	if err != nil {
		return nil, err
	}
	defer x.wake.Wake() // for the first test
	for _, v := range volumes {
		one, failed := x.runVolume(ctx, request, v)
		if one.ID != "" {
			saved = append(saved, one)
		}
		err = errors.Join(err, failed)
	}
	return saved, err
}

// runVolume follows the rule that the volume has when its turn comes.
func (x saver) runVolume(ctx context.Context, request backupapi.RunRequest, v volumeState) (saved backupapi.Saved, err error) {
	if on := v.Commands.Machine; on != "" && on != x.Machine {
		return saved, fault.New(fault.Precondition, "the backups of volume %s have commands on %s: run this command there", v.Name, on)
	}
	t, err := x.repositories.findTarget(ctx, cmp.Or(request.Target, v.Target))
	if err != nil {
		return saved, err
	}
	var hasMoved bool
	err = x.repositories.awaitTarget(ctx, t, func(ctx context.Context) (err error) {
		if v, err = x.reload(ctx, v); err != nil || request.Volume == "" && v.Backups.IsZero() {
			return err
		}
		if hasMoved = cmp.Or(request.Target, v.Target, t.Name) != t.Name; !hasMoved {
			saved, err = x.backUpByHand(ctx, t, v)
		}
		return err
	})
	if hasMoved && err == nil {
		return x.runVolume(ctx, request, v)
	}
	return saved, err
}

func (x saver) backUpByHand(ctx context.Context, t target, v volumeState) (backupapi.Saved, error) {
	result, err := x.backUp(ctx, t, v, false)
	state, unknown := load[targetState](context.WithoutCancel(ctx), x.store, targetKey(t.Name))
	saved := backupapi.Saved{Result: result, Target: t.Name, TargetDamaged: state.Damaged}
	if err = cmp.Or(err, unknown); err != nil || state.PruneError == "" {
		return saved, err
	}
	return saved, x.editTarget(ctx, t.Name, func(s *targetState) { s.Pruned = time.Time{} }) // the user may have fixed the cause
}

func (x saver) volumesToRun(ctx context.Context, request backupapi.RunRequest) (list []volumeState, err error) {
	if request.Volume == "" {
		all, err := x.view(ctx)
		list = slices.DeleteFunc(all.volumes, func(v volumeState) bool { return v.Backups.IsZero() })
		if err == nil && len(list) == 0 {
			err = fault.New(fault.NotFound, "no volume has a rule for backups: name a volume, or see `%s`", x.Command("volume", "protect", "--help"))
		}
		return list, err
	}
	r, err := x.findVolume(ctx, request.Volume, request.Type)
	if err != nil {
		return nil, err
	}
	err = x.updateVolume(ctx, backup.TypeOf(r.Driver), r.Name, func(v *volumeState) error {
		err := v.claim(r)
		list = []volumeState{*v}
		return err
	})
	return list, err
}
