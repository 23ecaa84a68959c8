//go:build linux

package imagecmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/transfer"
)

// exportReport is the JSON output of an export. Sizes are in bytes.
type exportReport struct {
	Image     string `json:"image"`
	Volume    string `json:"volume,omitempty"`
	Target    string `json:"target"`
	Format    string `json:"format"`
	Subformat string `json:"subformat,omitempty"`
	Size      int64  `json:"size_bytes"`
	From      int64  `json:"resumed_at_bytes"`
	FileBytes int64  `json:"file_bytes,omitempty"`
	Digest    string `json:"sha256,omitempty"` // hash of the checksums and offsets of all non-zero 4 MiB chunks
	Before    bool   `json:"exported_before"`  // an earlier run completed the file, but was then interrupted
	Changed   bool   `json:"changed_since"`    // the earlier run's file has been modified since
	DryRun    bool   `json:"dry_run"`

	Notes []string `json:"notes,omitempty"`
}

// rbdExport holds the flags of `image export`.
type rbdExport struct {
	vdisk.Target
	source                           exportSource
	consent                          console.OverwriteConsent
	format                           string
	restart, dryRun, ignoreFreeSpace bool
}

func imageExport() *cobra.Command {
	var o rbdExport
	cmd := &cobra.Command{
		Use: "export VOLUME|rbd:POOL/IMAGE FILE", Short: "Write a volume, an RBD image or one of its snapshots to a file",
		Args: cobra.ExactArgs(2),
		Long: "The command takes a snapshot and reads from it, so that the file is consistent. A volume can stay mounted; the file " +
			"contains everything that was written to it on this machine. `holdfast volume create --from-image` restores it.\n\n" +
			"The command first copies the data to a hidden file next to FILE and compares that copy with the source. " +
			"Then it renames or converts the hidden file; " +
			"converting needs space for both files. The command checks the free space before it starts.\n\n" +
			"An interrupted export of an RBD image continues if you repeat the command within seven days. The export of a volume starts over, " +
			"so that the file is up to date.",
		Example: "  holdfast image export data data.vmdk\n  holdfast image export rbd:rbd/vm1 vm1.vmdk\n" +
			"  holdfast image export rbd:rbd/vm1@monday vm1.img",
		ValidArgsFunction: connect.CompleteVolumes,
		RunE:              func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0], args[1]) },
	}
	f := cmd.Flags()
	addFormatFlags(cmd, &o.format, &o.Subformat)
	o.consent.AddFlags(cmd, &o.Overwrite)
	f.BoolVar(&o.restart, "restart", false, "discard the data of an interrupted export and start from the beginning")
	f.BoolVar(&o.ignoreFreeSpace, "ignore-room", false, "start even if there may not be enough free space")
	f.BoolVar(&o.dryRun, "dry-run", false, "only show what would be done")
	console.AddOutputFlag(cmd)
	return cmd
}

func (o *rbdExport) run(cmd *cobra.Command, from, to string) (err error) {
	if o.source, err = findExportSource(cmd, from); err != nil {
		return err
	}
	name := o.source.name
	o.Path, o.Target.Format = to, vdisk.Format(o.format)
	if o.format == "" {
		if o.Target.Format, err = formatByName(to); err != nil {
			return err
		}
	}
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	client, err := imagesClient(dir)
	if err != nil {
		return err
	}
	report := exportReport{Image: name.String(), Target: to, Format: string(o.Target.Format), Subformat: o.Subformat, DryRun: o.dryRun}
	report.Notes = o.source.notes()
	if o.source.byVolume {
		report.Volume = o.source.volume.Name
	}
	result := vdisk.WasMade(name.String(), o.Target)
	if result == vdisk.NotMade || o.consent.Token != "" {
		if err := o.consent.Confirm(cmd, to); err != nil {
			return err
		}
	}
	// A run that was interrupted at the very end has already created its file. Start a fresh export if the user has moved that file or asks
	// to overwrite it.
	o.restart = o.restart || result == vdisk.MadeGone || o.Overwrite && result != vdisk.NotMade
	// A resumed backup would miss the data written since the interruption.
	o.restart = o.restart || o.source.byVolume && result == vdisk.NotMade && vdisk.Left(to) == name.String()
	if !o.restart {
		report.recordEarlierRun(result)
	}
	if report.Size, err = o.precheck(cmd.Context(), client, name); err != nil && !report.Before {
		return err
	}
	if !o.dryRun {
		if err := o.export(cmd, client, name, &report); err != nil {
			return fmt.Errorf("export %s: %w", from, err)
		}
		if o.source.byVolume {
			defer fmt.Fprintf(cmd.ErrOrStderr(), "to restore it: %s\n", o.source.restoreHint(cmd, to))
		}
	}
	return console.Emit(cmd, report, nil, report.print)
}

