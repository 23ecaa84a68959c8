package installation

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/settingscopy"
)

// KeyFile is a key export, with the methods that concern the data directory.
type KeyFile keyexport.File

// KMSPath is the file with the passphrases of encrypted volumes.
func KMSPath(dir string) string { return filepath.Join(dir, "csi", "kms.json") }

// ExportedPath returns the path of the file that lists the fingerprints of the secrets in the last export.
func ExportedPath(dir string) string { return filepath.Join(config.Paths{Dir: dir}.Keys(), "exported") }

// ParseKeyFile parses the content of such a file.
func ParseKeyFile(r io.Reader) (KeyFile, error) {
	k, err := keyexport.Parse(r)
	return KeyFile(k), err
}

// ReadKeyFile reads a file of `holdfast keys export`.
func ReadKeyFile(path string) (KeyFile, error) {
	file, err := os.Open(path)
	if err != nil {
		return KeyFile{}, err
	}
	defer file.Close()
	k, err := ParseKeyFile(file)
	if err != nil {
		return k, fmt.Errorf("%s: %w", path, err)
	}
	return k, nil
}

// StoredKeys returns the secrets that are stored in a data directory's files. It omits the OSDs' keys, which the monitors store.
func StoredKeys(dir, fsid string) (KeyFile, error) {
	k := KeyFile(keyexport.New(fsid))
	pair, err := passphrase.Read(dir)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return k, err
	}
	k.Passphrase, k.OldPassphrase = []byte(pair.Current.Reveal()), []byte(pair.Old.Reveal())
	if k.KMS, err = os.ReadFile(KMSPath(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return k, fmt.Errorf("read the KMS configuration: %w", err)
	}
	key, err := os.ReadFile(settingscopy.KeyPath(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return k, fmt.Errorf("read the key of the settings: %w", err)
	}
	k.SettingsKey = string(key)
	return k, nil
}

// Fingerprint returns a hash that identifies a secret.
func Fingerprint(secret []byte) string { return fmt.Sprintf("%x", sha256.Sum256(secret)) }

// Fingerprints returns hashes of the keys, for the record of an export.
func (k KeyFile) Fingerprints() []byte {
	lines := []string{Fingerprint(k.Passphrase), Fingerprint(k.KMS)}
	for _, uuid := range slices.Sorted(maps.Keys(k.OSDs)) {
		lines = append(lines, Fingerprint([]byte(k.OSDs[uuid])))
	}
	for _, secret := range [][]byte{k.OldPassphrase, []byte(k.SettingsKey)} {
		if len(secret) > 0 {
			lines = append(lines, Fingerprint(secret))
		}
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

// RecordExport remembers which secrets the user has saved.
func (k KeyFile) RecordExport(dir string) error {
	return durable.WriteFile(ExportedPath(dir), k.Fingerprints(), 0o600)
}

// IsRecorded reports whether these keys have been exported.
func (k KeyFile) IsRecorded(dir string) bool {
	record, err := os.ReadFile(ExportedPath(dir))
	return err == nil && bytes.Equal(record, k.Fingerprints())
}

// SecretFile is a file that only root may read.
type SecretFile struct {
	Path string
	Data []byte
}

// WriteSecrets writes the files in order, and skips those without content.
func WriteSecrets(files []SecretFile) error {
	for _, file := range files {
		if len(file.Data) == 0 {
			continue
		}
		if err := durable.WriteIfChanged(file.Path, file.Data, 0o600); err != nil {
			return err
		}
	}
	return nil
}
