package imagecmd

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
)

// addFormatFlags adds the flags that choose the format of a new file.
func addFormatFlags(cmd *cobra.Command, format, subformat *string) {
	cmd.Flags().StringVar(format, "format", "", "format of the new file: vdi, vmdk, qcow2 or raw (default: from its extension)")
	cmd.Flags().StringVar(subformat, "subformat", "", "kind of VMDK: monolithicSparse (default), streamOptimized, monolithicFlat or vmfs")
	for flag, values := range map[string][]string{
		"format": {"vdi", "vmdk", "qcow2", "raw"}, "subformat": {"monolithicSparse", "streamOptimized", "monolithicFlat", "vmfs"},
	} {
		_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	}
}

// setTarget sets the target's path and format. A compressed source is unpacked next to a new file, where there should be space for it.
func (c *conversion) setTarget(path string) (err error) {
	c.Path, c.Target.Format = path, vdisk.Format(c.format)
	if isBlockDevice(path) {
		c.Target.Format = cmp.Or(c.Target.Format, vdisk.Raw)
		return nil
	}
	c.TempDir = cmp.Or(c.TempDir, filepath.Dir(path))
	if c.format == "" {
		c.Target.Format, err = formatByName(path)
	}
	return err
}

// confirmTarget refuses a target that is a part of the source, or that exists and is not confirmed. It returns the notes for the report.
func (c *conversion) confirmTarget(cmd *cobra.Command, source *vdisk.Image) (notes []string, err error) {
	for _, target := range []string{c.Path, c.DataFile()} {
		if slices.ContainsFunc(source.AllFiles(), func(part string) bool { return vdisk.SameFile(part, target) }) {
			return nil, fmt.Errorf("%s is one of the source files: choose another name for the new disk", target)
		}
	}
	if isBlockDevice(c.Path) {
		if i := slices.IndexFunc(source.AllFiles(), func(part string) bool { return sharesBlocks(part, c.Path) }); i >= 0 {
			return nil, fault.New(fault.Invalid, "writing to %s would overwrite the source %s: choose another device", c.Path, source.AllFiles()[i])
		}
		return c.confirmDevice(cmd, cmp.Or(c.Size, source.Size()))
	}
	// Cloud images in qcow2 are often named .img, so that extension implies no format.
	if named, err := formatByName(c.Path); err == nil && named != c.Target.Format && !strings.EqualFold(filepath.Ext(c.Path), ".img") {
		notes = append(notes, fmt.Sprintf("%s has the format %s, although its name suggests %s", c.Path, c.Target.Format, named))
	}
	if data := c.DataFile(); data != "" {
		notes = append(notes, fmt.Sprintf("%s is only the VMDK descriptor: copy it together with the data in %s", c.Path, data))
	}
	return notes, c.consent.Confirm(cmd, c.Path)
}