// recordEarlierRun records in the report whether an earlier run created the file.
func (r *exportReport) recordEarlierRun(result vdisk.Made) {
	r.Before, r.Changed = result != vdisk.NotMade, result == vdisk.MadeChanged
}

// precheck returns the image's size in bytes, and checks that the target can be created.
func (o *rbdExport) precheck(ctx context.Context, client *volumeapi.Client, name volumeapi.ImageName) (int64, error) {
	look, err := client.Look(ctx, name)
	if err != nil {
		return 0, err
	}
	if !look.Exists {
		return 0, fault.New(fault.NotFound, "image %s does not exist", name)
	}
	if o.source.byVolume && look.Import != nil && !look.Import.Complete {
		return 0, fault.New(fault.Precondition, "volume %s contains only part of a disk image: finish its import first", o.source.volume.Name)
	}
	size := int64(look.Bytes)
	// Work on a copy of the target, because a snapshot may have a different size, which is known only once the snapshot is open.
	target := o.Target
	return size, target.Makeable(size)
}

// export copies the image to a partial file, and turns that into the target.
func (o *rbdExport) export(cmd *cobra.Command, client *volumeapi.Client, name volumeapi.ImageName, report *exportReport) error {
	if o.restart {
		if err := restartExport(cmd.Context(), client, o.Path); err != nil {
			return err
		}
	}
	if err := o.source.sync(cmd); err != nil {
		return err
	}
	snapshot := volumeapi.ExportSnapshot{Taken: time.Now(), Transient: o.source.byVolume}
	partial, err := vdisk.OpenPartial(o.Path, name.String(), snapshot.Name(strings.ToLower(rand.Text()[:12])))
	if err != nil {
		return err
	}
	defer func() { _ = partial.Close() }()
	report.recordEarlierRun(partial.Made(o.Target))
	if report.Before {
		report.Size = partial.Size()
	} else if report.From = partial.Mark().UpTo; report.From > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "resuming at %s\n", storage.Bytes(report.From))
	}
	if err := o.copy(cmd, client, name, partial, report); err != nil {
		return o.abandon(cmd.Context(), client, name, partial, err)
	}
	if info, err := os.Stat(o.Path); err == nil {
		report.FileBytes = info.Size()
	}
	return vdisk.Discard(o.Path)
}

func (o *rbdExport) copy(
	cmd *cobra.Command, client *volumeapi.Client, name volumeapi.ImageName, partial *vdisk.Partial, report *exportReport,
) error {
	bar := console.NewProgressBar(cmd.ErrOrStderr(), "exported")
	defer bar.Close()
	moved, created := false, report.Before
	source := &rbdDisk{}
	copier := &transfer.Copier{From: source, Again: partial, Progress: func(done, total int64) {
		moved = true
		bar.Show(done, total)
	}}
	if !o.ignoreFreeSpace {
		copier.Room = partial.Room(o.Target)
	}
	return retryTransfer(cmd.Context(), cmd.ErrOrStderr(), func() bool {
		was := moved
		moved = false
		return was
	}, func(ctx context.Context) (err error) {
		if created {
			return dropSnapshot(ctx, client, name, partial)
		}
		session, opened, err := client.Export(ctx, volumeapi.ExportRequest{Name: name, Take: partial.Tag(), Taken: partial.Begun()})
		if errors.Is(err, fault.NotFound) && partial.Begun() {
			return fault.New(fault.NotFound,
				"%w: the snapshot of the interrupted export no longer exists; use --restart to start from the beginning", err)
		}
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, session.Close()) }()
		size := int64(opened.Bytes)
		if err := partial.Start(size, opened.Of); err != nil {
			return err
		}
		source.use(ctx, session, size)
		whole, err := copier.Run(ctx, partial, partial.Mark())
		if err != nil {
			return err
		}
		report.Digest, report.Size = whole.Digest, size
		if err := partial.Become(ctx, o.Target, nil); err != nil {
			return err
		}
		created = true
		_, err = session.Finish(ctx)
		return err
	})
}

