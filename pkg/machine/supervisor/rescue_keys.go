package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/rescuer"
)

// storeRescuedKeys gives the monitors the keys of encrypted OSDs after a rescue.
func (s *startup) storeRescuedKeys(ctx context.Context) error {
	pending, err := installation.ReadKeyFile(rescuer.PendingKeysPath(s.in.Dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	cluster, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	for uuid, key := range pending.OSDs {
		if err := commands.ConfigKeySetSecret(ctx, cluster, osd.EncryptionKeyName(uuid), storage.NewSecret(key)); err != nil {
			return fmt.Errorf("store the key of the encrypted OSD %s: %w", uuid, err)
		}
	}
	return os.Remove(rescuer.PendingKeysPath(s.in.Dir))
}
