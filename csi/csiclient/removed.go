package csiclient

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// A remembered mount outlives its volume. Programs on this machine still expect the volume at the mount point, so the guard stays until a
// user unmounts it here.

var (
	// ErrDeleted is part of the error of Restore if the volume was deleted while this machine remembered its mount.
	ErrDeleted = errors.New("deleted")
	// ErrReplaced is like ErrDeleted, but the volume's name now has another ID, after a rollback or a restore.
	ErrReplaced = errors.New("replaced")
)

// findRemembered returns the volume of a remembered mount, or an error with ErrDeleted or ErrReplaced.
func (c *Client) findRemembered(ctx context.Context, v Volume) (Volume, error) {
	current, err := c.findByID(ctx, v.ID, v.Driver)
	if !errors.Is(err, fault.NotFound) {
		return current, err
	}
	named, err := c.Admin().Lookup(ctx, volumeapi.Query{Kind: "volume", Name: v.Name, Driver: v.Driver, Adopted: true})
	switch {
	case err != nil:
		return Volume{}, err
	case len(named) == 0:
		return Volume{}, fault.New(fault.Precondition, "it was %w", ErrDeleted)
	case named[0].HadID(v.ID):
		return Volume{}, fault.New(fault.Precondition, "its content was %w by a rollback", ErrReplaced)
	}
	return Volume{}, fault.New(fault.Precondition, "it was deleted, and %w by a restored or new volume of that name", ErrReplaced)
}

// UnmountRemoved removes the remembered mounts of the volumes that had this name or ID and no longer exist. An empty driver matches both,
// and an empty target all mount points. It returns the mount points that it has released.
func (c *Client) UnmountRemoved(ctx context.Context, nameOrID string, driver storage.Driver, target string) (released []string, err error) {
	for _, m := range c.recordedMounts() {
		named := m.ID != "" && slices.Contains([]string{m.Name, m.ID}, nameOrID) && (driver == "" || m.Driver == driver)
		if !named || target != "" && m.find(target) == "" {
			continue
		}
		if _, err := c.findByID(ctx, m.ID, m.Driver); err == nil {
			continue
		} else if !errors.Is(err, fault.NotFound) {
			return released, err
		}
		if err := c.Unmount(ctx, Volume{ID: m.ID, Name: m.Name, Driver: m.Driver}, target); err != nil {
			return released, err
		}
		if target != "" {
			return []string{target}, nil
		}
		released = append(released, m.Targets...)
	}
	return released, nil
}