// abandon removes the leftovers of a failed export that will not be resumed. This applies to an export that ran out of space before its
// first checkpoint, because the user will probably repeat it in another folder. It also applies to the export of a volume, which is never
// resumed; the services have already removed its snapshot.
func (o *rbdExport) abandon(
	ctx context.Context, client *volumeapi.Client, name volumeapi.ImageName, partial *vdisk.Partial, cause error,
) error {
	if o.source.byVolume && partial.Made(o.Target) == vdisk.NotMade {
		return errors.Join(cause, vdisk.Discard(o.Path))
	}
	if !errors.Is(cause, fault.Exhausted) || partial.Mark().UpTo > 0 {
		return cause
	}
	if err := dropSnapshot(ctx, client, name, partial); err != nil {
		return errors.Join(cause, err)
	}
	return errors.Join(cause, vdisk.Discard(o.Path))
}

// restartExport removes the leftovers of an earlier export to path. It removes the snapshot first, because the snapshot's name is recorded
// in those leftover files.
func restartExport(ctx context.Context, client *volumeapi.Client, path string) error {
	source := vdisk.Left(path)
	partial, err := vdisk.OpenPartial(path, source, "")
	if errors.Is(err, fault.Busy) {
		return err
	}
	if err == nil {
		defer func() { _ = partial.Close() }()
		if name, err := parseRBD(source, true); err == nil { // otherwise the leftovers name no snapshot
			err = dropSnapshot(ctx, client, name, partial)
			if err != nil && !errors.Is(err, fault.Precondition) { // Precondition means that the pool is gone
				return err
			}
		}
	}
	return vdisk.Discard(path)
}

// dropSnapshot removes the export's snapshot if it still exists.
func dropSnapshot(ctx context.Context, client *volumeapi.Client, name volumeapi.ImageName, partial *vdisk.Partial) error {
	if name.Snapshot != "" || partial.Tag() == "" {
		return nil
	}
	session, _, err := client.Export(ctx, volumeapi.ExportRequest{Name: name, Take: partial.Tag(), Taken: true})
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = session.Finish(ctx)
	return errors.Join(err, session.Close())
}

func (r exportReport) print(out io.Writer) {
	if r.Before {
		r.printEarlierRun(out)
		return
	}
	verb := "exported"
	if r.DryRun {
		verb = "would export"
	}
	fmt.Fprintf(out, "%s %s to %s: format %s, virtual size %s",
		verb, cmp.Or(r.Volume, r.Image), r.Target, strings.TrimSpace(r.Format+" "+r.Subformat), storage.Bytes(r.Size))
	if r.FileBytes > 0 {
		fmt.Fprintf(out, ", file size %s", storage.Bytes(r.FileBytes))
	}
	if !r.DryRun {
		fmt.Fprint(out, "; every chunk was read back and compared")
	}
	fmt.Fprintln(out)
	PrintNotes(out, r.Notes)
}

// printEarlierRun reports that an earlier, interrupted run created the file.
func (r exportReport) printEarlierRun(out io.Writer) {
	did := "the cleanup is now done"
	if r.DryRun {
		did = "the cleanup would be completed"
	}
	state := "the file is complete"
	if r.Changed {
		state = "the file has been modified since then (use --overwrite to replace it with a new export)"
	}
	fmt.Fprintf(out, "%s was exported to %s by an earlier run that was interrupted during its final cleanup: %s, and %s\n",
		r.Image, r.Target, state, did)
}
