package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/imagecmd"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

// volumeFromImage creates a volume from a disk image: a raw block volume, or a mountable volume if --fs is given. It never writes to an
// existing volume that contains data, unless an interrupted run of the same command left that volume behind.
type volumeFromImage struct {
	cmd     *cobra.Command
	client  *csiclient.Client
	image   *vdisk.Image
	request csiclient.Request
	filled  bool // the whole disk has been copied
}

func createFromImage(cmd *cobra.Command, c *csiclient.Client, request csiclient.Request, path string, dryRun bool) (err error) {
	if request.Driver != storage.RBD {
		return fault.New(fault.Invalid, "--from-image works only with rbd volumes")
	}
	image, err := vdisk.Open(path, vdisk.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, image.Close()) }()
	if request.Block && request.Filesystem != "" {
		return fault.New(fault.Invalid, "--block and --fs are mutually exclusive")
	}
	request.Block = request.Filesystem == ""
	if !cmd.Flags().Changed("size") {
		request.Bytes = storage.Bytes(image.Size())
	}
	if request.Bytes < storage.Bytes(image.Size()) {
		return fault.New(fault.Range, "--size: %[3]s is smaller than the disk in %[1]s (%[2]s)",
			path, storage.Bytes(image.Size()), request.Bytes)
	}
	m := &volumeFromImage{cmd: cmd, client: c, image: image, request: request}
	if err := m.checkImage(); err != nil {
		return err
	}
	console.PrintWarningLines(cmd, volumeops.SpaceWarnings(cmd.Context(), c, request))
	v, exists, err := m.find()
	if err != nil {
		return err
	}
	if dryRun {
		verb := "+"
		if exists {
			verb = "resume"
		}
		return console.EmitDryRun(cmd, "", fmt.Sprintf("%s rbd volume %q of %s from the disk image %s", verb, request.Name, request.Bytes, path))
	}
	if !exists {
		if err := m.withTimeout(func(ctx context.Context) (err error) { v, err = c.Create(ctx, request); return err }); err != nil {
			return err
		}
	}
	if err := m.fill(v); err != nil {
		return m.handleFailure(v, exists, err)
	}
	if !request.Block {
		if err := m.tryMount(v); err != nil {
			return err
		}
	}
	return console.Emit(cmd, v, volumeTable([]csiclient.Volume{v}), nil)
}

// checkImage refuses an image that is outdated or does not match --fs, and prints notes about anything that may surprise the user.
func (m *volumeFromImage) checkImage() error {
	// This comes first, because neither --size nor --as-is, which RequireCurrent suggests, makes a truncated file system mountable.
	if !m.request.Block {
		if m.encrypted() {
			return fault.New(fault.Unsupported, "an encrypted volume that is created from an image must be a raw block device: "+
				"restore the image without encryption, then copy the files into an encrypted volume")
		}
		if err := checkFileSystem(m.image, m.request.Filesystem); err != nil {
			return err
		}
	}
	if err := imagecmd.RequireCurrent(m.cmd, m.image, int64(m.request.Bytes)); err != nil {
		return err
	}
	_, notes := imagecmd.ImageNotes(m.image)
	if kind := imagecmd.FileSystemOf(m.image); kind != "" && m.request.Block && !m.cmd.Flags().Changed("block") {
		notes = append(notes, fmt.Sprintf("the volume is a raw block device; for a mountable file system volume, use --fs %s", kind))
	}
	imagecmd.PrintNotes(m.cmd.ErrOrStderr(), notes)
	return nil
}

// withTimeout calls fn with the usual timeout. The copy itself has no timeout.
func (m *volumeFromImage) withTimeout(fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.cmd.Context()), connect.VolumeTimeout)
	defer cancel()
	return fn(ctx)
}

// find looks for an existing volume with the requested name. It returns true if that volume is empty, or was left by an interrupted run.
func (m *volumeFromImage) find() (v csiclient.Volume, exists bool, err error) {
	err = m.withTimeout(func(ctx context.Context) (err error) {
		v, err = m.client.Find(ctx, m.request.Name, m.request.Driver)
		return err
	})
	if errors.Is(err, fault.NotFound) {
		return v, false, nil
	}
	if err != nil {
		return v, false, err
	}
	refused := fault.New(fault.Exists, "volume %s already exists (%s) and is not overwritten: use another name, or delete the volume",
		v.Name, v.ID)
	if m.encrypted() || len(v.Mounts)+len(v.Missing) > 0 {
		return v, false, refused
	}
	look, err := m.images().Look(m.cmd.Context(), volumeapi.ImageName{Volume: v.ID})
	switch {
	case err != nil:
		return v, false, errors.Join(refused, err)
	case look.Empty && len(v.Nodes) == 0 && m.isReusable(v): // the volume was just created, or was created for a claim
		return v, true, nil
	case look.Import == nil || look.Import.Complete:
		return v, false, refused
	}
	source, err := imagecmd.ImportSourceID(m.image)
	if err == nil && look.Import.Source != source {
		err = fault.New(fault.Exists,
			"volume %s contains a partial import of another disk (%s; this disk is %s): resume the import of the other disk, or delete the volume",
			v.Name, look.Import.Source, source)
	}
	return v, true, err
}

