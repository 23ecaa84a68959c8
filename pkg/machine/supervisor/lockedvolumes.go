package supervisor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

// lockedWatch holds the encrypted volumes and snapshots that the stored keys do not open.
type lockedWatch struct {
	list atomic.Pointer[[]volumeapi.Record] // nil before the first test
	err  atomic.Pointer[error]              // why the last test is incomplete
	keys string                             // the fingerprints of the keys that were tested
}

func (w *lockedWatch) lastError() error {
	if err := w.err.Load(); err != nil {
		return *err
	}
	return nil
}

func (w *lockedWatch) snapshot() []volumeapi.Record {
	if list := w.list.Load(); list != nil {
		return *list
	}
	return nil
}

const (
	lockedCheckInterval = 15 * time.Second
	lockedCheckTimeout  = 10 * time.Minute
)

// watchLockedVolumes tests the keys after a rescue, until no volume is locked or ctx is done.
func (s *Supervisor) watchLockedVolumes(ctx context.Context) {
	for pause := time.Second; wait.For(ctx, pause); {
		if !s.life.IsUp() {
			continue
		}
		if _, err := os.Stat(installation.UnverifiedPath(s.in.Dir)); err != nil || !s.in.State.CSI {
			s.locked.list.Store(nil)
			s.locked.err.Store(nil)
			return
		}
		err := s.findLockedVolumes(ctx)
		s.locked.err.Store(&err)
		if err == nil {
			pause = lockedCheckInterval
		} else if ctx.Err() == nil {
			pause = min(max(2*pause, lockedCheckInterval), lockedCheckTimeout)
			s.in.Tools.Log.Warn("could not check whether the keys open all encrypted volumes; will retry", logging.KeyError, err)
		}
	}
}

func (s *Supervisor) findLockedVolumes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lockedCheckTimeout)
	defer cancel()
	keys, err := installation.StoredKeys(s.in.Dir, s.in.State.FSID)
	if err != nil {
		return err
	}
	client, err := csiclient.Open(s.in.Dir)
	if err != nil {
		return err
	}
	defer client.Close()
	checker := keyexport.Checker{Volumes: client.Admin()}
	if checker.Secrets, err = client.Secrets(""); err != nil {
		return err
	}
	list, err := checker.Encrypted(ctx)
	if err != nil {
		return err
	}
	w, tested := &s.locked, string(keys.Fingerprints())+installation.Fingerprint(keys.OldPassphrase)
	if w.keys != "" { // a new volume has the stored keys, unless the user has given it others
		list = slices.DeleteFunc(list, func(r volumeapi.Record) bool {
			return !slices.ContainsFunc(w.snapshot(), func(was volumeapi.Record) bool { return was.ID == r.ID })
		})
	}
	if w.keys != tested {
		list, err = checker.Locked(ctx, list, keyexport.File(keys))
	}
	w.list.Store(&list)
	s.exports.noteExport(false) // the reminder leaves out the locked volumes
	if err != nil {
		w.keys = "" // the next attempt tests all volumes
		return err
	}
	w.keys = tested
	if len(list) > 0 {
		return nil
	}
	return os.Remove(installation.UnverifiedPath(s.in.Dir))
}

// checkNoneLocked refuses to let the cluster span several machines while keys are missing, because it could then no longer import them.
func (s *Supervisor) checkNoneLocked() error {
	if s.in.State.CSI && s.areKeysUntested() && s.locked.lastError() == nil {
		return fault.New(fault.Busy, "the keys of encrypted volumes are still being tested: repeat the command in a minute")
	}
	checks := verdict.Facts{Dir: s.in.Dir, Locked: s.locked.snapshot(), LockedErr: s.locked.lastError()}.LockedChecks()
	if _, err := os.Stat(installation.UnverifiedPath(s.in.Dir)); len(checks) == 0 || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fault.New(fault.Precondition, "%s, and a cluster of several machines cannot import keys. First %s", checks[0].Message,
		checks[0].Action)
}

// areKeysUntested reports whether the keys were restored or recreated, and their first test has not finished.
func (s *Supervisor) areKeysUntested() bool {
	_, err := os.Stat(installation.UnverifiedPath(s.in.Dir))
	return err == nil && s.locked.list.Load() == nil
}
