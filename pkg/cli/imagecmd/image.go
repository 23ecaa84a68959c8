// Package imagecmd has `holdfast image`: converting, checking and growing virtual disks, and copying them to and from volumes.
package imagecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/edit"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/diskgrow"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// ImageCommand returns `holdfast image`.
func ImageCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "image", Short: "Inspect, convert, check and grow virtual disks (VMDK, VDI, qcow2, VHD, VHDX, raw)",
		Long: "Only `import` and `export` need a cluster; the other commands work on files.\n" +
			"\n  read     VMDK (monolithicSparse, streamOptimized, twoGbMaxExtent*,\n" +
			"           monolithicFlat, vmfs, vmfsSparse, seSparse), VDI, qcow2, VHD and VHDX,\n" +
			"           with the parents of snapshots; raw files and block devices;\n" +
			"           any of these compressed with gzip, xz or zstd, or in an OVA file or a\n" +
			"           Vagrant box: disk.ova, or disk.ova:NAME for one of several disks\n" +
			"  written  VDI, VMDK (monolithicSparse, streamOptimized, monolithicFlat, vmfs),\n" +
			"           qcow2, raw files and block devices",
	}
	cmd.AddCommand(imageInfo(), imageMap(), imageCheck(), imageConvert(), imageGrow(), imageImport(), imageExport())
	return cmd
}

// imageOptions are the flags of all commands that open an image.
type imageOptions struct {
	from, unpackLimit string
	stderr            func() io.Writer
	vdisk.Options
}

func (o *imageOptions) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.from, "from", "", "format of the file: vmdk, vdi, qcow2, vhd, vhdx or raw (default: detected)")
	cmd.Flags().StringVar(&o.TempDir, "temp-dir", "",
		"directory in which a compressed image is unpacked (default: the new file's directory, otherwise $TMPDIR, otherwise /var/tmp)")
	cmd.Flags().StringVar(&o.unpackLimit, "unpack-limit", "",
		"largest unpacked size to allow for a compressed image (default "+storage.Bytes(vdisk.DefaultUnpackLimit).String()+")")
	o.stderr = cmd.ErrOrStderr
	_ = cmd.MarkFlagDirname("temp-dir")
	cmd.Flags().StringSliceVar(&o.ParentDirs, "parent-dir", nil, "additional directories to search for a snapshot's parent disks")
	_ = cmd.RegisterFlagCompletionFunc("from",
		cobra.FixedCompletions([]string{"vmdk", "vdi", "qcow2", "vhd", "vhdx", "raw"}, cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.MarkFlagDirname("parent-dir")
}

func (o *imageOptions) open(path string) (*vdisk.Image, error) {
	o.Format = vdisk.Format(o.from)
	if o.unpackLimit != "" {
		limit, err := storage.ParseBytes(o.unpackLimit)
		if err != nil {
			return nil, fmt.Errorf("--unpack-limit: %w", err)
		}
		o.UnpackLimit = int64(limit)
	}
	options := o.Options
	if o.stderr != nil {
		bar := console.NewProgressBar(o.stderr(), "unpacked")
		defer bar.Close()
		options.Unpacking = bar.Show
	}
	return vdisk.Open(path, options)
}

// with opens an image and passes it to fn.
func (o *imageOptions) with(path string, fn func(*vdisk.Image) error) (err error) {
	i, err := o.open(path)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := i.Close(); err == nil {
			err = closeErr
		}
	}()
	return fn(i)
}

// imageReport is the JSON output for an image. Sizes are in bytes.
type imageReport struct {
	Path      string   `json:"path"`
	Member    string   `json:"member,omitempty"`
	Packed    string   `json:"compression,omitempty"`
	Format    string   `json:"format"`
	Subformat string   `json:"subformat"`
	Size      int64    `json:"size_bytes"`
	Allocated int64    `json:"allocated_bytes"`
	FileBytes int64    `json:"file_bytes"`
	Files     []string `json:"files"`
	Parents   []string `json:"parents"`
	Snapshots []string `json:"newer_snapshots,omitempty"` // oldest first
	Notes     []string `json:"notes,omitempty"`
	// NotConverted lists what the image holds besides the disk's content.
	NotConverted []string `json:"not_converted,omitempty"`

	Inside  *inspect.Layout `json:"inside,omitempty"`         // only for `image info`
	Trouble string          `json:"inside_trouble,omitempty"` // why the contents could not be read
}

