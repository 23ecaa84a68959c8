package backups

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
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
		Gateway: func() Gateway { return noGateway{} },
	})
}

// noGateway is the gateway of a machine without S3.
type noGateway struct{ Gateway }

func (noGateway) IsOn() bool           { return false }
func (noGateway) Buckets() []s3.Bucket { return nil }

// TestClockJumps follows a schedule on a real cluster through missed days and a clock that is wrong by years.
func TestClockJumps(t *testing.T) {
	tier.Long(t)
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
		_, added := x.repositories.addTarget(ctx, backupapi.AddRequest{Name: "usb", Location: filepath.Join(t.TempDir(), "usb")})
		_, set := x.scheduler.protect(ctx, backupapi.ProtectRequest{Volume: "data", Snapshots: &retention.Rule{Daily: 2},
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
			list, err := x.repositories.list(ctx, backupapi.Query{})
			for _, b := range list {
				backups = append(backups, b.Time.Format(time.DateOnly))
			}
			all, failed := x.csi.Admin().Records(ctx)
			var others []string
			for _, r := range all.Records {
				if at, err := time.Parse("data-auto-20060102T150405Z", r.Name); err == nil {
					snapshots = append(snapshots, at.Format(time.DateOnly))
				} else if IsKeptName(r.Name) {
					others = append(others, "kept")
				} else {
					others = append(others, r.Name)
				}
			}
			slices.Sort(snapshots)
			slices.Sort(others)
			if strings.Join(backups, " ") != step.want || !slices.Equal(backups, snapshots) || strings.Join(others, " ") != "by-hand data kept" {
				t.Errorf("at %s: backups %v, snapshots %v, other records %v; want %s", step.at, backups, snapshots, others, step.want)
			}
			return errors.Join(err, failed)
		})
		if _, checks := s.Status(); len(checks) > 0 {
			t.Errorf("at %s: %+v", step.at, checks)
		}
	}
	do(func(ctx context.Context, x *session) error { return checkSurplusOfBrokenTargets(ctx, t, x) })
	do(func(ctx context.Context, x *session) error { return checkSurplus(ctx, t, x) })
	do(func(ctx context.Context, x *session) error { return checkSurplusAfterADeletion(ctx, t, x) })
	do(func(ctx context.Context, x *session) error { return checkTargetAddedAgain(ctx, t, x) })
}

// checkTargetAddedAgain checks that the web page can know of backups that no volume's history records any more.
func checkTargetAddedAgain(ctx context.Context, t *testing.T, x *session) error {
	before, found := x.repositories.findTarget(ctx, "usb")
	_, stopped := x.scheduler.protect(ctx, backupapi.ProtectRequest{Volume: "data", Backups: &retention.Rule{}})
	_, removed := x.repositories.removeTarget(ctx, "usb")
	_, added := x.repositories.addTarget(ctx, backupapi.AddRequest{Name: "usb", Location: before.Location, Access: before.Access})
	after, stored := x.repositories.findTarget(ctx, "usb")
	if before.HadBackups || !after.HadBackups {
		t.Errorf("HadBackups is %t for the new repository, and %t after it was added again", before.HadBackups, after.HadBackups)
	}
	return errors.Join(found, stopped, removed, added, stored)
}

