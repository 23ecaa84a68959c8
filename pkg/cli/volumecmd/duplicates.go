package volumecmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// CSI calls are idempotent because Kubernetes repeats them, so creating an existing volume or snapshot succeeds. A user who repeats a
// create command expects a new one, however, and must be told that nothing was created.

// volumeSpec holds the requested properties of a new volume. Zero values mean no preference.
type volumeSpec struct {
	bytes      storage.Bytes
	filesystem string
	block      bool
}

// checkMatches returns an error if an existing volume does not match the request. The caller passes the file system type that the volume
// was created with, or "" for the default.
func (w volumeSpec) checkMatches(r *volumeapi.Record, filesystem string, now time.Time) error {
	var others []string
	if w.bytes > 0 && w.bytes != r.Bytes {
		others = append(others, fmt.Sprintf("has size %s, not %s (`holdfast volume expand` makes it larger)", r.Bytes, w.bytes))
	}
	if w.block != r.Block {
		others = append(others, map[bool]string{true: "is a raw block device", false: "has a file system"}[r.Block])
	}
	switch {
	case w.filesystem == "" || w.filesystem == filesystem:
	case filesystem == "":
		others = append(others, "was created without --fs, with the default file system for its size")
	default:
		others = append(others, fmt.Sprintf("has the file system %s, not %s", filesystem, w.filesystem))
	}
	if len(others) == 0 {
		return nil
	}
	return fault.New(fault.Exists, "volume %q already exists (created %s) and %s: choose another name, or delete it first",
		r.Name, plural.Ago(r.Created, now), strings.Join(others, ", and "))
}

// showExisting prints an existing volume if it matches the request.
func showExisting(ctx context.Context, cmd *cobra.Command, c *csiclient.Client, existing *volumeapi.Record, w volumeSpec) error {
	v, err := c.Find(ctx, existing.ID, existing.Driver)
	if err != nil {
		return err
	}
	now := time.Now()
	if err := w.checkMatches(existing, v.Context["fsType"], now); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "volume %s already exists, created %s\n", existing.Name, plural.Ago(existing.Created, now))
	return console.Emit(cmd, v, volumeTable([]csiclient.Volume{v}), nil)
}

// sizeIfSet returns a flag's value if it was set, and otherwise 0.
func sizeIfSet(cmd *cobra.Command, flag string, value storage.Bytes) storage.Bytes {
	if cmd.Flags().Changed(flag) {
		return value
	}
	return 0
}