func reportImage(i *vdisk.Image) (imageReport, error) {
	allocated, err := i.Allocated()
	r := imageReport{
		Path: i.Path, Member: i.Member, Packed: i.Packed, Format: string(i.Format), Subformat: i.Subformat, Size: i.Size(),
		Allocated: allocated, FileBytes: i.FileBytes, Files: i.Files, Parents: i.Parents, NotConverted: i.NotConverted(),
	}
	if r.Parents == nil {
		r.Parents = []string{}
	}
	r.Snapshots, r.Notes = ImageNotes(i)
	return r, err
}

// ImageNotes returns warnings that explain why the image's content may differ from what the user expects.
func ImageNotes(i *vdisk.Image) (snapshots, notes []string) {
	snapshots, err := i.Snapshots()
	if len(snapshots) > 0 {
		notes = append(notes, fmt.Sprintf("%s contains the disk as it was before a snapshot; newer data is in %s",
			i.Path, strings.Join(snapshots, ", then in ")))
	}
	if err != nil {
		notes = append(notes, fmt.Sprintf("cannot check whether %s has newer snapshots: %v", i.Path, err))
	}
	notes = append(notes, i.Warnings()...)
	if err := inspect.CheckComplete(i, 0); err != nil {
		notes = append(notes, i.Path+": "+err.Error())
	}
	if size := sectorSizeOf(i); size > 512 {
		notes = append(notes, fmt.Sprintf("%s has sectors of %d bytes, which no converted file records. Attach it with that logical sector "+
			"size (QEMU: logical_block_size=%[2]d), or the guest finds no partitions", i.Path, size))
	}
	if i.Padding > 0 {
		notes = append(notes, fmt.Sprintf("the size of %s is not a multiple of the sector size, so the last sector is padded with "+
			"%d bytes of zeros; if the file is shorter than you expect, its copy or download may be incomplete", i.Path, i.Padding))
	}
	if i.MarkedCorrupt() {
		notes = append(notes, fmt.Sprintf("QEMU has marked %s as corrupt, so its content may be wrong", i.Path))
	}
	return snapshots, notes
}

// sectorSizeOf returns the sector size that a disk's partition table was written for, or else the one that the image states.
func sectorSizeOf(i *vdisk.Image) int64 {
	if table, err := edit.Read(i, i.Size()); err == nil && table.SectorSize > 512 {
		return table.SectorSize
	}
	return i.DeclaredSectorSize()
}

func printNotConverted(out io.Writer, r imageReport) {
	for _, what := range r.NotConverted {
		fmt.Fprintf(out, "note: a conversion leaves out %s\n", what)
	}
}

// PrintNotes prints remarks about an image.
func PrintNotes(out io.Writer, notes []string) {
	for _, note := range notes {
		fmt.Fprintf(out, "note: %s\n", note)
	}
}

func (r imageReport) print(out io.Writer) {
	fmt.Fprintf(out, "%s: %s %s\n", r.Path, r.Format, r.Subformat)
	if r.Member != "" {
		fmt.Fprintf(out, "inner disk   %s\n", r.Member)
	}
	if r.Packed != "" {
		fmt.Fprintf(out, "compression  %s\n", r.Packed)
	}
	fmt.Fprintf(out, "disk         %s (%d bytes)\n", storage.Bytes(r.Size), r.Size)
	fmt.Fprintf(out, "data         %s\n", storage.Bytes(r.Allocated))
	fmt.Fprintf(out, "file size    %s in %s\n", storage.Bytes(r.FileBytes), plural.Count(len(r.Files), "file"))
	for _, parent := range r.Parents {
		fmt.Fprintf(out, "parent       %s\n", parent)
	}
	if r.Inside != nil {
		fmt.Fprint(out, r.Inside.Picture(r.Size))
	}
	if r.Trouble != "" {
		fmt.Fprintf(out, "inside       %s\n", r.Trouble)
	}
	PrintNotes(out, r.Notes)
	printNotConverted(out, r)
}

