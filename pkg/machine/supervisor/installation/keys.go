package installation

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// WriteKeys creates a key for every entity that has no key file, and writes the monitors' first keyring.
func WriteKeys(cfg config.Config, daemons []config.Ref) error {
	paths := cfg.Paths
	if err := os.MkdirAll(paths.Keys(), 0o700); err != nil {
		return fmt.Errorf("create directory for keys: %w", err)
	}
	entities := config.Entities(daemons)
	for i, e := range entities {
		key, err := readKey(paths, e.Name)
		if errors.Is(err, fault.NotFound) {
			if key, err = config.NewKey(rand.Reader, time.Now(), e.KeyType(cfg.Ceph)); err != nil {
				return err
			}
			err = durable.WriteFile(paths.Keyring(e.Name), config.EncodeKeyring(config.Entity{Name: e.Name, Key: key}), 0o600)
		}
		if err != nil {
			return err
		}
		entities[i].Key = key
	}
	// The monitors share one key, but each looks for it under its own name.
	for _, m := range cfg.Monitors {
		if err := durable.WriteFile(paths.Keyring(m.Ref.Name()), config.EncodeKeyring(config.Entity{Name: config.Monitors, Key: entities[0].Key}),
			0o600); err != nil {
			return err
		}
	}
	return durable.WriteFile(paths.BootKeyring(), config.EncodeKeyring(entities...), 0o600)
}

// ReadKey reads a Ceph user's key from its file.
func (in *Installation) ReadKey(entity string) (storage.Secret, error) {
	return readKey(in.Paths, entity)
}

func readKey(paths config.Paths, entity string) (storage.Secret, error) {
	data, err := os.ReadFile(paths.Keyring(entity))
	if errors.Is(err, fs.ErrNotExist) {
		return storage.Secret{}, fault.New(fault.NotFound, "no key found for %s", entity)
	}
	if err != nil {
		return storage.Secret{}, fmt.Errorf("read key of %s: %w", entity, err)
	}
	return config.ParseKeyring(data, entity)
}
