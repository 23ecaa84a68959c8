package restic

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// Lock is a lock in the repository.
type Lock struct {
	Time     time.Time `json:"time"`
	Hostname string    `json:"hostname"`
	PID      int       `json:"pid"`
}

// Locks lists the repository's locks.
func (r Repository) Locks(ctx context.Context) (locks []Lock, err error) {
	ids, err := r.list(ctx, "locks")
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		lock, err := query[Lock](ctx, r, "cat", "lock", id)
		if err != nil && ctx.Err() != nil {
			return nil, err
		}
		locks = append(locks, lock) // a lock that was just refreshed cannot be read, and stays in the list without a host
	}
	return locks, nil
}

// staleAfter is a little more than the age from which restic removes a lock without looking for its process.
const staleAfter = 31 * time.Minute

// Unlock removes the locks of dead processes.
//
// restic tests the process of a recent lock of this host by sending it SIGHUP, which ends most programs. So `restic unlock` runs only if
// no other program has taken such a PID.
func (r Repository) Unlock(ctx context.Context) error {
	host, err := HostInLocks(r.Host)
	if err != nil {
		return err
	}
	isReused := func(l Lock) bool {
		name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", l.PID))
		return l.Hostname == host && time.Since(l.Time) < staleAfter && (l.PID < 1 || err == nil && string(name) != "restic\n")
	}
	isLive := func(l Lock) bool {
		_, gone := os.Stat(fmt.Sprintf("/proc/%d", l.PID))
		isDead := time.Since(l.Time) > staleAfter || isReused(l) || l.Hostname == host && gone != nil || r.Abandoned != nil && r.Abandoned(l)
		return l.Hostname == "" || !isDead
	}
	locks, err := r.Locks(ctx)
	if err == nil && len(locks) > 0 && !slices.ContainsFunc(locks, isReused) {
		if _, err = r.runOnce(ctx, command.Cmd{Args: []string{"unlock"}}); err == nil {
			locks, err = r.Locks(ctx)
		}
	}
	if err != nil || len(locks) == 0 || slices.ContainsFunc(locks, isLive) {
		return err
	}
	_, err = r.runOnce(ctx, command.Cmd{Args: []string{"unlock", "--remove-all"}})
	return err
}
