package osd

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// A new OSD gets copies of the same data as its neighbours, so one unencrypted disk would defeat the encryption of the others. The monitors
// are asked instead of the disks, because they also know the key of a dead disk.

// InheritsEncryption reports whether a new OSD is encrypted by default: if the OSD that it replaces is, or otherwise if any OSD of this
// machine is. replaced is nil for an additional OSD.
func (n *Env) InheritsEncryption(ctx context.Context, replaced *int) (bool, error) {
	all, err := n.entries(ctx)
	if err != nil {
		return false, err
	}
	var own []entry
	for _, e := range all {
		if e.Destroyed() { // Ceph has deleted its key
			continue
		}
		if replaced != nil && e.ID == *replaced {
			return n.hasEncryptionKey(ctx, e)
		}
		if _, err := os.Lstat(n.store(e.ID)); err == nil {
			own = append(own, e)
		}
	}
	for _, e := range own {
		if isEncrypted, err := n.hasEncryptionKey(ctx, e); isEncrypted || err != nil {
			return isEncrypted, err
		}
	}
	return false, nil
}

func (n *Env) hasEncryptionKey(ctx context.Context, e entry) (bool, error) {
	_, err := commands.ConfigKeyGet(ctx, n.Cluster, EncryptionKeyName(e.UUID))
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, fmt.Errorf("check whether %s is encrypted: %w", name(e.ID), err)
	}
	return err == nil, nil
}
