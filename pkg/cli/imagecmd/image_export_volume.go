//go:build linux

package imagecmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

// exportSource is the source of `image export`.
type exportSource struct {
	name      volumeapi.ImageName
	volume    *csiclient.Volume // the volume that the image belongs to, or nil
	byVolume  bool              // the user has named the volume instead of the image
	block     bool
	encrypted bool
}

// findExportSource parses rbd:POOL/IMAGE, or finds a volume by name.
func findExportSource(cmd *cobra.Command, from string) (s exportSource, err error) {
	if s.byVolume = !strings.HasPrefix(from, "rbd:"); !s.byVolume {
		s.name, err = parseRBD(from, true)
		if err != nil || s.name.Snapshot != "" || !strings.HasPrefix(s.name.Image, volumeid.BackendName("")) {
			return s, err
		}
	}
	err = connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, _ storage.Driver) error {
		if err := s.findVolume(ctx, c, from); err != nil || s.volume == nil {
			return err
		}
		r, err := volumeops.RecordOf(ctx, c, "volume", s.volume.Driver, s.volume.ID)
		s.block, s.encrypted = r.Block, r.Encryption != ""
		if r.Context[volumeid.StandbyCopy] != "" {
			return fault.New(fault.Precondition, "volume %s is a standby copy, which may be half updated: export a clone of its snapshot", r.Name)
		}
		return err
	})
	if err == nil && s.encrypted && s.byVolume {
		err = fault.New(fault.Unsupported, "volume %s is encrypted, and its key stays in this cluster, so an export could not be restored: "+
			"mount the volume or a clone of it, and copy from there", s.volume.Name)
	}
	if err == nil && s.volume != nil {
		err = connect.RequireRestored(cmd, *s.volume)
	}
	return s, err
}

func imageOfVolume(v csiclient.Volume) volumeapi.ImageName {
	return volumeapi.ImageName{Pool: v.Context["pool"], Namespace: v.Context["radosNamespace"], Image: v.Context["image"]}
}

func (s *exportSource) findVolume(ctx context.Context, c *csiclient.Client, from string) error {
	if !s.byVolume {
		list, err := c.List(ctx)
		for _, v := range list {
			if imageOfVolume(v) == s.name {
				s.volume = &v
			}
		}
		return err
	}
	v, err := c.Find(ctx, from, storage.RBD)
	if errors.Is(err, fault.NotFound) {
		if _, other := c.Find(ctx, from, storage.CephFS); other == nil {
			return fault.New(fault.Unsupported, "volume %s is a cephfs volume, which has no disk to export: mount it, and copy its files", from)
		}
		return fmt.Errorf("%w; specify an RBD image as rbd:POOL/IMAGE", err)
	}
	if s.volume, s.name = &v, imageOfVolume(v); err == nil && (s.name.Pool == "" || s.name.Image == "") {
		return fault.New(fault.Unsupported, "cannot determine the image of volume %s: specify it as rbd:POOL/IMAGE", from)
	}
	return err
}

// sync flushes this machine's writes to the image. It does not freeze the file system, which would stay frozen if this process were killed.
// Freezing is also unnecessary, because the snapshot is atomic and the file system replays its journal at the first mount.
func (s exportSource) sync(cmd *cobra.Command) error {
	if s.volume == nil {
		return nil
	}
	return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, _ storage.Driver) error { return c.Sync(ctx, *s.volume) })
}

// notes returns warnings about data that the exported file will lack.
func (s exportSource) notes() (notes []string) {
	if s.volume != nil && len(s.volume.Nodes) > 0 && len(s.volume.Mounts) == 0 {
		notes = append(notes, fmt.Sprintf("volume %s is in use on %s: the file does not include writes that programs there have not synced yet",
			s.volume.Name, console.JoinOrDash(s.volume.Nodes)))
	}
	if s.encrypted {
		notes = append(notes, fmt.Sprintf("volume %s is encrypted, and the file is useless without its key, which stays in this cluster",
			s.volume.Name))
	}
	return notes
}

// restoreHint returns the command that creates a volume from the exported file.
func (s exportSource) restoreHint(cmd *cobra.Command, path string) string {
	words := []string{"volume", "create", s.volume.Name + "-restored", "--from-image", path}
	if kind := fileSystemOfFile(path); kind != "" && !s.block {
		words = append(words, "--fs", kind)
	}
	return console.Self(cmd) + " " + shell.Join(words...)
}
