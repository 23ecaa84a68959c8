package supervisor

import (
	"context"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

// exportWatch caches the number of unexported keys. Counting lists all volumes, so the result is reused (see wait.RecountPause).
type exportWatch struct {
	mu    sync.Mutex
	count verdict.UnexportedKeys
	until time.Time
}

// noteExport makes the next status count again. An export with the keys of all volumes counts at once, because the cluster may never
// respond again, as for a revoked client.
func (w *exportWatch) noteExport(coversVolumes bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.until = time.Time{}
	if coversVolumes {
		w.count.Volumes = 0
	}
}

// unexportedKeys counts the keys that have not been exported. If the cluster does not respond, it returns the last count.
func (s *Supervisor) unexportedKeys(ctx context.Context, responds bool, extraAge time.Duration) verdict.UnexportedKeys {
	w := &s.exports
	w.mu.Lock()
	defer w.mu.Unlock()
	started := time.Now()
	if !responds || started.Before(w.until.Add(extraAge)) {
		return w.count
	}
	ctx, cancel := context.WithTimeout(ctx, installation.StatusPollTimeout)
	defer cancel()
	count, read, err := s.countUnexported(ctx)
	if err != nil {
		read = -1
		s.in.Tools.Log.Debug("could not check whether the keys have been exported", logging.KeyError, err)
	} else {
		w.count = count
	}
	w.until = time.Now().Add(max(installation.MaxObservationAge, wait.RecountPause(read, time.Since(started))))
	return w.count
}

// countUnexported counts the keys that have not been exported. It also returns the number of volumes.
func (s *Supervisor) countUnexported(ctx context.Context) (count verdict.UnexportedKeys, read int, err error) {
	keys, err := s.access.CurrentKeys(ctx)
	if err != nil {
		return count, 0, err
	}
	saved, err := s.access.ReadSaved(ctx)
	if err != nil {
		return count, 0, err
	}
	record, _ := os.ReadFile(installation.ExportedPath(s.in.Dir)) // it is missing unless this machine has exported the keys
	exported := func(secret []byte) bool {
		return strings.Contains(string(record)+saved[installation.ExportedKey], installation.Fingerprint(secret))
	}
	if targets, _ := s.protection.Targets(); keys.SettingsKey == "" || !exported([]byte(keys.SettingsKey)) { // a check reports the error
		count.Targets = len(targets)
	}
	_, unconfirmed, _ := s.secretsToSave(saved)
	count.Unconfirmed = strings.Join(unconfirmed, ", ")
	for _, key := range keys.OSDs {
		if !exported([]byte(key)) {
			count.OSDs++
		}
	}
	// After `volume rewrap`, some volumes open only with the second passphrase.
	hasPassphrases := exported(keys.Passphrase) && (len(keys.OldPassphrase) == 0 || exported(keys.OldPassphrase))
	if !s.in.State.CSI || hasPassphrases && exported(keys.KMS) {
		return count, 0, nil
	}
	counts, err := volumeapi.NewClient(volumeapi.Socket(s.in.Dir)).Counts(ctx)
	for id, n := range counts.Encrypted {
		for _, r := range s.locked.snapshot() { // an export would not have their keys
			if r.Encryption == id {
				n = max(0, n-1)
			}
		}
		if id == kms.Default && !hasPassphrases || id != kms.Default && !exported(keys.KMS) {
			count.Volumes += n
		}
	}
	for _, n := range counts.Volumes {
		read += n
	}
	return count, read, err
}
