package protect

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/backups/retention"
)

// A removable target is a disk that is only connected now and then. Its work waits for it, and only a long absence is a problem.

const longAbsence = 14 * 24 * time.Hour

// isScheduledTo reports whether a volume's rule applies to a target. It also applies to each removable target that has a backup of the
// volume, so that disks can be exchanged.
func (v volumeState) isScheduledTo(t target) bool {
	return !v.Backups.IsZero() && (v.Target == t.Name || t.Removable && !v.History[t.Name].Last.IsZero())
}

func (t target) isLate(rule retention.Rule, last, now time.Time) bool {
	return rule.Late(last, now) && (!t.Removable || elapsed(last, now, longAbsence))
}

// isConnected reports whether a removable target's directory has its repository. Another disk may be mounted there; it is opened only once.
func (x *session) isConnected(ctx context.Context, t target) bool {
	config, err := os.ReadFile(filepath.Join(t.Location, "config"))
	key := t.Repository + string(config)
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
