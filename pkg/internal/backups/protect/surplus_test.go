package protect

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/retention"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// These checks are steps of TestTheClockJumps. The volume has the rule daily=2, and snapshots and backups of yesterday and today.

func expectSurplus(ctx context.Context, t *testing.T, x *session, request backupapi.ProtectRequest, want string) {
	t.Helper()
	request.Volume, request.DryRun = "data", true
	rows, err := x.protect(ctx, request)
	if err != nil || rows[0].Surplus == nil {
		t.Fatalf("%+v: %+v, %v", request, rows, err)
	}
	if got := describeSurplus(*rows[0].Surplus); got != want {
		t.Errorf("snapshots %v and backups %v would delete %q, want %q", request.Snapshots, request.Backups, got, want)
	}
}

func describeSurplus(s localapi.Surplus) string {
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
	// Only the hourly rule is due now. The others count the run of the next day or month.
	for rule, want := range map[retention.Rule]int{{}: 0, {Daily: 3}: 0, {Daily: 2}: 1, {Daily: 1}: 2, {Monthly: 12}: 1, {Hourly: 2}: 1} {
		expectSurplus(ctx, t, x, bothRules(rule), fmt.Sprintf("snapshots: %d, backups: %d", want, want))
	}
	expectSurplus(ctx, t, x, backupapi.ProtectRequest{Snapshots: &retention.Rule{Daily: 1}}, "snapshots: 2")
	expectSurplus(ctx, t, x, backupapi.ProtectRequest{At: new(retention.TimeOfDay(8 * 60))}, "snapshots: 1, backups: 1")

	setAppendOnly := func(is bool) error {
		return x.editTarget(ctx, "usb", func(s *targetState) { s.AppendOnly = is })
	}
	set := setAppendOnly(true)
	expectSurplus(ctx, t, x, bothRules(retention.Rule{Daily: 1}), "snapshots: 2, backups: 0")
	return errors.Join(set, setAppendOnly(false))
}

func checkSurplusOfBrokenTargets(ctx context.Context, t *testing.T, x *session) error {
	usb, found := x.findTarget(ctx, "usb")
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
	err = x.csi.DeleteSnapshot(ctx, csiclient.Snapshot{ID: v.Taken[len(v.Taken)-2].ID, Driver: v.driver()})
	expectSurplus(ctx, t, x, bothRules(retention.Rule{Daily: 2}), "snapshots: 0, backups: 1")
	return err
}
