package resources

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// EnsureCSIUsers gives the CSI users access to every file system and every pool for images.
func (c *Controller) EnsureCSIUsers(ctx context.Context, s *Connection) error {
	c.capsMu.Lock()
	defer c.capsMu.Unlock()
	current, prior := s.ID.CSIGenerations()
	_, err := admin.EnsureCSIUsers(ctx, s, admin.CSIUsers{AllFilesystems: true, Create: true, Generation: current})
	for _, generation := range prior { // copies of the Secrets may still be in use elsewhere
		_, failed := admin.EnsureCSIUsers(ctx, s, admin.CSIUsers{AllFilesystems: true, Generation: generation})
		if !errors.Is(failed, fault.NotFound) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
