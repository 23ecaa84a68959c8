package nas

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// A volume is mounted through these layers:
//
//	disk         opened read-only and exclusively
//	loop device  read-only. Unlike the read-only flag of other block devices, it also rejects the kernel's own writes.
//	member       a linear map of the partition
//	overlay      a snapshot in memory. md writes its bitmap even in a read-only array, and drops a member whose write fails.
//	array        assembled read-only by mdadm
//	volume       a read-only map, built without LVM, so that this machine may have a volume group of the same name
const (
	overlaySize  = 64 << 20
	overlayChunk = 256 // in sectors
)

// Check returns an error if Mount cannot start the set.
func (m Machine) Check(s *Set) error {
	if len(m.mapped(prefix+s.ID)) > 0 {
		return fault.New(fault.Exists, "the arrays of the %s are already started: run `holdfast disks umount %s` first", s, shell.Quote(s.ID))
	}
	if len(s.Mounts) > 0 {
		return fault.New(fault.Busy, "this machine has mounted the %s at %s: unmount it first", s, strings.Join(s.Mounts, ", "))
	}
	var quotedSteps []string
	for _, device := range m.withHolders(s.holders()) {
		if stop := m.stopCommand(device); stop.Name != "" {
			quotedSteps = append(quotedSteps, shell.Join(append([]string{stop.Name}, stop.Args...)...))
		}
	}
	if len(quotedSteps) > 0 {
		return fault.New(fault.Busy, "this machine has started the arrays of the %s (udev does this for every attached disk). Stop the arrays, "+
			"then repeat the command: %s", s, strings.Join(quotedSteps, "; "))
	}
	return nil
}

// Mount mounts each volume of the set read-only in its own directory below dir. It records the results in the set's arrays and volumes: a
// problem with one of them is not an error. A volume that cannot be mounted keeps its device, for other tools.
func (m Machine) Mount(ctx context.Context, s *Set, dir string) (err error) {
	if err := m.Check(s); err != nil {
		return err
	}
	if err := m.hideFromUdev(ctx); err != nil {
		return err
	}
	loops, err := m.reserve(s) // this also keeps a concurrent Mount from reaching the cleanup below
	if err != nil {
		closeAll(loops)
		return err
	}
	defer func() {
		closeAll(loops)
		if err != nil || !slices.ContainsFunc(s.Volumes, func(v *Volume) bool { return v.Device != "" }) {
			err = errors.Join(err, m.Unmount(context.WithoutCancel(ctx), s.ID))
		}
	}()
	devices, err := m.startArrays(ctx, s, loops)
	defer closeAll(devices)
	if err != nil {
		return err
	}
	s.readVolumes(func(a *Array) io.ReaderAt { return devices[a] })
	taken := map[string]bool{}
	for i, v := range s.Volumes {
		if len(v.segments) == 0 {
			continue
		}
		device, err := m.createMap(ctx, fmt.Sprintf("%s%s-v%d", prefix, s.ID, i), v.table(devices), "--readonly")
		if err != nil {
			v.Problem = err.Error()
			continue
		}
		name := unsafeInName.ReplaceAllString(v.Name, "-")
		for taken[name] {
			name += "_"
		}
		v.Device, taken[name] = device, true
		if v.Problem == "" {
			s.mountVolume(v, filepath.Join(dir, name))
		}
	}
	return ctx.Err()
}

var unsafeInName = regexp.MustCompile(`[^A-Za-z0-9_+]`)

func closeAll[K comparable](files map[K]*os.File) {
	for _, file := range files {
		_ = file.Close()
	}
}

// reserve returns a read-only loop device for each disk, keyed by disk name. The caller must close the devices, even after an error.
func (m Machine) reserve(s *Set) (map[string]*os.File, error) {
	loops := map[string]*os.File{}
	for _, d := range s.disks {
		file, err := m.Scanner.Reserve(d)
		if errors.Is(err, unix.EBUSY) {
			return loops, fault.New(fault.Busy, "disk %s is in use: `holdfast disks list` shows what is using it", d.Name)
		} else if err != nil {
			return loops, fmt.Errorf("open disk %s: %w", d.Name, err)
		}
		loop, err := attachLoop(file, sector) // the smallest sector size works with every file system
		_ = file.Close()
		if err != nil {
			return loops, err
		}
		loops[d.Name] = loop
	}
	return loops, nil
}

// startArrays starts the arrays that contain data, and opens their devices.
func (m Machine) startArrays(ctx context.Context, s *Set, loops map[string]*os.File) (map[*Array]*os.File, error) {
	devices := map[*Array]*os.File{}
	for i, a := range s.Arrays {
		if a.System || a.Problem != "" {
			continue
		}
		name := fmt.Sprintf("%s%s-a%d", prefix, s.ID, i)
		var overlays []string
		for slot, part := range a.members {
			if part == nil {
				continue
			}
			overlay, err := m.createOverlay(ctx, fmt.Sprintf("%s-m%d", name, slot), loops[part.disk.Name], part)
			if err != nil {
				return devices, err
			}
			overlays = append(overlays, overlay)
		}
		if device, err := m.assemble(ctx, name, a, overlays); err != nil {
			a.Problem = err.Error()
		} else {
			devices[a] = device
		}
	}
	return devices, nil
}

