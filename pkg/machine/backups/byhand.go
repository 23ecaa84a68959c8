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
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// runByHand backs up one volume, or all that have a rule for backups.
func (x saver) runByHand(ctx context.Context, request backupapi.RunRequest) (saved []backupapi.Saved, err error) {
	volumes, err := x.volumesToRun(ctx, request)
	if err != nil {
		return nil, err
	}
	defer x.wake.Wake() // for the first test
	targetOf := func(v volumeState) string { return cmp.Or(request.Target, v.Target) }
	for len(volumes) > 0 {
		name := targetOf(volumes[0])
		var group []volumeState
		volumes = slices.DeleteFunc(volumes, func(v volumeState) bool {
			if on := v.Commands.Machine; on != "" && on != x.Machine {
				err = errors.Join(err,
					fault.New(fault.Precondition, "the backups of volume %s have commands on %s: run this command there", v.Name, on))
				return true
			}
			if v.isBucket() && !x.Gateway().IsOn() {
				err = errors.Join(err, fault.New(fault.Precondition, "bucket %s needs an S3 gateway: run this command on a machine with one", v.Name))
				return true
			}
			if targetOf(v) == name {
				group = append(group, v)
			}
			return targetOf(v) == name
		})
		more, moved, failed := x.runTo(ctx, request, name, group)
		saved, volumes, err = append(saved, more...), append(volumes, moved...), errors.Join(err, failed)
	}
	if len(saved) == 1 && request.Type == "" && saved[0].Volume.Type != backup.TypeBucket && x.hasCounted(request.Volume) {
		saved[0].Warnings = append(saved[0].Warnings, "a bucket has the same name, and is backed up by `"+
			x.Command("backup", "run", request.Volume, "--type", "bucket")+"`")
	}
	return saved, err
}

// runTo follows the rule that each volume has when its turn comes. It returns those whose rule has another target by then.
func (x saver) runTo(
	ctx context.Context, request backupapi.RunRequest, name string, volumes []volumeState,
) (saved []backupapi.Saved, moved []volumeState, err error) {
	if len(volumes) == 0 {
		return nil, nil, nil
	}
	t, err := x.repositories.findTarget(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	isWanted := func(v volumeState) bool {
		hasMoved := cmp.Or(request.Target, v.Target, t.Name) != t.Name
		if hasMoved {
			moved = append(moved, v)
		}
		return !hasMoved && (request.Volume != "" || !v.Backups.IsZero())
	}
	err = x.repositories.awaitTarget(ctx, t, func(ctx context.Context) error {
		turns, err := round{x, t, false, isWanted}.run(ctx, volumes)
		state, unknown := load[targetState](context.WithoutCancel(ctx), x.store, targetKey(t.Name))
		for _, one := range turns {
			if one.result.ID != "" {
				saved = append(saved, backupapi.Saved{Result: one.result, Target: t.Name, TargetDamaged: state.Damaged})
			}
		}
		if err = cmp.Or(err, unknown); err != nil || state.PruneError == "" {
			return err
		}
		return x.editTarget(ctx, t.Name, func(s *targetState) { s.Pruned = time.Time{} }) // the user may have fixed the cause
	})
	return saved, moved, err
}

func (x saver) volumesToRun(ctx context.Context, request backupapi.RunRequest) (list []volumeState, err error) {
	if request.Volume == "" {
		all, err := x.view(ctx)
		list = slices.DeleteFunc(all.volumes, func(v volumeState) bool { return v.Backups.IsZero() })
		if err == nil && len(list) == 0 {
			err = fault.New(fault.NotFound, "nothing has a rule for backups: name a volume or a bucket, or see `%s`",
				x.Command("volume", "protect", "--help"))
		}
		return list, err
	}
	r, err := x.findProtectable(ctx, request.Volume, request.Type)
	if errors.Is(err, fault.NotFound) && request.Type == "" && s3.CheckBucketName(request.Volume) == nil {
		if bucket, failed := x.findBucket(ctx, request.Volume); failed == nil || x.hasCounted(request.Volume) {
			r, err = bucket, failed
		}
	}
	if err != nil {
		return nil, err
	}
	err = x.updateVolume(ctx, r.kind, r.name, func(v *volumeState) error {
		err := v.claim(r)
		list = []volumeState{*v}
		return err
	})
	return list, err
}
