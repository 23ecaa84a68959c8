//go:build linux

package imagecmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/diskgrow"
)

// importReport is the JSON output of an import. Sizes are in bytes.
type importReport struct {
	Source  imageReport `json:"source"`
	Image   string      `json:"image"`
	Size    int64       `json:"size_bytes"`
	From    int64       `json:"resumed_at_bytes"`  // the offset at which an interrupted import resumed; 0 for a new import
	Digest  string      `json:"sha256,omitempty"`  // hash of the checksums and offsets of all non-zero 4 MiB chunks
	Trashed string      `json:"trashed,omitempty"` // the image that the import replaced
	DryRun  bool        `json:"dry_run"`
}

// rbdImport holds the flags of `image import`.
type rbdImport struct {
	imageOptions
	size, dataPool             string
	overwrite, restart, dryRun bool
}

func imageImport() *cobra.Command {
	var o rbdImport
	cmd := &cobra.Command{
		Use: "import FILE rbd:POOL/IMAGE", Short: "Write a virtual disk to a new RBD image", Args: cobra.ExactArgs(2),
		Long: "The command fills an image named IMAGE.partial, reads it back and compares it, and then renames it to IMAGE. " +
			"Empty parts of the disk take no space in the cluster. If the command is interrupted, repeat it to continue.",
		Example: "  holdfast image import disk.vmdk rbd:rbd/vm1\n  holdfast image import appliance.ova rbd:rbd/vm2 --size 64GiB",
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.with(args[0], func(i *vdisk.Image) error { return o.run(cmd, i, args[1]) })
		},
	}
	o.add(cmd)
	AddAsIsFlag(cmd)
	f := cmd.Flags()
	f.StringVar(&o.size, "size", "", "size of the image, such as 64GiB, or +10GiB to add to the disk's size (default: the same size)")
	f.StringVar(&o.dataPool, "data-pool", "",
		`store the image's data in this pool, like "rbd create --data-pool" (default: the image's own pool)`)
	f.BoolVar(&o.overwrite, "overwrite", false, "replace an existing image; the old one goes to the RBD trash")
	f.BoolVar(&o.restart, "restart", false, "discard the data of an interrupted import and start from the beginning")
	f.BoolVar(&o.dryRun, "dry-run", false, "only show what would be done")
	console.AddOutputFlag(cmd)
	return cmd
}

func (o *rbdImport) run(cmd *cobra.Command, i *vdisk.Image, to string) error {
	request, err := o.request(i, to)
	if err != nil {
		return err
	}
	if err := RequireCurrent(cmd, i, int64(request.Bytes)); err != nil {
		return err
	}
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	client, err := imagesClient(dir)
	if err != nil {
		return err
	}
	source, err := reportImage(i)
	if err != nil {
		return err
	}
	look, err := client.Look(cmd.Context(), request.Name)
	if err != nil {
		return err
	}
	report := importReport{Source: source, Image: request.Name.String(), Size: int64(request.Bytes), DryRun: o.dryRun}
	if look.Partial != nil && !o.restart {
		report.From = look.Partial.Mark.UpTo
	}
	if err := validateImport(look, request); err != nil {
		return err
	}
	if !o.dryRun {
		done, digest, err := CopyToRBD(cmd.Context(), client, i, request, cmd.ErrOrStderr())
		if err != nil {
			return fmt.Errorf("import %s: %w", i.Path, err)
		}
		report.Digest, report.Trashed = digest, done.Trashed
		if look.Exists { // the old image is in the trash, even if the server's response was lost
			report.Trashed = request.Name.Image
		}
	}
	return console.Emit(cmd, report, nil, report.print)
}

func (o *rbdImport) request(i *vdisk.Image, to string) (volumeapi.ImportRequest, error) {
	name, err := parseRBD(to, false)
	if err != nil {
		return volumeapi.ImportRequest{}, err
	}
	if err := diskgrow.CheckFinished(i, i.Path); err != nil {
		return volumeapi.ImportRequest{}, err
	}
	size, err := parseSize(o.size, i.Size())
	if err != nil {
		return volumeapi.ImportRequest{}, err
	}
	if size == 0 {
		size = i.Size()
	}
	if size < i.Size() {
		return volumeapi.ImportRequest{}, fault.New(fault.Range, "--size: %[2]s is less than the size of the disk, %[1]s",
			storage.Bytes(i.Size()), storage.Bytes(size))
	}
	source, err := ImportSourceID(i)
	return volumeapi.ImportRequest{
		Name: name, Source: source, Disk: storage.Bytes(i.Size()), Bytes: storage.Bytes(size), DataPool: o.dataPool, Overwrite: o.overwrite,
		Restart: o.restart,
	}, err
}

// validateImport runs the same checks as the CSI services, before anything is written.
func validateImport(look volumeapi.ImageLook, r volumeapi.ImportRequest) error {
	switch {
	case look.Exists && !r.Overwrite:
		return fault.New(fault.Exists, "image %s already exists: use another name, or --overwrite", r.Name)
	case look.Used:
		return fault.New(fault.Busy, "image %s is in use and cannot be replaced", r.Name)
	case look.Partial != nil && !r.Restart && (look.Partial.Source != r.Source || look.Partial.Size != int64(r.Disk)):
		return fault.New(fault.Precondition, "an earlier import of a different disk into %s was interrupted (earlier source: "+
			"%s, current source: %s): resume the earlier import, or use --restart to discard its data", r.Name, look.Partial.Source, r.Source)
	}
	return nil
}

func (r importReport) print(out io.Writer) {
	verb := "imported"
	if r.DryRun {
		verb = "would import"
	}
	fmt.Fprintf(out, "%s %s: virtual size %s with %s of data", verb, r.Image, storage.Bytes(r.Size), storage.Bytes(r.Source.Allocated))
	if r.From > 0 {
		fmt.Fprintf(out, ", resuming at %s", storage.Bytes(r.From))
	}
	if !r.DryRun {
		fmt.Fprint(out, "; all of it was read back and compared")
	}
	fmt.Fprintln(out)
	PrintNotes(out, r.Source.Notes)
	printNotConverted(out, r.Source)
	if r.Trashed != "" {
		fmt.Fprintf(out, "the old image is in the trash: `rbd trash ls` shows it\n")
	}
}
