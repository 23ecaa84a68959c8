package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// unverifiedPath returns the path of a file that exists from the moment the keys were restored or recreated until all encrypted volumes
// are known to open with them. Only then are the volumes tested, because a test is slow and locks the volume's record.
func unverifiedPath(dir string) string {
	return filepath.Join(config.Paths{Dir: dir}.Keys(), "unverified")
}

func markKeysUnverified(dir string) error { return durable.WriteFile(unverifiedPath(dir), nil, 0o600) }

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
		if !s.life.isUp() {
			continue
		}
		if _, err := os.Stat(unverifiedPath(s.dir)); err != nil || !s.state.CSI {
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
			s.tools.Log.Warn("could not check whether the keys open all encrypted volumes; will retry", logging.KeyError, err)
		}
	}
}

func (s *Supervisor) findLockedVolumes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lockedCheckTimeout)
	defer cancel()
	keys, err := storedKeys(s.dir, s.state.FSID)
	if err != nil {
		return err
	}
	client, err := csiclient.Open(s.dir)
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
	w, tested := &s.locked, string(keys.fingerprints())+fingerprint(keys.OldPassphrase)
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
	return os.Remove(unverifiedPath(s.dir))
}

// checkNoneLocked refuses to let the cluster span several machines while keys are missing, because it could then no longer import them.
func (s *Supervisor) checkNoneLocked() error {
	if s.state.CSI && s.areKeysUntested() && s.locked.lastError() == nil {
		return fault.New(fault.Busy, "the keys of encrypted volumes are still being tested: repeat the command in a minute")
	}
	checks := facts{dir: s.dir, locked: s.locked.snapshot(), lockedErr: s.locked.lastError()}.lockedChecks()
	if _, err := os.Stat(unverifiedPath(s.dir)); len(checks) == 0 || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fault.New(fault.Precondition, "%s, and a cluster of several machines cannot import keys. First %s", checks[0].Message,
		checks[0].Action)
}

var errKeysUntested = errors.New("the test is running")

// areKeysUntested reports whether the keys were restored or recreated, and their first test has not finished.
func (s *Supervisor) areKeysUntested() bool {
	_, err := os.Stat(unverifiedPath(s.dir))
	return err == nil && s.locked.list.Load() == nil
}

// lockedChecks reports the volumes that do not open. A user who keeps a volume's passphrase elsewhere on purpose can dismiss the warning.
func (f facts) lockedChecks() []health.Check {
	switch {
	case len(f.locked) > 0:
	case f.lockedErr == nil:
		return nil
	case errors.Is(f.lockedErr, errKeysUntested):
		return []health.Check{{
			Code: string(codes.KeysMissing), Severity: health.Info,
			Message: "it is not known yet whether the cluster's keys open all encrypted volumes",
			Action:  "wait for the test to finish; keep all earlier key exports",
		}}
	default:
		return []health.Check{{
			Code: string(codes.KeysMissing), Severity: health.Info,
			Message: fmt.Sprintf("it is unknown whether the cluster's keys open all encrypted volumes (%v)", f.lockedErr),
			Action: "fix that error and wait for the next automatic check; keep all earlier key exports; to skip the check, delete " +
				unverifiedPath(f.dir),
		}}
	}
	return []health.Check{{
		Code: string(codes.KeysMissing), Severity: health.Warn, Count: len(f.locked),
		Message: fmt.Sprintf("the cluster's keys do not open encrypted data (volumes and snapshots: %d, such as %q)",
			len(f.locked), f.locked[0].Name),
		Action: fmt.Sprintf("find the key export from before the keys were lost, run `%s`, then `%s`; to dismiss this warning, delete %s",
			f.command("down"), f.command("rescue", "--keys", "FILE", "--dry-run"), unverifiedPath(f.dir)),
	}}
}
