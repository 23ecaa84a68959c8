package imagecmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// AddAsIsFlag adds the flag that RequireCurrent reads.
func AddAsIsFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("as-is", false,
		"use a virtual disk although it has newer snapshots, is marked as corrupt, is truncated, differs from its checksum or is being written")
}

// RequireCurrent checks the source of a copy that will have size bytes, unless the user has passed --as-is. A size of 0 is the source's.
func RequireCurrent(cmd *cobra.Command, i *vdisk.Image, size int64) error {
	if i.AsIs, _ = cmd.Flags().GetBool("as-is"); i.AsIs {
		return nil
	}
	if err := i.CheckCurrent(); err != nil {
		return fmt.Errorf("%w. To use this file anyway, add --as-is", err)
	}
	if err := inspect.CheckComplete(i, size); err != nil {
		return fmt.Errorf("%s: %w. If the file is meant to be short, give a --size that includes the rest, or add --as-is", i.Path, err)
	}
	return nil
}