func imageInfo() *cobra.Command {
	o := imageOptions{SkipChecksums: true}
	cmd := &cobra.Command{
		Use: "info FILE", Short: "Show the format, size and partitions of a virtual disk",
		Example: "  holdfast image info disk.vmdk",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.with(args[0], func(i *vdisk.Image) error {
				report, err := reportImage(i)
				if err != nil {
					return err
				}
				if report.Inside, err = inspect.Look(i); err != nil {
					report.Trouble = cmp.Or(diskgrow.CheckFinished(i, i.Path), err).Error()
				}
				return console.Emit(cmd, report, nil, report.print)
			})
		},
	}
	o.add(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

type imageSpan struct {
	Offset int64  `json:"offset"`
	Length int64  `json:"length"`
	Kind   string `json:"kind"`
}

func imageMap() *cobra.Command {
	o := imageOptions{SkipChecksums: true}
	cmd := &cobra.Command{
		Use: "map FILE", Short: "List which parts of a virtual disk contain data, contain zeros or are unallocated",
		Example: "  holdfast image map disk.vmdk",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.with(args[0], func(i *vdisk.Image) error {
				return listSpans(cmd, i)
			})
		},
	}
	o.add(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

// imageFindings holds the results of an image check.
type imageFindings struct {
	Path   string   `json:"path"`
	Damage []string `json:"damage"`
	Counts []string `json:"counts"`
}

// maxFindings limits the findings of each kind.
const maxFindings = 100

func imageCheck() *cobra.Command {
	var o imageOptions
	cmd := &cobra.Command{
		Use: "check FILE", Short: "Check the structure of a virtual disk's file for damage",
		Example: "  holdfast image check disk.vmdk",
		Args:    cobra.ExactArgs(1),
		Long: "The command reads all tables, decompresses all compressed data and verifies an OVA's manifest. If it finds damage that can " +
			"cause data loss, or a partition that extends past the end of the disk, the exit status " +
			"is 1. A wrong block count in the header causes no data loss and is only reported. The command does not check the file systems on the " +
			"disk; use their own tools for this.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.with(args[0], func(i *vdisk.Image) error {
				damage, counts, err := i.Check(maxFindings)
				if err != nil {
					return err
				}
				if err := diskgrow.CheckFinished(i, i.Path); len(damage) == 0 && errors.Is(err, fault.Precondition) {
					damage = append(damage, err.Error())
				}
				if err := inspect.CheckComplete(i, 0); err != nil {
					damage = append(damage, err.Error())
				}
				found := imageFindings{i.Path, append([]string{}, damage...), append([]string{}, counts...)}
				if err := console.Emit(cmd, found, nil, found.print); err != nil || len(damage) == 0 {
					return err
				}
				if len(damage) >= maxFindings {
					return fmt.Errorf("%s is damaged: the check stopped after %d findings", i.Path, len(damage))
				}
				return fmt.Errorf("%s is damaged: %s", i.Path, plural.Count(len(damage), "finding"))
			})
		},
	}
	o.add(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func (f imageFindings) print(out io.Writer) {
	for _, text := range f.Damage {
		fmt.Fprintf(out, "damage: %s\n", text)
	}
	for _, text := range f.Counts {
		fmt.Fprintf(out, "count:  %s\n", text)
	}
	if len(f.Damage)+len(f.Counts) == 0 {
		fmt.Fprintf(out, "%s: nothing wrong\n", f.Path)
	}
}

// formatByName derives the format from a file's extension.
func formatByName(path string) (vdisk.Format, error) {
	lower := strings.ToLower(path)
	for suffix, format := range map[string]vdisk.Format{
		".vdi": vdisk.VDI, ".vmdk": vdisk.VMDK, ".qcow2": vdisk.QCOW2, ".img": vdisk.Raw, ".raw": vdisk.Raw,
	} {
		if strings.HasSuffix(lower, suffix) {
			return format, nil
		}
	}
	if extension := filepath.Ext(lower); extension == ".vhd" || extension == ".vhdx" {
		return "", fault.New(fault.Unsupported, "cannot write %s: Holdfast reads VHD and VHDX, but writes only VDI, VMDK, qcow2 and raw; "+
			"use a name that ends in .vdi, .vmdk, .qcow2 or .img", path)
	}
	return "",
		fmt.Errorf("cannot determine the format from the name %s: use --format (vdi, vmdk, qcow2, raw), "+
			"or a name that ends in .vdi, .vmdk, .qcow2 or .img", path)
}

// parseSize parses --size, given the disk's current size in bytes. It returns 0 if text is empty.
func parseSize(text string, now int64) (int64, error) {
	if text == "" {
		return 0, nil
	}
	size, err := console.ParseNewSize(text, storage.Bytes(now))
	if err != nil {
		return 0, fmt.Errorf("--size: %w", err)
	}
	return int64(size), nil
}
