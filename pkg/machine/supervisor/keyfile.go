package supervisor

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/settingscopy"
)

// keyFile is a key export, with the methods that concern the data directory.
type keyFile keyexport.File

func kmsPath(dir string) string { return filepath.Join(dir, "csi", "kms.json") }

// exportedPath returns the path of the file that lists the fingerprints of the secrets in the last export.
func exportedPath(dir string) string { return filepath.Join(config.Paths{Dir: dir}.Keys(), "exported") }

func parseKeyFile(r io.Reader) (keyFile, error) {
	k, err := keyexport.Parse(r)
	return keyFile(k), err
}

func readKeyFile(path string) (keyFile, error) {
	file, err := os.Open(path)
	if err != nil {
		return keyFile{}, err
	}
	defer file.Close()
	k, err := parseKeyFile(file)
	if err != nil {
		return k, fmt.Errorf("%s: %w", path, err)
	}
	return k, nil
}

// storedKeys returns the secrets that are stored in a data directory's files. It omits the OSDs' keys, which the monitors store.
func storedKeys(dir, fsid string) (keyFile, error) {
	k := keyFile(keyexport.New(fsid))
	pair, err := passphrase.Read(dir)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return k, err
	}
	k.Passphrase, k.OldPassphrase = []byte(pair.Current.Reveal()), []byte(pair.Old.Reveal())
	if k.KMS, err = os.ReadFile(kmsPath(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return k, fmt.Errorf("read the KMS configuration: %w", err)
	}
	key, err := os.ReadFile(settingscopy.KeyPath(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return k, fmt.Errorf("read the key of the settings: %w", err)
	}
	k.SettingsKey = string(key)
	return k, nil
}

func fingerprint(secret []byte) string { return fmt.Sprintf("%x", sha256.Sum256(secret)) }

func (k keyFile) fingerprints() []byte {
	lines := []string{fingerprint(k.Passphrase), fingerprint(k.KMS)}
	for _, uuid := range slices.Sorted(maps.Keys(k.OSDs)) {
		lines = append(lines, fingerprint([]byte(k.OSDs[uuid])))
	}
	for _, secret := range [][]byte{k.OldPassphrase, []byte(k.SettingsKey)} {
		if len(secret) > 0 {
			lines = append(lines, fingerprint(secret))
		}
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

// recordExport remembers which secrets the user has saved.
func (k keyFile) recordExport(dir string) error {
	return durable.WriteFile(exportedPath(dir), k.fingerprints(), 0o600)
}

func (k keyFile) isRecorded(dir string) bool {
	record, err := os.ReadFile(exportedPath(dir))
	return err == nil && bytes.Equal(record, k.fingerprints())
}

func (s *Supervisor) handleKeys(w http.ResponseWriter, r *http.Request) {
	if !s.life.isUp() && !s.isClient() { // a client's keys are in its files, and it may never reach its cluster again
		jsonrpc.Respond(w, nil, errNotUp())
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), monTimeout)
	defer cancel()
	if !s.isClient() {
		_ = s.settings.update(ctx) // a full cluster must export its other keys, and the loop reports the error
	}
	k, err := s.access.currentKeys(ctx)
	if err != nil {
		jsonrpc.Respond(w, nil, err)
		return
	}
	_, _ = w.Write(keyexport.File(k).Encode()) // fails only if the client disconnects
}

func (s *Supervisor) handleKeysExported(r *http.Request) error {
	k, err := parseKeyFile(r.Body)
	if err == nil {
		err = k.recordExport(s.dir)
	}
	if err == nil && !s.isClient() {
		err = s.access.setSaved(r.Context(), exportedKey, string(k.fingerprints()))
	}
	stored, unread := storedKeys(s.dir, s.state.FSID)
	s.exports.noteExport(err == nil && unread == nil && bytes.Equal(k.Passphrase, stored.Passphrase) && bytes.Equal(k.KMS, stored.KMS))
	return err
}

type secretFile struct {
	path string
	data []byte
}

// writeSecrets writes the files in order, and skips those without content.
func writeSecrets(files []secretFile) error {
	for _, file := range files {
		if len(file.data) == 0 {
			continue
		}
		if err := durable.WriteIfChanged(file.path, file.data, 0o600); err != nil {
			return err
		}
	}
	return nil
}