// isReusable reports whether an empty volume has the right type and size.
func (m *volumeFromImage) isReusable(v csiclient.Volume) bool {
	fits := false
	_ = m.withTimeout(func(ctx context.Context) error { // on error the volume is rejected
		r, err := volumeops.RecordOf(ctx, m.client, "volume", v.Driver, v.ID)
		fits = r.ID != "" && r.Block == m.request.Block && r.Encryption == "" && v.Bytes >= storage.Bytes(m.image.Size())
		return err
	})
	return fits
}

func (m *volumeFromImage) images() *volumeapi.Client {
	dir, _ := connect.DataDir(m.cmd)
	return volumeapi.NewImagesClient(volumeapi.Socket(dir))
}

// encrypted reports whether the volume is encrypted. Such volumes are written through their device.
func (m *volumeFromImage) encrypted() bool { return m.request.Parameters["encrypted"] == "true" }

// fill copies the disk into the volume. The volume is published to this machine meanwhile, so that no other node uses it.
func (m *volumeFromImage) fill(v csiclient.Volume) error {
	if m.encrypted() {
		return m.fillDevice(v)
	}
	source, err := imagecmd.ImportSourceID(m.image)
	if err != nil {
		return err
	}
	hold := m.client.HoldFilesystem
	if m.request.Block {
		hold = m.client.Hold
	}
	if err := m.withTimeout(func(ctx context.Context) error { return hold(ctx, v) }); err != nil {
		return err
	}
	request := volumeapi.ImportRequest{
		Name: volumeapi.ImageName{Volume: v.ID}, Source: source, Disk: storage.Bytes(m.image.Size()), Bytes: v.Bytes,
	}
	if _, _, err := imagecmd.CopyToRBD(m.cmd.Context(), m.images(), m.image, request, m.cmd.ErrOrStderr()); err != nil {
		return err
	}
	m.filled = true
	return m.withTimeout(func(ctx context.Context) error { return m.client.Unmount(ctx, v, "") })
}

// shouldKeep reports whether a volume should be kept after a failed copy. It is kept if another process may be using it, or if the command
// can be resumed.
func (m *volumeFromImage) shouldKeep(exists bool, err error) bool {
	for _, class := range []error{fault.Exists, fault.Busy, fault.Unavailable} {
		if errors.Is(err, class) {
			return true
		}
	}
	return exists || !m.encrypted() && m.cmd.Context().Err() != nil
}

// handleFailure cleans up after a failed copy, and adds the next step to the error.
func (m *volumeFromImage) handleFailure(v csiclient.Volume, exists bool, err error) error {
	switch {
	case m.filled:
		return fmt.Errorf("%w\nvolume %s contains the whole disk, but is still attached to this machine: `%s volume umount %s` detaches it",
			err, v.Name, console.Self(m.cmd), shell.Quote(v.Name))
	case m.shouldKeep(exists, err) && m.encrypted():
		return fmt.Errorf("%w\nvolume %s is incomplete, unless another command is importing into it: run `%s volume umount %s`, "+
			"then delete the volume", err, v.Name, console.Self(m.cmd), shell.Quote(v.Name))
	case m.shouldKeep(exists, err):
		return fmt.Errorf(
			"%w\nvolume %s is incomplete: repeat the command to resume the copy, or run `%s volume umount %s` and delete the volume",
			err, v.Name, console.Self(m.cmd), shell.Quote(v.Name))
	}
	deleteErr := m.withTimeout(func(ctx context.Context) error {
		return errors.Join(m.client.Unmount(ctx, v, ""), m.client.Delete(ctx, v))
	})
	if deleteErr != nil {
		deleteErr = fmt.Errorf("delete the incomplete volume %s: %w", v.Name, deleteErr)
	}
	return errors.Join(err, deleteErr)
}

// fillDevice attaches the volume to this machine, and writes to its device.
func (m *volumeFromImage) fillDevice(v csiclient.Volume) error {
	folder, err := os.MkdirTemp("", "holdfast-import-*")
	if err != nil {
		return err
	}
	device := filepath.Join(folder, "device")
	err = m.withTimeout(func(ctx context.Context) error {
		return m.client.Mount(ctx, v, csiclient.MountOptions{Target: device, Block: true, Temporary: true})
	})
	if err == nil {
		progress := console.NewProgressBar(m.cmd.ErrOrStderr(), "written")
		if err = vdisk.Fill(m.cmd.Context(), m.image, device, progress.Show); err == nil {
			err = m.image.CheckUnchanged()
		}
		m.filled = err == nil
		progress.Close()
	}
	err = errors.Join(err, m.withTimeout(func(ctx context.Context) error { return m.client.Unmount(ctx, v, device) }))
	return errors.Join(err, os.RemoveAll(folder))
}
