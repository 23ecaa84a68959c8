package passphrase

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unicode/utf8"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// MaxLength bounds a new passphrase, in bytes.
const MaxLength = 4096

// Validate rejects a passphrase that could be altered on its way to the CSI services. Passphrases are transmitted as text, in YAML, JSON
// and gRPC.
func Validate(secret storage.Secret) error {
	text := secret.Reveal()
	switch {
	case text == "":
		return fault.New(fault.Invalid, "the new passphrase is empty")
	case len(text) > MaxLength:
		return fault.New(fault.Invalid, "the new passphrase is longer than %d bytes", MaxLength)
	case !utf8.ValidString(text):
		return fault.New(fault.Invalid, "the new passphrase is not UTF-8 text: encode random bytes with base64")
	}
	var back map[string]map[string]string
	data, err := yaml.Marshal(map[string]map[string]string{"section": {"key": text}})
	if err != nil || yaml.Unmarshal(data, &back) != nil || back["section"]["key"] != text {
		return fault.New(fault.Invalid,
			"the new passphrase contains characters that cannot be stored in the cluster's files: use only printable characters")
	}
	return nil
}

// Volumes gives access to the volumes and snapshots whose keys are wrapped with the passphrase. All methods are safe to repeat.
type Volumes interface {
	// List returns the IDs of all these volumes and snapshots, or an error.
	List(ctx context.Context) ([]string, error)
	// Check returns fault.Denied if the passphrases do not unlock the volume. It changes nothing.
	Check(ctx context.Context, id string, with Pair) error
	// Rewrap wraps the volume's key with the current passphrase.
	Rewrap(ctx context.Context, id string, with Pair) error
	// Publish gives the stored passphrases to all clients.
	Publish(ctx context.Context) error
}

// Change replaces the passphrase of the cluster in dir. It verifies that only the new passphrase opens the volumes, and returns the IDs of
// the verified volumes. It keeps no journal. After an interruption, another call continues from the stored state, even if that call sets a
// different passphrase.
func Change(ctx context.Context, dir string, next storage.Secret, volumes Volumes) ([]string, error) {
	if err := Validate(next); err != nil {
		return nil, err
	}
	lock, err := lockFiles(dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	return change(ctx, dir, next, volumes, func(path string, value storage.Secret) error {
		return durable.WriteFile(path, []byte(value.Reveal()), 0o600)
	})
}

func lockFiles(dir string) (*filelock.File, error) {
	lock, err := filelock.Open(filepath.Dir(Path(dir)), os.O_RDONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("lock the passphrase: %w", err)
	}
	if err := lock.TryLock(filelock.Exclusive); err != nil {
		_ = lock.Close()
		return nil, fault.New(fault.Busy, "another command is changing the passphrase: wait for it to finish (%w)", err)
	}
	return lock, nil
}

// Admit stores a passphrase in place of the previous one, so that the keys which the caller then wraps with it still open. The current
// passphrase stays.
func Admit(ctx context.Context, dir string, next storage.Secret, volumes Volumes) error {
	if err := Validate(next); err != nil {
		return err
	}
	lock, err := lockFiles(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	stored, err := Read(dir)
	if err != nil || next.Reveal() == stored.Current.Reveal() {
		return err
	}
	if old := stored.Old.Reveal(); old != "" && old != next.Reveal() { // no key may depend on the passphrase that is overwritten
		if _, err := converge(ctx, volumes, stored); err != nil {
			return err
		}
	}
	if err := durable.WriteFile(OldPath(dir), []byte(next.Reveal()), 0o600); err != nil {
		return err
	}
	return volumes.Publish(ctx)
}

func change(
	ctx context.Context, dir string, next storage.Secret, volumes Volumes, write func(string, storage.Secret) error,
) ([]string, error) {
	stored, err := Read(dir)
	if err != nil {
		return nil, err
	}
	if stored.Current.Reveal() != next.Reveal() {
		// The old passphrase is about to be overwritten, so no key may depend on it.
		if _, err := converge(ctx, volumes, stored); err != nil {
			return nil, fmt.Errorf("the passphrase was not changed: %w", err)
		}
		stored = Pair{Current: next, Old: stored.Current}
		if err := write(OldPath(dir), stored.Old); err != nil {
			return nil, err
		}
		if err := write(Path(dir), stored.Current); err != nil {
			return nil, err
		}
	}
	ids, err := converge(ctx, volumes, stored)
	if err != nil {
		return nil, fmt.Errorf("the change is not complete, so keep both passphrases and repeat the command: %w", err)
	}
	return ids, nil
}

// converge publishes the passphrases, and rewraps keys until every volume opens with only the current passphrase. That includes volumes
// that are created in the meantime.
func converge(ctx context.Context, volumes Volumes, stored Pair) ([]string, error) {
	if err := volumes.Publish(ctx); err != nil {
		return nil, err
	}
	alone, proven := Pair{Current: stored.Current}, map[string]bool{}
	for {
		ids, err := volumes.List(ctx)
		if err != nil {
			return nil, err
		}
		before := len(proven)
		for _, id := range ids {
			if proven[id] {
				continue
			}
			err := volumes.Check(ctx, id, alone)
			if errors.Is(err, fault.Denied) {
				if err = volumes.Rewrap(ctx, id, stored); err == nil {
					err = volumes.Check(ctx, id, alone)
				}
			}
			if err != nil {
				return nil, err
			}
			proven[id] = true
		}
		if len(proven) == before {
			return ids, nil
		}
	}
}
