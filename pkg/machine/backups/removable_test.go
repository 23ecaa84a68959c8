package backups

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Two disks take turns at one mount point.
func TestRemovableTargetsAreBackedUpWhenTheyAppear(t *testing.T) {
	tier.Long(t)
	now, dir := noon, t.TempDir()
	s, point := takeOver(t, &now), filepath.Join(dir, "usb")
	err := s.withSession(t.Context(), func(ctx context.Context, x *session) error {
		_, err := x.csi.Create(ctx, csiclient.Request{Name: "data", Driver: storage.CephFS})
		for _, name := range []string{"a", "b"} {
			_, added := x.repositories.addTarget(ctx, backupapi.AddRequest{Name: name, Location: point, Removable: true})
			_, saved := x.saver.runByHand(ctx, backupapi.RunRequest{Volume: "data", Target: name})
			err = errors.Join(err, added, saved, os.Rename(point, filepath.Join(dir, name)))
		}
		_, set := x.scheduler.protect(ctx, backupapi.ProtectRequest{Volume: "data", Backups: &retention.Rule{Daily: 1}, Target: "a"})
		after := func(days int, connected string, want ...string) {
			t.Helper()
			now = now.AddDate(0, 0, days)
			if connected != "" {
				err = errors.Join(err, os.Rename(filepath.Join(dir, connected), point))
				defer func() { err = errors.Join(err, os.Rename(point, filepath.Join(dir, connected))) }()
			}
			var jobs sync.WaitGroup
			s.pass(ctx, &jobs)
			jobs.Wait()
			if got := codesOf(s.seen, now); !slices.Equal(got, want) {
				t.Errorf("on %v with disk %q: %q", now, connected, got)
			}
			if connected != "" { // the first backup stays, because it was started by hand
				if list, err := x.repositories.list(ctx, backupapi.Query{Target: connected}); err != nil || len(list) != 2 || !list[1].Time.Equal(now) {
					t.Errorf("on %v, disk %s has %+v: %v", now, connected, list, err)
				}
			}
		}
		if _, absent := x.saver.runByHand(ctx, backupapi.RunRequest{Volume: "data"}); !errors.Is(absent, fault.Unavailable) {
			t.Errorf("a backup without the disk: %v", absent)
		}
		after(3, "")
		after(1, "a")
		after(7, "b")
		after(6, "a")
		after(10, "", string(codes.BackupLate))
		after(1, "b")
		old := backup.Backup{Scheduled: true, Volume: backup.Volume{Name: "data", Type: "cephfs", Backups: retention.Rule{Monthly: 12}}}
		if refused := x.repositories.checkRulesKeep(ctx, "c", []backup.Backup{old}); !errors.Is(refused, fault.Precondition) {
			t.Errorf("a disk with a year of backups: %v", refused)
		}
		return errors.Join(err, set, x.repositories.checkRulesKeep(ctx, "c", nil))
	})
	if err != nil {
		t.Fatal(err)
	}
}
