package protect

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/internal/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/retention"
	"github.com/holdfast-storage/holdfast/pkg/storage"
	"github.com/holdfast-storage/holdfast/tests/long"
	"github.com/holdfast-storage/holdfast/tests/realceph"
	"github.com/holdfast-storage/holdfast/tests/scratch"
)

// takeOver starts a cluster, and replaces its supervisor with a service whose clock the test sets.
func takeOver(t *testing.T, now *time.Time) *Service {
	t.Helper()
	c := realceph.Own(t, scratch.Dir(t, "protect"), "--osds", "1", "--osd-size", "2GiB")
	if out, err := exec.Command("pkill", "-KILL", "-f", "holdfastd standalone .*"+c.Dir).CombinedOutput(); err != nil {
		t.Fatalf("stop the supervisor: %v\n%s", err, out)
	}
	dialer := native.NewDialer()
	t.Cleanup(func() { dialer.Close() })
	admin := ceph.Credentials{User: "admin", Key: storage.NewSecret(strings.TrimSpace(c.Tool(t, "ceph", "auth", "get-key", "client.admin")))}
	return New(Config{
		DataDir: c.Dir, FSID: string(c.Entry.ID), Machine: "test", Runner: command.Child{}, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Connect: func(ctx context.Context) (ceph.Cluster, error) { return dialer.Dial(ctx, c.Entry.Endpoint(), admin) },
		Now:     func() time.Time { return *now }, Command: func(words ...string) string { return strings.Join(words, " ") },
	})
}

// TestTheClockJumps follows a schedule on a real cluster through missed days and a clock that is wrong by years.
func TestTheClockJumps(t *testing.T) {
	long.Only(t)
	now := noon
	s, ctx := takeOver(t, &now), t.Context()
	do := func(work func(context.Context, *session) error) {
		t.Helper()
		if err := s.withSession(ctx, work); err != nil {
			t.Fatal(err)
		}
	}
	do(func(ctx context.Context, x *session) error {
		v, created := x.csi.Create(ctx, csiclient.Request{Name: "data", Driver: storage.CephFS})
		_, taken := x.csi.Snapshot(ctx, v, "by-hand")
		_, added := x.addTarget(ctx, backupapi.AddRequest{Name: "usb", Location: filepath.Join(t.TempDir(), "usb")})
		_, set := x.protect(ctx, backupapi.ProtectRequest{Volume: "data", Snapshots: &retention.Rule{Daily: 2},
			Backups: &retention.Rule{Daily: 2}})
		return errors.Join(created, taken, added, set)
	})
	for _, step := range []struct{ at, want string }{
		{"2027-01-05 12:00", "2027-01-05"},
		{"2027-01-05 23:00", "2027-01-05"},
		{"2027-01-06 00:01", "2027-01-05 2027-01-06"},
		{"2027-01-20 09:00", "2027-01-06 2027-01-20"}, // the missed days are made up for once
		{"2037-01-01 00:00", "2027-01-20 2037-01-01"},
		{"2027-01-21 09:00", "2027-01-20 2027-01-21 2037-01-01"},
		{"2020-01-01 00:00", "2020-01-01 2027-01-20 2027-01-21 2037-01-01"},
		{"2027-01-22 09:00", "2027-01-21 2027-01-22 2037-01-01"},
	} {
		now, _ = time.Parse("2006-01-02 15:04", step.at)
		for range 2 {
			var jobs sync.WaitGroup
			s.pass(ctx, &jobs)
			jobs.Wait()
		}
		do(func(ctx context.Context, x *session) error {
			var backups, snapshots []string
			list, err := x.list(ctx, backupapi.Query{})
			for _, b := range list {
				backups = append(backups, b.Time.Format(time.DateOnly))
			}
			all, failed := x.csi.Admin().Records(ctx)
			for _, r := range all.Records {
				if at, err := time.Parse("data-auto-20060102T150405Z", r.Name); err == nil {
					snapshots = append(snapshots, at.Format(time.DateOnly))
				}
			}
			slices.Sort(snapshots)
			if strings.Join(backups, " ") != step.want || !slices.Equal(backups, snapshots) || len(all.Records) != len(snapshots)+2 {
				t.Errorf("at %s: backups %v, snapshots %v, %d records; want %s", step.at, backups, snapshots, len(all.Records), step.want)
			}
			return errors.Join(err, failed)
		})
		if _, checks := s.Status(); len(checks) > 0 {
			t.Errorf("at %s: %+v", step.at, checks)
		}
	}
}
