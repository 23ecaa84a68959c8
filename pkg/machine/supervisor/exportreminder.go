package supervisor

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// unexported counts the encrypted volumes, encrypted OSDs and backup targets whose keys are not in the last export.
type unexported struct {
	volumes, osds, targets int
	unconfirmed            string // see secretsToSave
	whyNotCopied           string // no export restores settings that are not on the OSDs
}

func (u unexported) hasEncryptedData() bool { return u.volumes+u.osds > 0 }

// exportWatch caches the number of unexported keys. Counting lists all volumes, so the result is reused (see wait.RecountPause).
type exportWatch struct {
	mu    sync.Mutex
	count unexported
	until time.Time
}

// noteExport makes the next status count again. An export with the keys of all volumes counts at once, because the cluster may never
// respond again, as for a revoked client.
func (w *exportWatch) noteExport(coversVolumes bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.until = time.Time{}
	if coversVolumes {
		w.count.volumes = 0
	}
}

// unexportedKeys counts the keys that have not been exported. If the cluster does not respond, it returns the last count.
func (s *Supervisor) unexportedKeys(ctx context.Context, responds bool, extraAge time.Duration) unexported {
	w := &s.exports
	w.mu.Lock()
	defer w.mu.Unlock()
	started := time.Now()
	if !responds || started.Before(w.until.Add(extraAge)) {
		return w.count
	}
	ctx, cancel := context.WithTimeout(ctx, statusPollTimeout)
	defer cancel()
	count, read, err := s.countUnexported(ctx)
	if err != nil {
		read = -1
		s.tools.Log.Debug("could not check whether the keys have been exported", logging.KeyError, err)
	} else {
		w.count = count
	}
	w.until = time.Now().Add(max(maxObservationAge, wait.RecountPause(read, time.Since(started))))
	return w.count
}

// countUnexported counts the keys that have not been exported. It also returns the number of volumes.
func (s *Supervisor) countUnexported(ctx context.Context) (count unexported, read int, err error) {
	keys, err := s.access.currentKeys(ctx)
	if err != nil {
		return count, 0, err
	}
	saved, err := s.access.readSaved(ctx)
	if err != nil {
		return count, 0, err
	}
	record, _ := os.ReadFile(exportedPath(s.dir)) // it is missing unless this machine has exported the keys
	exported := func(secret []byte) bool {
		return strings.Contains(string(record)+saved[exportedKey], fingerprint(secret))
	}
	if targets, _ := s.protection.Targets(); keys.SettingsKey == "" || !exported([]byte(keys.SettingsKey)) { // a check reports the error
		count.targets = len(targets)
	}
	_, unconfirmed, _ := s.secretsToSave(saved)
	count.unconfirmed = strings.Join(unconfirmed, ", ")
	for _, key := range keys.OSDs {
		if !exported([]byte(key)) {
			count.osds++
		}
	}
	// After `volume rewrap`, some volumes open only with the second passphrase.
	hasPassphrases := exported(keys.Passphrase) && (len(keys.OldPassphrase) == 0 || exported(keys.OldPassphrase))
	if !s.state.CSI || hasPassphrases && exported(keys.KMS) {
		return count, 0, nil
	}
	counts, err := volumeapi.NewClient(volumeapi.Socket(s.dir)).Counts(ctx)
	for id, n := range counts.Encrypted {
		for _, r := range s.locked.snapshot() { // an export would not have their keys
			if r.Encryption == id {
				n = max(0, n-1)
			}
		}
		if id == kms.Default && !hasPassphrases || id != kms.Default && !exported(keys.KMS) {
			count.volumes += n
		}
	}
	for _, n := range counts.Volumes {
		read += n
	}
	return count, read, err
}

// exportChecks warns of encrypted data without an export. Backup targets only get a reminder, because the user has seen their passwords.
func (f facts) exportChecks() []health.Check {
	var losses []string
	severity := health.Info
	if u := f.unexported; u.hasEncryptedData() {
		severity = health.Warn
		losses = append(losses, fmt.Sprintf("encrypted data (volumes and snapshots: %d, OSDs: %d)", u.volumes, u.osds))
	}
	if f.unexported.targets > 0 {
		losses = append(losses, "the backup targets with their passwords")
	}
	if why := f.unexported.whyNotCopied; why != "" && len(losses) == 0 {
		return append([]health.Check{{
			Code: string(codes.KeysNotExported), Severity: health.Info,
			Message: "the settings cannot be copied to the OSDs, so a rescue would lose their latest changes: " + why,
			Action:  "resolve the other problems; the copy is retried",
		}}, f.savedChecks()...)
	}
	if len(losses) == 0 {
		return f.savedChecks()
	}
	return append([]health.Check{{
		Code: string(codes.KeysNotExported), Severity: severity,
		Message: "the keys have not been exported, so the loss of the data directory would take " + strings.Join(losses, " and "),
		Action:  fmt.Sprintf("run `%s`, and store the file on another machine", f.command("keys", "export", "FILE")),
	}}, f.savedChecks()...)
}
