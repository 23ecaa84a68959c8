package nas

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// prefix is the start of each device-mapper device's name, and is followed by the set's ID. These names are the only record of a mount,
// so nothing is left after a reboot, and Unmount can clean up after a Mount that was killed.
const prefix = "hfnas-"

// attribute returns a file in a block device's sysfs directory, or "".
func (m Machine) attribute(device, name string) string {
	data, _ := os.ReadFile(filepath.Join(m.Root, "sys/class/block", device, name))
	return strings.TrimSpace(string(data))
}

// mapped returns the kernel names of the device-mapper devices whose names start with the given text.
func (m Machine) mapped(start string) (devices []string) {
	entries, _ := os.ReadDir(filepath.Join(m.Root, "sys/block"))
	for _, entry := range entries {
		if strings.HasPrefix(m.attribute(entry.Name(), "dm/name"), start) {
			devices = append(devices, entry.Name())
		}
	}
	return devices
}

func (m Machine) holders(device string) (names []string) {
	entries, _ := os.ReadDir(filepath.Join(m.Root, "sys/class/block", device, "holders"))
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

// withHolders returns the devices and all devices that are built on them. A device comes after its holders.
func (m Machine) withHolders(devices []string) (all []string) {
	var visit func(string)
	visit = func(device string) {
		if slices.Contains(all, device) {
			return
		}
		for _, holder := range m.holders(device) {
			visit(holder)
		}
		all = append(all, device)
	}
	for _, device := range devices {
		visit(device)
	}
	return all
}

// mountsOf returns the mount points of the devices, the latest first.
func (m Machine) mountsOf(devices []string) (points []string) {
	file, err := os.Open(filepath.Join(m.Root, "proc/self/mountinfo"))
	if err != nil {
		return nil // the scanner reports this
	}
	defer file.Close()
	mounts, _ := mountinfo.GetMountsFromReader(file, nil)
	for _, device := range devices {
		number := m.attribute(device, "dev")
		sources := []string{"/dev/" + device, "/dev/mapper/" + m.attribute(device, "dm/name")} // btrfs reports its own numbers
		for _, mount := range slices.Backward(mounts) {
			if fmt.Sprintf("%d:%d", mount.Major, mount.Minor) == number || slices.Contains(sources, mount.Source) {
				points = append(points, mount.Mountpoint)
			}
		}
	}
	return points
}

// findMounts fills in Set.Mounts, and reports whether Mount has created devices for the set.
func (m Machine) findMounts(s *Set) bool {
	own := m.mapped(prefix + s.ID)
	s.Mounts = m.mountsOf(m.withHolders(slices.Concat(own, s.holders())))
	return len(own) > 0
}

func (s *Set) holders() (names []string) {
	for _, d := range s.disks {
		names = append(names, d.Holders...)
	}
	return names
}

// stopCommand returns the command that removes an array or a device-mapper device. Its name is empty for other devices.
func (m Machine) stopCommand(device string) command.Cmd {
	if name := m.attribute(device, "dm/name"); name != "" {
		return command.Cmd{Name: "dmsetup", Args: []string{"remove", "--retry", name}}
	}
	if strings.HasPrefix(device, "md") {
		return command.Cmd{Name: "mdadm", Args: []string{"--stop", "/dev/" + device}}
	}
	return command.Cmd{}
}

// Started returns the IDs of the sets for which Mount has created devices, even if their disks are gone.
func (m Machine) Started() (ids []string) {
	for _, device := range m.mapped(prefix) {
		id, _, _ := strings.Cut(strings.TrimPrefix(m.attribute(device, "dm/name"), prefix), "-")
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Mounts returns the mount points that Unmount would unmount.
func (m Machine) Mounts(id string) []string { return m.mountsOf(m.withHolders(m.mapped(prefix + id))) }

// Unmount unmounts a set and removes its devices, including volumes that udev has activated on them. It may be repeated.
func (m Machine) Unmount(ctx context.Context, id string) error {
	for _, point := range m.Mounts(id) {
		if err := unix.Unmount(point, 0); errors.Is(err, unix.EBUSY) {
			return fault.New(fault.Busy, "%s is in use: leave the directory, stop the programs that read it, and repeat the command", point)
		} else if err != nil {
			return fmt.Errorf("unmount %s: %w", point, err)
		}
		_ = os.Remove(point)
	}
	for _, device := range m.withHolders(m.mapped(prefix + id)) {
		if _, err := m.Run.Run(ctx, m.stopCommand(device)); err != nil {
			return fmt.Errorf("remove device %s of NAS %s: %w", device, id, err)
		}
	}
	if isUdevRunning() { // a loop device keeps its disk reserved while udev probes it
		m.waitForUdev(ctx)
	}
	return nil
}

// attachLoop attaches a loop device to a file. The device is read-only if the file is. It detaches itself when the returned file is closed
// and no other device uses it.
func attachLoop(backing *os.File, sectorSize int) (*os.File, error) {
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, fault.New(fault.Unsupported, "loop devices are unavailable: run `modprobe loop`: %w", err)
	}
	defer control.Close()
	config := unix.LoopConfig{Fd: uint32(backing.Fd()), Size: uint32(sectorSize), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	for range 20 { // another process may take the free device first
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("find a free loop device: %w", err)
		}
		loop, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", number), os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		if err = unix.IoctlLoopConfigure(int(loop.Fd()), &config); err == nil {
			return loop, nil
		}
		_ = loop.Close()
		if !errors.Is(err, unix.EBUSY) {
			return nil, fmt.Errorf("attach a loop device to %s: %w", backing.Name(), err)
		}
	}
	return nil, fault.New(fault.Busy, "other processes took every free loop device: repeat the command")
}

func isUdevRunning() bool {
	_, err := os.Stat("/run/udev/control")
	return err == nil
}

// hideFromUdev keeps udev from assembling the members before Mount can, and from activating the volume groups. Its rules last until the
// next boot.
func (m Machine) hideFromUdev(ctx context.Context) error {
	if !isUdevRunning() {
		return nil
	}
	const dir, disable = "/run/udev/rules.d/", `*", ENV{DM_UDEV_DISABLE_DISK_RULES_FLAG}="1", ENV{DM_UDEV_DISABLE_OTHER_RULES_FLAG}="1"` + "\n"
	err := errors.Join(
		os.MkdirAll(dir, 0o755),
		os.WriteFile(dir+"12-holdfast-nas.rules", []byte(`ATTR{dm/name}=="`+prefix+disable), 0o644),   // before dm's rules probe
		os.WriteFile(dir+"68-holdfast-nas.rules", []byte(`ENV{MD_DEVNAME}=="`+prefix+disable), 0o644), // between md's rules and LVM's
	)
	if err == nil {
		_, err = m.Run.Run(ctx, command.Cmd{Name: "udevadm", Args: []string{"control", "--reload"}})
	}
	if err != nil {
		return fmt.Errorf("install rules for udev: %w", err)
	}
	return nil
}

func (m Machine) waitForUdev(ctx context.Context) {
	_, _ = m.Run.Run(ctx, command.Cmd{Name: "udevadm", Args: []string{"settle", "--timeout=10"}})
}

// reclaimFromUdev frees a new member's device if udev has claimed it despite hideFromUdev: it waits for udev's programs, and stops an
// array that they have started on the device. The caller's next attempt reports any failure.
func (m Machine) reclaimFromUdev(ctx context.Context, member string) {
	m.waitForUdev(ctx)
	for _, device := range m.mapped(member) {
		for _, holder := range m.holders(device) {
			if strings.HasPrefix(holder, "md") {
				_, _ = m.Run.Run(ctx, m.stopCommand(holder))
			}
		}
	}
	m.waitForUdev(ctx)
}
