// Package passphrase stores and changes the passphrase that wraps the keys of a single-machine cluster's encrypted volumes.
//
// Invariant: at every moment, each volume's key is wrapped by one of the two stored passphrases.
//
// It imports no CSI client: the caller passes the volumes.
package passphrase

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Path returns the path of the passphrase file for the cluster in dir. Every byte of the file is part of the passphrase.
func Path(dir string) string { return filepath.Join(dir, "keys", "encryption.passphrase") }

// OldPath returns the path of the file that holds the previous passphrase.
func OldPath(dir string) string { return Path(dir) + ".old" }

// Pair holds the current passphrase, which wraps keys, and the previous passphrase, which is only used to unwrap them. Old may be empty.
type Pair struct{ Current, Old storage.Secret }

// Read returns the stored passphrases; fault.NotFound if there are none yet.
func Read(dir string) (Pair, error) {
	current, err := os.ReadFile(Path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return Pair{}, fault.New(fault.NotFound, "the passphrase of encrypted volumes is missing: %s", Path(dir))
	}
	if err != nil {
		return Pair{}, fmt.Errorf("read the passphrase of encrypted volumes: %w", err)
	}
	old, err := os.ReadFile(OldPath(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Pair{}, fmt.Errorf("read the previous passphrase of encrypted volumes: %w", err)
	}
	return Pair{storage.NewSecret(string(current)), storage.NewSecret(string(old))}, nil
}
