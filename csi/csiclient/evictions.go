package csiclient

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
)

// The report of a CephFS client's eviction outlasts the repair of the mount, which is automatic. It is cleared when a user repeats the
// mount, or unmounts the volume.

func (c *Client) evictionFile(id string) string { return filepath.Join(c.recordDir(id), "evicted") }

// recordedEviction returns the report of the last eviction that no user has acknowledged, or "".
func (c *Client) recordedEviction(id string) string {
	text, _ := os.ReadFile(c.evictionFile(id)) // the file is written by rename, so it is complete or absent
	return string(text)
}

// recordEviction must precede the repair of the mount. The caller holds the volume's lock.
func (c *Client) recordEviction(check MountCheck) error {
	if check.Eviction == "" || check.Eviction == c.recordedEviction(check.Volume.ID) {
		return nil
	}
	if err := durable.WriteFile(c.evictionFile(check.Volume.ID), []byte(check.Eviction), 0o600); err != nil {
		return fmt.Errorf("record the eviction from volume %s: %w", check.Volume.Name, err)
	}
	return nil
}

// acknowledgeEviction removes the report, unless it is newer than the one that the user can have seen.
func (c *Client) acknowledgeEviction(id, seen string) error {
	if seen == "" || seen != c.recordedEviction(id) {
		return nil
	}
	if err := os.Remove(c.evictionFile(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the report of an eviction: %w", err)
	}
	return nil
}
