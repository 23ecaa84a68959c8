package inspect

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/raw"
)

// growLVM grows a physical volume, one of its logical volumes and that volume's file system, in a raw file that contains the partition.
// LVM's tools only change the metadata and only see the file's loop device. Nothing is activated, so a local group with the same name is
// not affected. The file system is grown in a separate file, and the changes are copied back. The second result is the command that must
// still be run in the virtual machine.
func (t Tool) growLVM(ctx context.Context, file, name string) (kind, left string, err error) {
	before, err := readGroupFile(file)
	if err != nil {
		return "", "", err
	}
	grows, err := before.Pick(name)
	if err != nil {
		return "", "", fmt.Errorf("%w: %w", errGrowInGuest, err)
	}
	kind = grows.Content
	if err := t.growVolume(ctx, file, before.Name+"/"+grows.Name); err != nil {
		return kind, "", err
	}
	_, left = WayOf(kind, "/dev/"+before.Name+"/"+grows.Name)
	after, err := readGroupFile(file)
	if err != nil {
		return kind, left, err
	}
	if grows, err = after.Pick(grows.Name); err != nil {
		return kind, left, err
	}
	work := file + ".volume"
	defer func() { _ = os.Remove(work) }()
	if err := extract(file, work, after, grows); err != nil {
		return kind, left, err
	}
	if err := t.growFileSystem(ctx, work, kind); err != nil {
		return kind, left, err
	}
	return kind, left, writeBack(file, work, grows)
}

var errGrowInGuest = errors.New("the volume must be grown inside the virtual machine")

func readGroupFile(path string) (*Group, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	disk, err := raw.New(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	g, err := ReadGroup(disk)
	return g, errors.Join(err, disk.Close())
}

// growVolume extends the physical volume to the partition, and the logical volume to all free space.
func (t Tool) growVolume(ctx context.Context, file, volume string) error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("%w: LVM's tools need root", errCannotMount)
	}
	own, err := os.MkdirTemp("", "holdfast-lvm-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(own) }()
	return t.onLoop(ctx, file, func(device string) error {
		only := fmt.Sprintf(`["a|^%s$|","r|.*|"]`, device)
		config := fmt.Sprintf("devices{filter=%[1]s global_filter=%[1]s use_devicesfile=0 obtain_device_list_from_udev=0} "+
			"global{locking_dir=%[2]q} backup{backup=0 archive=0} activation{monitoring=0 udev_sync=0 udev_rules=0}", only, own)
		lvm := func(args ...string) error {
			_, err := t.Run.Run(ctx, command.Cmd{
				Name: "lvm", Args: append([]string{args[0], "--driverloaded", "n", "--config", config}, args[1:]...),
				Env: []string{"LVM_SYSTEM_DIR=" + own, "LVM_SUPPRESS_FD_WARNINGS=1"},
			})
			if err != nil && command.ExitCode(err) < 0 && ctx.Err() == nil {
				return fmt.Errorf("%w: %w", errNoTool, err)
			}
			return err
		}
		if err := lvm("pvresize", device); err != nil {
			return err
		}
		if g, err := readGroupFile(file); err != nil || g.Free == 0 {
			return err
		}
		return lvm("lvextend", "--extents", "+100%FREE", volume)
	})
}

// extract copies a volume to a sparse file.
func extract(file, work string, g *Group, v Logical) (err error) {
	in, err := os.Open(file)
	if err != nil {
		return err
	}
	disk, err := raw.New(in)
	if err != nil {
		return errors.Join(err, in.Close())
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	out, err := os.OpenFile(work, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	if err := out.Truncate(v.Size); err != nil {
		return err
	}
	return eachData(g.Disk(disk, v), func(p []byte, off int64) error {
		for _, piece := range content.Pack(p, 4096, nil) {
			if _, err := out.WriteAt(piece.Data, off+int64(piece.At)); err != nil {
				return err
			}
		}
		return nil
	})
}

// writeBack copies the changed blocks back into the partition's file. Ranges that are holes in both files are not read.
func writeBack(file, work string, v Logical) (err error) {
	in, err := os.Open(filepath.Clean(work))
	if err != nil {
		return err
	}
	grown, err := raw.New(in)
	if err != nil {
		return errors.Join(err, in.Close())
	}
	defer func() { err = errors.Join(err, grown.Close()) }()
	out, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	info, err := out.Stat()
	if err != nil {
		return err
	}
	// resize2fs truncates its file to the size of the file system.
	now, was := content.Resized(grown, v.Size), raw.Shared(out, 0, info.Size())
	for _, s := range v.segments {
		err := content.Diff(content.Section(now, s.at, s.length), content.Section(was, s.from, s.length), func(p []byte, off int64) error {
			_, err := out.WriteAt(p, s.from+off)
			return err
		})
		if err != nil {
			return fmt.Errorf("copy the grown volume into the partition: %w", err)
		}
	}
	return out.Sync()
}

// copyStep is the number of bytes copied at a time.
const copyStep = 1 << 20

// eachData calls fn for the Data spans of a disk, in chunks.
func eachData(d content.Disk, fn func(p []byte, off int64) error) error {
	buffer := make([]byte, copyStep)
	return content.Each(d, func(s content.Span) error {
		for off := s.Offset; s.Kind == content.Data && off < s.End(); off += copyStep {
			p := buffer[:min(copyStep, s.End()-off)]
			if n, err := d.ReadAt(p, off); n < len(p) {
				return fault.New(fault.Unavailable, "read the data at offset %d: %w", off, err)
			}
			if err := fn(p, off); err != nil {
				return err
			}
		}
		return nil
	})
}
