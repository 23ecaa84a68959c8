package backups

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/backup/schedule"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

//holdfast:checks one-machine members

// refresh reads the state, and keeps it for Status.
func (s *Service) refresh(ctx context.Context) (v view, err error) {
	st, err := s.openStore(ctx)
	if err == nil {
		v, err = st.view(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.seen, s.failing, s.lastFail, s.wasRead = v, time.Time{}, nil, true
	case ctx.Err() == nil:
		s.failing, s.lastFail = cmp.Or(s.failing, time.Now()), err
	}
	return v, err
}

func (v view) rows(now time.Time) []statusapi.Protected {
	list := []statusapi.Protected{}
	for _, s := range v.volumes {
		if !s.Snapshots.IsZero() || !s.Backups.Union(s.Targetless).IsZero() || len(s.History) > 0 || s.hasOptions() || s.CommandsLost {
			list = append(list, v.rowsOf(s, now)...)
		}
	}
	slices.SortStableFunc(list, func(a, b statusapi.Protected) int { return cmp.Compare(a.Volume, b.Volume) })
	return list
}

// rowsOf returns a row for the volume's rules, and one for each other target that has its backups.
func (v view) rowsOf(s volumeState, now time.Time) (list []statusapi.Protected) {
	targets := slices.Sorted(maps.Keys(s.History))
	if s.Target != "" || len(targets) == 0 || !s.Targetless.IsZero() {
		targets = append([]string{s.Target}, slices.DeleteFunc(targets, func(t string) bool { return t == s.Target })...)
	}
	for i, name := range targets {
		h, state, none := s.History[name], v.states[name], retention.Rule{}.String()
		row := statusapi.Protected{
			Volume: s.Name, Type: s.Type, Snapshots: none, Backups: none, Target: name, LastBackup: h.Last, Error: h.Error, LastTest: h.Tested,
			TestError: cmp.Or(state.TestError, state.OpenError), Emptied: h.Emptied, Wiped: h.Wiped, Warning: h.Warning,
			AppendOnly: state.AppendOnly, ReadAll: h.ReadAll, KeptSnapshot: h.Kept.Name, Lineage: s.ID,
		}
		if s.isBucket() {
			row.Bucket = s.Name
		}
		if h.Last.IsZero() {
			row.EarlierBackup = h.Earlier
		}
		t := v.target(name)
		row.Removable = t.Removable
		if state.Running != nil && slices.Contains(state.Running.Volumes, s.key()) {
			row.RunningOn = state.Running.Machine
		}
		if i == 0 {
			row.Options, row.CommandsLost = s.shownOptions(), s.CommandsLost
			row.Snapshots, row.LastSnapshot, row.SnapshotError = s.Snapshots.String(), s.lastSnapshot(), s.SnapshotError
			if row.SnapshotError == "" && s.Snapshots.Late(schedule.WaitingSince(row.LastSnapshot, s.SnapshotsSince, now), now) {
				row.SnapshotError = "the snapshot is overdue"
			}
		}
		if s.isScheduledTo(t) && name != "" {
			row.Backups, row.Late = s.Backups.String(), t.isLate(s.on(name), now)
			if row.Error = cmp.Or(state.CleanupError, row.Error); row.Error == "" && state.PruneError != "" && !state.Damaged {
				row.Error = "unused space could not be freed (retried daily, and after `holdfast backup run`): " + state.PruneError
			}
			if row.Error == "" && state.SnapshotError != "" {
				row.Error = "the snapshot of an earlier backup could not be deleted (retried every 10 minutes): " + state.SnapshotError
			}
			if !slices.ContainsFunc(v.targets, func(t target) bool { return t.Name == name }) {
				row.Error = "the target is missing: add it again"
			}
		}
		if name == "" && !s.Targetless.IsZero() {
			row.Backups, row.Error = s.Targetless.String(), "its rule has no target in this cluster: choose one with `holdfast volume protect "+
				shell.Quote(s.Name)+" --to TARGET`"
		}
		if s.Standby {
			row.SnapshotError, row.Paused = "", !s.Snapshots.IsZero()
		}
		list = append(list, row)
	}
	return list
}

func (v volumeState) shownOptions() *statusapi.BackupOptions {
	if !v.hasOptions() {
		return nil
	}
	o := &statusapi.BackupOptions{Exclude: v.Options.Exclude, BandwidthLimit: int64(v.Options.BandwidthLimit), CommandsOn: v.Commands.Machine}
	if v.Options.At != 0 {
		o.At, o.UTCOffset = v.Options.At.String(), v.local(time.Time{}).Format("-07:00")
	}
	return o
}

// unreadableAfter is how long the state may be unreadable before that is a fault of its own.
const unreadableAfter = 10 * time.Minute

const testFailed = "backup target %s has failed a test or a check: %s"

// Status returns the last known state and its problems. It does not wait for the cluster.
func (s *Service) Status() (rows []statusapi.Protected, checks []health.Check) {
	s.mu.Lock()
	v, failing, lastFail := s.seen, s.failing, s.lastFail
	s.mu.Unlock()
	// There is one check for each code, because notifications and alerts identify a problem by its code.
	problems := health.Problems{}
	note := problems.Add
	if isDamaged(lastFail) || lastFail != nil && time.Since(failing) > unreadableAfter && len(v.volumes)+len(v.targets) > 0 {
		note(codes.BackupLate, "all backups", "the state of the backups is unknown: %v", lastFail)
	}
	for _, problem := range v.damaged {
		note(codes.BackupLate, "all backups", "the state of the backups is unknown: %v", problem)
	}
	rows = v.rows(s.Now())
	for _, r := range rows {
		volume, place := backup.Subject(r.Type, r.Volume), "target "+r.Target
		if r.CommandsLost {
			note(codes.BackupCommandsLost, volume, "the backups of volume %s have lost the commands that ran before and after them", r.Volume)
		}
		if r.SnapshotError != "" {
			note(codes.SnapshotFailed, volume, "scheduled snapshots of volume %s: %s", r.Volume, r.SnapshotError)
		}
		if r.TestError != "" {
			note(codes.BackupTestFailed, place, testFailed, r.Target, r.TestError)
		}
		if r.Backups == (retention.Rule{}).String() {
			continue
		}
		if r.Error != "" && r.Target == "" {
			note(codes.BackupFailed, volume, "volume %s gets no backups, because %s", r.Volume, r.Error)
		} else if r.Error != "" {
			note(codes.BackupFailed, volume+" to "+place, "the backup of %s to %s has failed: %s", volume, r.Target, r.Error)
		}
		if r.Wiped {
			note(codes.BackupEmpty, volume, "the last backup found %s empty, although it had files before", volume)
		}
		if r.Late {
			note(codes.BackupLate, volume+" to "+place, "the backup of %s to %s is overdue%s", volume, r.Target,
				map[bool]string{true: ": connect and mount its disk"}[r.Removable])
		}
		if slices.ContainsFunc(v.targets, func(t target) bool { return t.Name == r.Target && t.Local }) {
			note(codes.BackupLocal, place, "backup target %s is stored in this cluster, and would be lost with it", r.Target)
		}
	}
	for _, t := range v.publicTargets() {
		if state := v.states[t.Name]; state.Damaged || state.OpenError != "" { // also if none of its volumes exists
			note(codes.BackupTestFailed, "target "+t.Name, testFailed, t.Name, cmp.Or(state.TestError, state.OpenError))
		}
		if lacksDisk(t) {
			note(codes.BackupLocal, "target "+t.Name,
				"backup target %s is on the system disk, because no disk is mounted at %s: move its files to the disk, "+
					"mount that, and run `%s`", t.Name, t.Location, s.Command("backup", "target", "add", t.Name, t.Location))
		}
	}
	for _, state := range v.volumes {
		if state.Restoring != nil && state.Restoring.Error != "" {
			note(codes.BackupFailed, "the restore of "+state.subject(), "%s", state.Restoring.Error)
		}
		if state.LostMirror != "" {
			note(codes.MirrorMissing, state.subject(), "%s", s.describeLostMirror(state))
		}
	}
	for _, c := range problems.Checks() {
		checks = append(checks, s.advise(c))
	}
	return rows, checks
}

func (s *Service) advise(c health.Check) health.Check {
	code := codes.Code(c.Code)
	c.Action = s.Command("backup", "status")
	// `backup status` has no advice on these, and no row for a target without volumes.
	unadvised := []codes.Code{codes.BackupLocal, codes.BackupEmpty, codes.BackupTestFailed, codes.BackupCommandsLost, codes.MirrorMissing}
	if slices.Contains(unadvised, code) {
		c.Action = s.Command("explain", string(code))
	}
	if code == codes.BackupLocal {
		c.Severity = health.Info
	}
	return c
}

// Refresh reads the state from the cluster, so that Targets and Status are current.
func (s *Service) Refresh(ctx context.Context) error {
	_, err := s.refresh(ctx)
	return err
}

// Targets returns the last known targets, and an error if they or the rows of Status may be outdated. It does not wait for the cluster.
func (s *Service) Targets() ([]backupapi.Target, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.wasRead {
		return nil, cmp.Or(s.lastFail, fault.New(fault.Unavailable, "the state of the backups has not been read yet"))
	}
	return s.seen.publicTargets(), s.lastFail
}
