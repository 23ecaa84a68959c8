// Package settingscopy lets a cluster's settings survive the loss of its monitors, and lists those that do not.
//
// The monitors' key-value store has passwords, so its copy on the OSDs is encrypted and authenticated. The key is in the monitors, in the
// data directory and in the key export. An export alone therefore opens no backup, and a CSI client, which can read and write the pool,
// can neither read nor forge a setting.
//
// Invariant: a copy is overwritten only by a cluster that has its key. The package must not import the supervisor.
package settingscopy

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

const (
	keyName   = "holdfast/settings-key"
	namespace = "settings"
	leaseTTL  = 10 * time.Second
)

// KeyPath returns the path of a machine's copy of the key.
func KeyPath(dir string) string { return filepath.Join(config.Paths{Dir: dir}.Keys(), "settings.key") }

// RescuedKeyPath returns the path at which a rescue leaves the key of an export, until the settings are restored.
func RescuedKeyPath(dir string) string { return KeyPath(dir) + ".rescued" }

// Copy is the copy of the settings on the OSDs. All members update it.
type Copy struct {
	Dir, FSID string
	Prefixes  []string // of the entries in the monitors' key-value store
	Connect   func(context.Context) (ceph.Cluster, error)
	Log       *slog.Logger
	// IsRotated reports whether this machine has switched to the keys of a rotation.
	IsRotated func(id string) bool

	mu sync.Mutex
}

// Update makes the copy current. After a rescue, it first restores the entries that the monitors lack.
func (s *Copy) Update(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	key, err := s.ensureKey(ctx, c)
	if err != nil {
		return err
	}
	if key, err = s.followRotation(ctx, c, key); err != nil {
		return err
	}
	return s.save(ctx, c, key)
}

func (s *Copy) switchKey(ctx context.Context, c ceph.Cluster, old, next key) error {
	if err := s.save(ctx, c, next); err != nil {
		return err
	}
	if err := s.storeKey(ctx, c, next); err != nil || old == "" {
		return err
	}
	return removeCopy(ctx, c, old)
}

func removeCopy(ctx context.Context, c ceph.Cluster, k key) error {
	if _, err := c.Objects(config.PoolRecords, namespace).Read(ctx, k.object()); errors.Is(err, fault.NotFound) {
		return nil
	}
	return withLease(ctx, c, k, func(objects ceph.Objects, lease ceph.Lease) error {
		return objects.RemoveLocked(ctx, k.object(), lease)
	})
}

func (s *Copy) storeKey(ctx context.Context, c ceph.Cluster, k key) error {
	if err := commands.ConfigKeySetSecret(ctx, c, keyName, storage.NewSecret(string(k))); err != nil {
		return fmt.Errorf("store the key of the settings: %w", err)
	}
	return durable.WriteIfChanged(KeyPath(s.Dir), []byte(k), 0o600)
}

// ensureKey returns the cluster's key. A rescued key that opens a copy becomes the cluster's, so that its export stays valid.
func (s *Copy) ensureKey(ctx context.Context, c ceph.Cluster) (key, error) {
	stored, err := commands.ConfigKeyGet(ctx, c, keyName)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return "", fmt.Errorf("read the key of the settings: %w", err)
	}
	current, candidates := key(stored), []string{RescuedKeyPath(s.Dir)}
	if current == "" {
		candidates = append(candidates, KeyPath(s.Dir))
	}
	for _, path := range candidates {
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) || err == nil && key(content) == current {
			continue
		} else if err != nil {
			return "", err
		}
		if isRestored, err := s.restore(ctx, c, key(content)); err != nil {
			return "", fmt.Errorf("restore the settings: %w", err)
		} else if isRestored {
			return key(content), s.switchKey(ctx, c, current, key(content))
		}
	}
	if current == "" {
		current = newKey()
		err = s.storeKey(ctx, c, current)
	} else {
		err = durable.WriteIfChanged(KeyPath(s.Dir), []byte(current), 0o600)
	}
	if _, absent := os.Stat(RescuedKeyPath(s.Dir)); err == nil && absent == nil {
		err = durable.Remove(RescuedKeyPath(s.Dir))
	}
	return current, err
}

// restore returns false if the key opens no copy.
func (s *Copy) restore(ctx context.Context, c ceph.Cluster, k key) (bool, error) {
	sealed, err := c.Objects(config.PoolRecords, namespace).Read(ctx, k.object())
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, err
	}
	var saved map[string]string
	if content, damaged := k.open(sealed, s.FSID); damaged != nil || json.Unmarshal(content, &saved) != nil {
		s.Log.Warn("the settings cannot be restored: the key is older than the last `holdfast keys rotate`, or their copy is damaged")
		return false, nil //nolint:nilerr // another attempt would not help
	}
	existing, err := s.entries(ctx, c)
	if err != nil {
		return false, err
	}
	for _, name := range slices.Sorted(maps.Keys(saved)) {
		if _, exists := existing[name]; exists {
			continue
		}
		if err := commands.ConfigKeySetSecret(ctx, c, name, storage.NewSecret(saved[name])); err != nil {
			return false, err
		}
		s.Log.Info("restored a setting", logging.KeyName, name)
	}
	return true, nil
}

func (s *Copy) entries(ctx context.Context, c ceph.Cluster) (map[string]string, error) {
	all, err := commands.ConfigKeyDump(ctx, c, "holdfast") // one command, because the monitors log each
	maps.DeleteFunc(all, func(name, _ string) bool {
		return !slices.ContainsFunc(s.Prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	})
	return all, err
}

func (s *Copy) encode(ctx context.Context, c ceph.Cluster) ([]byte, error) {
	entries, err := s.entries(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("read the settings: %w", err)
	}
	return json.Marshal(entries)
}

func (s *Copy) save(ctx context.Context, c ceph.Cluster, k key) error {
	content, err := s.encode(ctx, c)
	if err != nil {
		return err
	}
	sealed, _ := c.Objects(config.PoolRecords, namespace).Read(ctx, k.object()) // the write reports a lasting error
	if saved, err := k.open(sealed, s.FSID); err == nil && bytes.Equal(saved, content) {
		return nil
	}
	return withLease(ctx, c, k, func(objects ceph.Objects, lease ceph.Lease) error {
		content, err := s.encode(ctx, c) // another member may have saved newer settings
		if err != nil {
			return err
		}
		return objects.WriteUnlock(ctx, k.object(), k.seal(content, s.FSID), lease)
	})
}

// withLease runs a function that releases the lease on a key's copy. After an error, the lease expires.
func withLease(ctx context.Context, c ceph.Cluster, k key, change func(ceph.Objects, ceph.Lease) error) error {
	objects, lease := c.Objects(config.PoolRecords, namespace), ceph.Lease{Name: "edit", Cookie: rand.Text(), TTL: leaseTTL}
	err := ceph.Hold{Objects: objects, Object: k.object(), Lease: lease, Initial: []byte{0}, Waiting: func() {}}.Take(ctx)
	if err == nil {
		err = change(objects, lease)
	}
	if err != nil {
		return fmt.Errorf("write the copy of the settings: %w", err)
	}
	return nil
}
