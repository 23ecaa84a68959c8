package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// This file protects mirrored volumes: their rules travel with their copies, and a standby copy can be backed up.

// Schedules returns the rules of a volume.
func (s *Service) Schedules(ctx context.Context, volume csiclient.Volume) (rules mirrorapi.Schedules, err error) {
	err = s.withSession(ctx, func(ctx context.Context, x *session) error {
		_, v, err := x.scheduler.stateOf(ctx, volume)
		rules = mirrorapi.Schedules{
			Snapshots: v.Snapshots, Backups: cmp.Or(v.Backups, v.Targetless), Options: v.Options,
			HasCommands: v.Commands.Machine != "" || v.CommandsLost,
		}
		return err
	})
	return rules, err
}

// describeLostMirror explains why a restore does not start the mirror: only the user knows whether the peer's copy is the better data.
func (m *machine) describeLostMirror(v volumeState) string {
	return fmt.Sprintf("volume %s was mirrored to %s before its restore, and is not now; the copy there may be newer. `%s` starts a second "+
		"copy, and `%s` accepts that", v.Name, v.LostMirror, m.Command("volume", "protect", v.Name, "--mirror", v.LostMirror),
		m.Command("volume", "protect", v.Name, "--mirror", mirrorapi.NoPeer))
}

// ForgetLostMirror records that the user has started or declined the mirror of a volume. An empty driver means both.
func (s *Service) ForgetLostMirror(ctx context.Context, volume csiclient.Volume) error {
	return s.withSession(ctx, func(ctx context.Context, x *session) error {
		all, err := x.view(ctx)
		for _, v := range all.volumes {
			if v.LostMirror != "" && v.Name == volume.Name && cmp.Or(volume.Driver, v.driver()) == v.driver() {
				err = errors.Join(err, x.editVolume(ctx, v, func(v *volumeState) { v.LostMirror = "" }))
			}
		}
		return err
	})
}

func (x scheduler) stateOf(ctx context.Context, volume csiclient.Volume) (r *volumeapi.Record, v volumeState, err error) {
	if r, err = x.findVolume(ctx, volume.Name, backup.TypeOf(volume.Driver)); err != nil {
		return nil, v, err
	}
	v, err = x.reload(ctx, volumeState{Name: r.Name, Type: backup.TypeOf(r.Driver), ID: lineageOf(r)})
	return r, v, err
}

// AdoptSchedules adds a peer's rules to those of a promoted volume. Only the target that the administrator names gets a new rule's backups.
func (s *Service) AdoptSchedules(
	ctx context.Context, volume csiclient.Volume, rules mirrorapi.Schedules, targetName string, dryRun bool,
) (e mirrorapi.Effects, err error) {
	err = s.withSession(ctx, func(ctx context.Context, x *session) error {
		r, v, err := x.scheduler.stateOf(ctx, volume)
		if err == nil && targetName != "" {
			_, err = x.repositories.findTarget(ctx, targetName)
		}
		if err != nil {
			return err
		}
		if e = x.scheduler.adopt(&v, rules, targetName); dryRun || len(e.Changes) == 0 {
			return nil
		}
		defer x.wake.Wake()
		return x.updateVolume(ctx, v.Type, v.Name, func(v *volumeState) error {
			err := v.claim(protectableOf(r))
			x.scheduler.adopt(v, rules, targetName)
			return err
		})
	})
	return e, err
}

// adopt shortens no rule, and keeps the target and the options of a volume that has backups here.
func (x scheduler) adopt(v *volumeState, rules mirrorapi.Schedules, targetName string) (e mirrorapi.Effects) {
	snapshots, backups, options := v.Snapshots.Union(rules.Snapshots), v.Backups.Union(v.Targetless).Union(rules.Backups), v.Options
	if v.Backups.IsZero() && !v.hasOptions() {
		options = rules.Options
	}
	if snapshots.IsZero() && backups.IsZero() {
		return e
	}
	next := *v
	next.Options = options
	if err := cmp.Or(checkRules(snapshots, backups), options.Check(backups)); err != nil {
		e.Conflicts = []string{fmt.Sprintf("its schedules are left out: %v; `%s` sets them", err, x.Command("volume", "protect", v.Name))}
		e.IsIncomplete = true
		return e
	}
	targetName, v.Options, v.Targetless = cmp.Or(v.Target, targetName), options, retention.Rule{}
	if !snapshots.IsZero() {
		e.Changes = append(e.Changes, "take snapshots: "+snapshots.String())
	}
	if !backups.IsZero() {
		text := "back up: " + backups.String() + " to " + cmp.Or(targetName, "no target yet")
		if len(options.Exclude) > 0 {
			text += ", without " + shell.Join(options.Exclude...)
		}
		e.Changes = append(e.Changes, text)
	}
	if !backups.IsZero() && targetName == "" {
		v.Targetless, backups = backups, retention.Rule{}
		e.Conflicts = append(e.Conflicts, "its backups have no target here: after the promotion, run `"+
			x.Command("volume", "protect", v.Name, "--to", "TARGET")+"`")
	}
	if rules.HasCommands && v.Commands.Machine == "" {
		v.CommandsLost = true
		e.Conflicts = append(e.Conflicts, "the commands before and after its backups do not travel: set them again")
	}
	v.setRules(snapshots, backups, targetName, x.Now())
	return e
}

func checkRules(snapshots, backups retention.Rule) error {
	for _, rule := range []retention.Rule{snapshots, backups} {
		if _, err := retention.Parse(rule.String()); err != nil {
			return err
		}
	}
	switch {
	case snapshots.Total() > retention.MaxSnapshots:
		return fault.New(fault.Invalid, "the rule keeps %d snapshots, but the limit is %d: keep older states as backups",
			snapshots.Total(), retention.MaxSnapshots)
	case backups.QuarterHourly > 0:
		return fault.New(fault.Invalid, "the shortest period for backups is hourly")
	}
	return nil
}

func isStandby(r *volumeapi.Record) bool { return r.Context[volumeid.StandbyCopy] != "" }

// newestCopy returns the snapshot that the backup of a standby copy reads, because the volume itself may be half updated.
func (x *access) newestCopy(ctx context.Context, r *volumeapi.Record) (_ csiclient.Snapshot, taken time.Time, _ error) {
	none := fault.New(fault.Precondition, "the standby copy is not complete yet: see `%s`", x.Command("mirror", "status"))
	if r.Context[volumeid.NewestCopy] == "" {
		return csiclient.Snapshot{}, taken, none
	}
	found, err := x.lookUp(ctx, record.KindSnapshot, r.Driver, r.Context[volumeid.NewestCopy])
	if found == nil {
		return csiclient.Snapshot{}, taken, cmp.Or(err, none)
	}
	return csiclient.Snapshot{ID: found.ID, Driver: found.Driver}, found.Created, nil
}
