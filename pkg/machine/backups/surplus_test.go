package backups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// These checks are steps of TestClockJumps. The volume has the rule daily=2, and snapshots and backups of yesterday and today.

func expectSurplus(ctx context.Context, t *testing.T, x *session, request backupapi.ProtectRequest, want string) {
	t.Helper()
	request.Volume, request.DryRun = "data", true
	rows, err := x.scheduler.protect(ctx, request)
	if err != nil || rows[0].Surplus == nil {
		t.Fatalf("%+v: %+v, %v", request, rows, err)
	}
	if got := describeSurplus(*rows[0].Surplus); got != want {
		t.Errorf("snapshots %v and backups %v would delete %q, want %q", request.Snapshots, request.Backups, got, want)
	}
}

func describeSurplus(s statusapi.Surplus) string {
	text := fmt.Sprint("snapshots: ", s.Snapshots)
	if s.Backups != nil {
		text += fmt.Sprint(", backups: ", *s.Backups)
	}
	if s.BackupsError != "" {
		text += ", error"
	}
	return text
}

func bothRules(rule retention.Rule) backupapi.ProtectRequest {
	return backupapi.ProtectRequest{Snapshots: &rule, Backups: &rule}
}

func checkSurplus(ctx context.Context, t *testing.T, x *session) error {
	// No rule is due, so each counts the run of its next period.
	for rule, want := range map[retention.Rule]int{{}: 0, {Daily: 3}: 0, {Daily: 2}: 1, {Daily: 1}: 2, {Monthly: 12}: 1, {Hourly: 2}: 1} {
		expectSurplus(ctx, t, x, bothRules(rule), fmt.Sprintf("snapshots: %d, backups: %d", want, want))
	}
	// The volume has no files, so its backups have nothing to lose. TestBackupsComeBack has backups that expire early.
	for rule, want := range map[retention.Rule]int{{Daily: 1}: 2, {Daily: 3, Weekly: 1}: 0} {
		request := bothRules(rule).Preview()
		request.Volume = "data"
		rows, err := x.scheduler.protect(ctx, request)
		if err != nil {
			return err
		}
		isBackup := func(e statusapi.EarlyExpiry) bool { return e.Target != "" }
		if early := rows[0].Surplus.Early; len(early) != want || slices.ContainsFunc(early, isBackup) {
			t.Errorf("%v: want %d snapshots to expire early: %+v", rule, want, early)
		}
	}
	expectSurplus(ctx, t, x, backupapi.ProtectRequest{Snapshots: &retention.Rule{Daily: 1}}, "snapshots: 2")
	expectSurplus(ctx, t, x, backupapi.ProtectRequest{At: new(retention.TimeOfDay(8 * 60))}, "snapshots: 1, backups: 1")

	clock := x.Now
	defer func() { x.Now = clock }()
	x.Now = func() time.Time { return clock().AddDate(0, 0, 1) }
	expectSurplus(ctx, t, x, bothRules(retention.Rule{Daily: 2}), "snapshots: 1, backups: 1")
	_, err := x.saver.runByHand(ctx, backupapi.RunRequest{}) // it postpones the scheduled backup by a day
	expectSurplus(ctx, t, x, bothRules(retention.Rule{Daily: 2}), "snapshots: 1, backups: 1")
	return err
}

func checkSurplusOfBrokenTargets(ctx context.Context, t *testing.T, x *session) error {
	usb, found := x.repositories.findTarget(ctx, "usb")
	unplugged := os.Rename(usb.Location, usb.Location+".away")
	expectSurplus(ctx, t, x, bothRules(retention.Rule{Daily: 1}), "snapshots: 2, error")
	plugged := os.Rename(usb.Location+".away", usb.Location)

	unreadable := filepath.Join(usb.Location, "snapshots", strings.Repeat("0", 64))
	damaged := os.WriteFile(unreadable, make([]byte, 200), 0o600)
	expectSurplus(ctx, t, x, bothRules(retention.Rule{Daily: 1}), "snapshots: 2, backups: 2, error")
	state, loaded := load[targetState](ctx, x.store, targetKey("usb"))
	if state.Damaged || state.TestError != "" {
		t.Errorf("a dry run has recorded damage: %+v", state)
	}
	return errors.Join(found, unplugged, plugged, damaged, loaded, os.Remove(unreadable))
}

func checkSurplusAfterADeletion(ctx context.Context, t *testing.T, x *session) error {
	v, err := load[volumeState](ctx, x.store, volumeKey("cephfs", "data"))
	if err != nil {
		return err
	}
	err = x.csi.DeleteSnapshot(ctx, csiclient.Snapshot{ID: v.Taken[len(v.Taken)-1].ID, Driver: v.driver()})
	expectSurplus(ctx, t, x, backupapi.ProtectRequest{Snapshots: &retention.Rule{Daily: 2}}, "snapshots: 0")
	return err
}

func TestDeletedSnapshotDoesNotBringTheNextRunForward(t *testing.T) {
	sunday := time.Date(2027, 1, 10, 12, 0, 0, 0, time.UTC)
	v := volumeState{Snapshots: retention.Rule{Daily: 2, Weekly: 2}, Taken: []scheduledSnapshot{
		{ID: "last week", Time: sunday.AddDate(0, 0, -7)}, {ID: "Saturday", Time: sunday.AddDate(0, 0, -1)}, {ID: "deleted", Time: sunday},
	}}
	if got := v.surplusAmong(v.Taken[:2], sunday); got != 1 {
		t.Errorf("Monday's run would delete %d snapshots, want that of last week", got)
	}
}

func TestShorterRuleListsAllThatItDrops(t *testing.T) {
	var year []scheduledSnapshot
	for month := 11; month >= 0; month-- {
		year = append(year, scheduledSnapshot{Name: fmt.Sprint(month), Time: noon.AddDate(0, -month, -1)})
	}
	monthly := retention.Rule{Monthly: 12}
	for _, c := range []struct {
		old, next retention.Rule
		want      string
	}{
		{monthly, retention.Rule{Daily: 12}, "deletes 12 snapshots that the present one would keep, 1 at once or with its next run, and"},
		{monthly, retention.Rule{Monthly: 11}, "deletes 12 snapshots"},
		{retention.Rule{}, retention.Rule{Daily: 1}, "deletes 12 snapshots that the present one would keep, at once"},
		{monthly, monthly, ""}, {monthly, retention.Rule{}, ""}, {monthly, retention.Rule{Hourly: 24, Monthly: 12}, ""},
		{monthly, retention.Rule{Weekly: 80}, ""},
	} {
		change := ruleChange{old: volumeState{Snapshots: c.old}, next: volumeState{Snapshots: c.next}}
		lines := backupapi.EarlyWarnings(statusapi.Surplus{Early: change.earlySnapshots(year, noon)}, noon)
		if got := strings.Join(lines, "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("from %v to %v: %q", c.old, c.next, got)
		}
	}
}