// TestBackupsForRecoveryDoNotExpire has a rule that keeps one day. On the second day, the target is damaged, and a rollback is
// unfinished.
func TestBackupsForRecoveryDoNotExpire(t *testing.T) {
	tier.Long(t)
	now := noon
	s := takeOver(t, &now)
	day := func(want int, prepare func(context.Context, *session) error) {
		t.Helper()
		now = now.AddDate(0, 0, 1)
		err := s.withSession(t.Context(), func(ctx context.Context, x *session) error {
			if err := prepare(ctx, x); err != nil {
				return err
			}
			var jobs sync.WaitGroup
			s.pass(ctx, &jobs)
			jobs.Wait()
			backups, err := x.repositories.list(ctx, backupapi.Query{})
			all, failed := x.csi.Admin().Records(ctx)
			snapshots := slices.DeleteFunc(all.Records, func(r volumeapi.Record) bool { return !strings.HasPrefix(r.Name, "data-auto-") })
			if len(backups) != want || len(snapshots) != want {
				t.Errorf("on %v: %d backups and %d snapshots, want %d of each", now, len(backups), len(snapshots), want)
			}
			return errors.Join(err, failed)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	day(1, func(ctx context.Context, x *session) error {
		_, created := x.csi.Create(ctx, csiclient.Request{Name: "data", Driver: storage.RBD, Block: true, Bytes: 8 * storage.MiB})
		_, added := x.repositories.addTarget(ctx, backupapi.AddRequest{Name: "usb", Location: filepath.Join(t.TempDir(), "usb")})
		rule := &retention.Rule{Daily: 1}
		_, set := x.scheduler.protect(ctx, backupapi.ProtectRequest{Volume: "data", Snapshots: rule, Backups: rule})
		return errors.Join(created, added, set)
	})
	day(2, func(ctx context.Context, x *session) error {
		v, err := load[volumeState](ctx, x.store, volumeKey("rbd", "data"))
		if err != nil {
			return err
		}
		return errors.Join(setRollback(ctx, x, &record.Rollback{Snapshot: v.Taken[0].ID}),
			x.editTarget(ctx, "usb", func(s *targetState) { s.recordTest(restic.ErrDamaged, 100, now, now) }))
	})
	day(1, func(ctx context.Context, x *session) error {
		_, err := x.saver.testByHand(ctx, backupapi.TestRequest{})
		return errors.Join(err, setRollback(ctx, x, nil))
	})
}

// TestScheduledBackupOfAWipedVolumeRaisesACode also follows a rule with a time of day.
func TestScheduledBackupOfAWipedVolumeRaisesACode(t *testing.T) {
	tier.Long(t)
	now, dir := noon, filepath.Join(t.TempDir(), "data")
	s := takeOver(t, &now)
	err := s.withSession(t.Context(), func(ctx context.Context, x *session) error {
		expect := func(after time.Duration, backups int, want ...string) {
			t.Helper()
			var jobs sync.WaitGroup
			now = now.Add(after)
			s.pass(ctx, &jobs)
			jobs.Wait()
			list, err := x.repositories.list(ctx, backupapi.Query{})
			if got := codesOf(s.seen, now); err != nil || len(list) != backups || !slices.Equal(got, want) {
				t.Errorf("at %v: %d backups, and the codes %q: %v", now, len(list), got, err)
			}
		}
		v, created := x.csi.Create(ctx, csiclient.Request{Name: "data", Driver: storage.CephFS})
		mounted := x.csi.Mount(ctx, v, csiclient.MountOptions{Target: dir, Temporary: true})
		written := os.WriteFile(filepath.Join(dir, "a"), nil, 0o600)
		_, added := x.repositories.addTarget(ctx, backupapi.AddRequest{Name: "usb", Location: filepath.Join(t.TempDir(), "usb")})
		_, set := x.scheduler.protect(ctx, backupapi.ProtectRequest{
			Volume: "data", Backups: &retention.Rule{Daily: 9}, At: new(retention.TimeOfDay(11 * 60)),
		})
		expect(0, 1)
		wiped := os.Remove(filepath.Join(dir, "a"))
		expect(22*time.Hour, 1)
		expect(time.Hour, 2, string(codes.BackupEmpty))
		expect(24*time.Hour, 3, string(codes.BackupEmpty))
		_, confirmed := x.saver.runByHand(ctx, backupapi.RunRequest{})
		expect(24*time.Hour, 5)
		return errors.Join(created, mounted, written, added, set, wiped, confirmed, x.csi.Unmount(ctx, v, ""))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// setRollback changes the record of the volume "data" as the start or the end of a rollback does.
func setRollback(ctx context.Context, x *session, rollback *record.Rollback) error {
	records := record.NewStore(x.ceph.Objects(record.Pool, "rbd"), "test")
	work, held, err := records.Hold(ctx, volumeid.Hash(storage.RBD, record.KindVolume, "data"))
	if err != nil {
		return err
	}
	defer held.Release(ctx)
	held.Record.Rollback = rollback
	return held.Finish(work)
}

// The CLI checks this too, but another machine can attach the volume after that check.
func TestControllerRefusesToRollBackAnAttachedVolume(t *testing.T) {
	tier.Long(t)
	err := takeOver(t, new(noon)).withSession(t.Context(), func(ctx context.Context, x *session) error {
		v, created := x.csi.Create(ctx, csiclient.Request{Name: "data", Driver: storage.RBD, Block: true, Bytes: 8 * storage.MiB})
		snapshot, taken := x.csi.Snapshot(ctx, v, "before")
		held, request := x.csi.Hold(ctx, v), volumeapi.RollbackRequest{ID: v.ID, Snapshot: snapshot.ID}
		if _, err := x.csi.Admin().Rollback(ctx, request); !errors.Is(err, fault.Busy) {
			t.Errorf("the rollback of the attached volume: %v", err)
		}
		released := x.csi.Unmount(ctx, v, "")
		_, rolledBack := x.csi.Admin().Rollback(ctx, request)
		return errors.Join(created, taken, held, released, rolledBack)
	})
	if err != nil {
		t.Fatal(err)
	}
}
