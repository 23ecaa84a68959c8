package backups

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/backup/schedule"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk/usb"
)

// A removable target is a disk that is only connected now and then. Its work waits for it, and only a long absence is a problem.

const longAbsence = 14 * 24 * time.Hour

// isScheduledTo reports whether a volume's rule applies to a target. It also applies to each removable target that has a backup of the
// volume, so that disks can be exchanged.
func (v volumeState) isScheduledTo(t target) bool {
	return !v.Backups.IsZero() && (v.Target == t.Name || t.Removable && !v.History[t.Name].Last.IsZero())
}

// checkRulesKeep refuses to make a target removable if a volume's present rule would then drop backups that a longer rule has left there.
func (x repositories) checkRulesKeep(ctx context.Context, name string, found []backup.Backup) error {
	all, err := x.view(ctx)
	for _, v := range all.volumes {
		var former retention.Rule
		for _, b := range found {
			if b.Scheduled && volumeKey(b.Volume.Type, b.Volume.Name) == v.key() {
				former = b.Volume.Backups
			}
		}
		if v.Target != name && !former.IsZero() && !v.Backups.Covers(former) {
			return fault.New(fault.Precondition, "volume %s has backups here by the rule %s, and its shorter rule would apply to a removable "+
				"target too: add the target without --removable, run `%s`, which lists what it deletes, and then repeat this command",
				v.Name, former, x.Command("volume", "protect", v.Name, "--to", name))
		}
	}
	return err
}

func (t target) isLate(v schedule.Volume, now time.Time) bool {
	return v.IsLate(now) && (!t.Removable || retention.Elapsed(schedule.WaitingSince(v.Last, v.Since, now), now, longAbsence))
}

// isConnected reports whether a removable target's directory has its repository. Another disk may be mounted there; it is opened only once.
func (x repositories) isConnected(ctx context.Context, t target) bool {
	release, err := x.usb.Hold(ctx, t.Location)
	if err != nil {
		return !errors.Is(err, usb.ErrNotConnected) // the work reports any other error
	}
	defer release()
	config, err := os.ReadFile(filepath.Join(t.Location, "config"))
	key := t.Repository + t.Access.Password + string(config)
	if _, isOther := x.otherDisks.Load(key); err != nil || isOther {
		return false
	}
	repo, err := x.repository(t)
	if err != nil {
		return true // the work reports it
	}
	if id, err := repositoryID(ctx, repo); isOtherRepository(t, id, err) {
		x.otherDisks.Store(key, true)
		return false
	}
	return true
}

// USBDisks lists the disks that can be a target without being mounted by the user.
func (s *Service) USBDisks(ctx context.Context) ([]usb.Disk, error) { return s.usb.List(ctx) }

// unmountIdleDisks runs beside the schedules, which a hanging disk must not stop.
func (s *Service) unmountIdleDisks(ctx context.Context) {
	for {
		s.unmountDisks(usb.IdleTime)
		if !wait.For(ctx, usb.IdleTime/3) {
			return
		}
	}
}

func (s *Service) unmountDisks(idle time.Duration) {
	if err := s.usb.UnmountIdle(idle); err != nil {
		s.Log.Warn("cannot unmount a backup disk; will retry", logging.KeyError, err)
	}
}

func (t target) errNotConnected() error {
	if usb.UUIDOf(t.Location) != "" {
		return fault.As(fault.Unavailable, usb.ErrNotConnected)
	}
	return fault.New(fault.Unavailable, "its disk is not connected: mount it, so that the repository is in %s", t.Location)
}
