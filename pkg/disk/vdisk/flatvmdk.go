package vdisk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

// vmdkSubformats lists the kinds of VMDK that can be written.
func vmdkSubformats() []string {
	return []string{"monolithicSparse", "streamOptimized", "monolithicFlat", "vmfs"}
}

// DataFile returns the path of the target's second file, NAME-flat.vmdk, or "" if the target is a single file.
func (t *Target) DataFile() string {
	if t.Format != VMDK || t.Subformat != "monolithicFlat" && t.Subformat != "vmfs" {
		return ""
	}
	return strings.TrimSuffix(t.Path, filepath.Ext(t.Path)) + "-flat.vmdk"
}

// checkDataFileFree returns an error if the target's data file cannot be created. Permission to overwrite a descriptor extends only to
// the data file that this descriptor names.
func (t *Target) checkDataFileFree() error {
	data := t.DataFile()
	if data == "" {
		return nil
	}
	if _, err := os.Lstat(data); err == nil {
		old, _ := readNeighbour(t.Path) // a missing descriptor refers to no data file
		if !slices.ContainsFunc(old.extents, func(extent string) bool { return SameFile(extent, data) }) {
			return fault.New(fault.Exists, "%s already exists and does not belong to %s: remove it, or use another name", data, t.Path)
		}
	}
	return (&Target{Path: data, Overwrite: t.Overwrite}).checkPathFree()
}

// convertFlat writes a VMDK that consists of a raw file and a descriptor. The descriptor is renamed to its final name last.
func convertFlat(ctx context.Context, from content.Disk, target Target, naming func(*os.File) error, progress Progress) error {
	if err := errors.Join(target.checkPathFree(), target.checkDataFileFree()); err != nil {
		return err
	}
	out, err := create(target.Path, target.Overwrite)
	if err != nil {
		return err
	}
	out.beforeRename = naming
	data := Target{Path: target.DataFile(), Format: Raw, Size: target.Size, Overwrite: target.Overwrite, Source: target.Source}
	text := vmdk.FlatDescriptor(target.Subformat, filepath.Base(data.Path), target.Size, newCID())
	if _, err = out.WriteAt(text, 0); err == nil {
		err = convert(ctx, from, data, nil, progress)
	}
	if err == nil {
		err = out.commit(int64(len(text)))
	}
	if err != nil {
		out.discard()
	}
	return err
}
