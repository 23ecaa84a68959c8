package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/loop"
)

// machine is one machine of a lab.
type machine struct {
	name    string
	address string
	// dir is the data directory. The test can use this path directly, also while the machine is off. The path differs between machines,
	// because `holdfast down` recognises its loop devices by the paths of their files.
	dir string
	// bin is the first directory in the PATH of the machine's commands. It starts empty.
	bin string

	lab        *lab
	number     int
	home       string  // contains dir and bin; hidden from the other machines
	systemDisk string  // the image of home, if it has a file system of its own
	boot       *holder // nil while the machine is off
	blocked    map[int]bool
	writers    int
}

func (l *lab) newMachine(number int) *machine {
	l.t.Helper()
	name := fmt.Sprintf("m%d", number)
	home := filepath.Join(l.dir, name)
	m := &machine{
		name: name, address: fmt.Sprintf("10.77.0.%d", number), dir: filepath.Join(home, "hf"), bin: filepath.Join(home, "bin"),
		lab: l, number: number, home: home, blocked: map[int]bool{},
	}
	if len(m.dir) > 48 {
		l.t.Fatalf("the data directory %s is longer than 48 bytes: set HOLDFAST_TEST_STATE to a shorter path", m.dir)
	}
	l.must(os.MkdirAll(m.bin, 0o755))
	l.must(os.Mkdir(filepath.Join(home, "by-id"), 0o755))
	return m
}

// on boots the machine with a new boot ID, empty /run and /mnt, and a connected cable. The address and the blocked ports are the same as
// before. It does not start Holdfast.
func (m *machine) on() {
	m.lab.t.Helper()
	if m.boot != nil {
		return
	}
	args := []string{m.home, m.lab.programs}
	for _, other := range m.lab.machines {
		if other != m {
			args = append(args, other.home)
		}
	}
	m.boot = m.lab.startHolder("init", unix.CLONE_NEWNET|unix.CLONE_NEWNS|unix.CLONE_NEWUTS|unix.CLONE_NEWPID, args...)
	m.connect()
}

// off cuts the power: all processes and mounts disappear at once, and the loop devices of the volumes are detached.
func (m *machine) off() {
	m.lab.t.Helper()
	if m.boot == nil {
		return
	}
	// The cable goes first. Otherwise the kernel would close each connection, which a machine without power cannot do.
	unplugged := m.lab.network.ip("link delete " + m.name)
	// While the mount namespace exists, the kernel still reports the full paths of the loop devices' files.
	mounts, err := os.Open("/proc/" + m.boot.pid() + "/ns/mnt")
	if m.systemDisk != "" {
		err = errors.Join(err, m.stopSystemDisk())
	}
	stopped := m.boot.stop()
	m.boot = nil
	detached := loop.DetachBelow(m.home, func() { _ = mounts.Close() })
	if err := errors.Join(unplugged, err, stopped, detached); err != nil {
		m.lab.t.Fatalf("power off %s: %v", m.name, err)
	}
	if m.systemDisk != "" {
		m.lab.must(unix.Unmount(m.home, unix.MNT_DETACH))
		m.mountSystemDisk()
	}
}

// running returns process 1. It fails the test if the machine is off.
func (m *machine) running() *holder {
	m.lab.t.Helper()
	if m.boot == nil {
		m.lab.t.Fatalf("%s is off", m.name)
	}
	return m.boot
}

// path returns the path by which the test reaches a file of the running machine. Absolute symbolic links resolve on the host.
func (m *machine) path(p string) string {
	m.lab.t.Helper()
	return filepath.Join("/proc", m.running().pid(), "root", p)
}