func (m Machine) createOverlay(ctx context.Context, name string, loop *os.File, part *member) (string, error) {
	table := fmt.Sprintf("0 %d linear %s %d\n", part.size/sector, loop.Name(), part.start/sector)
	origin, err := m.createMap(ctx, name, table, "--readonly")
	if err != nil {
		return "", err
	}
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return "", fmt.Errorf("create an overlay: %w", err)
	}
	memory := os.NewFile(uintptr(fd), name)
	defer memory.Close()
	if err := memory.Truncate(overlaySize); err != nil {
		return "", fmt.Errorf("create an overlay: %w", err)
	}
	store, err := attachLoop(memory, sector)
	if err != nil {
		return "", err
	}
	defer store.Close()
	table = fmt.Sprintf("0 %d snapshot %s %s N %d\n", part.size/sector, origin, store.Name(), overlayChunk)
	overlay, err := m.createMap(ctx, name+"-overlay", table)
	if err != nil && isUdevRunning() {
		m.reclaimFromUdev(ctx, name)
		return m.createMap(ctx, name+"-overlay", table)
	}
	return overlay, err
}

// createMap creates a device-mapper device and returns its path.
func (m Machine) createMap(ctx context.Context, name, table string, flags ...string) (string, error) {
	create := command.Cmd{Name: "dmsetup", Args: append([]string{"create", name}, flags...), Stdin: strings.NewReader(table)}
	if _, err := m.Run.Run(ctx, create); err != nil {
		return "", fmt.Errorf("create device %s: %w", name, err)
	}
	return "/dev/mapper/" + name, nil
}

// assemble starts an array and opens its device.
func (m Machine) assemble(ctx context.Context, name string, a *Array, overlays []string) (*os.File, error) {
	args := []string{"--assemble", "/dev/md/" + name, "--config=none", "--readonly", "--run"}
	if a.isDirtyAndDegraded() {
		args = append(args, "--force") // marks the array as clean, in the overlays
	}
	if _, err := m.Run.Run(ctx, command.Cmd{Name: "mdadm", Args: append(args, overlays...)}); err != nil {
		return nil, err
	}
	for _, device := range m.withHolders(m.mapped(name + "-")) {
		if m.attribute(device, "md/level") != "" {
			a.Size = storage.Bytes(parseNumber(m.attribute(device, "size")) * sector)
			return os.Open("/dev/" + device)
		}
	}
	return nil, fault.New(fault.NotFound, "mdadm has not started the array: see `dmesg`")
}

// table returns the volume's table for device-mapper.
func (v *Volume) table(devices map[*Array]*os.File) string {
	var table strings.Builder
	var at int64
	for _, s := range v.segments {
		target := "linear"
		if len(s.stripes) > 1 {
			target = fmt.Sprintf("striped %d %d", len(s.stripes), s.stripeSize/sector)
		}
		fmt.Fprintf(&table, "%d %d %s", at/sector, s.size/sector, target)
		for _, stripe := range s.stripes {
			fmt.Fprintf(&table, " %s %d", devices[stripe.array].Name(), stripe.offset/sector)
		}
		table.WriteByte('\n')
		at += s.size
	}
	return table.String()
}

func (s *Set) mountVolume(v *Volume, dir string) {
	if v.FileSystem == "" {
		v.Problem = "its first sectors cannot be read: see `dmesg`"
		return
	}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		v.Problem = fmt.Sprintf("the directory %s is not empty: choose another directory", dir)
		return
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		v.Problem = err.Error()
		return
	}
	var err error
	for _, options := range mountOptions(v.FileSystem) {
		if err = unix.Mount(v.Device, dir, v.FileSystem, unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV, options); err == nil {
			v.Mount, s.Mounts = dir, append(s.Mounts, dir)
			return
		}
	}
	_ = os.Remove(dir)
	v.Problem = explainRejection(s.Kind, v, err)
}

// explainRejection explains an error of mount(2), which leaves the details in the kernel's log.
func explainRejection(kind string, v *Volume, err error) string {
	if errors.Is(err, unix.ENODEV) {
		return fmt.Sprintf("this kernel has no driver for %s", v.FileSystem)
	}
	text := fmt.Sprintf("the kernel rejects its %s file system (%v), and `dmesg` shows why", v.FileSystem, err)
	if v.FileSystem != "btrfs" {
		return text
	}
	if kind == Synology {
		text += ". Synology sets btrfs flags that newer kernels report as a corrupt leaf or as unknown flags, although the data is intact. " +
			"Synology users report that Ubuntu's kernel 4.15.0-108 mounts such volumes"
	}
	return text + fmt.Sprintf(". To copy the files without mounting, try `btrfs restore %s DIRECTORY`", shell.Quote(v.Device))
}
