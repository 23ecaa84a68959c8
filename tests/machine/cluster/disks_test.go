package cluster

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/loop"
)

const byID = "/dev/disk/by-id"

// disk adds a blank loop device with a size such as "2GiB", and returns a name below /dev/disk/by-id that only this machine has. The disk
// survives power cuts.
func (m *machine) disk(size string) string {
	m.lab.t.Helper()
	return m.diskIn(m.lab.dir, size) // not in m.home, whose loop devices a power cut detaches
}

// separateDisk is like disk, but in memory. The status rightly counts all files on the host's disk as one disk.
func (m *machine) separateDisk(size string) string {
	l := m.lab
	l.t.Helper()
	dir, err := os.MkdirTemp(l.dir, "memory")
	l.must(err)
	l.must(unix.Mount("tmpfs", dir, "tmpfs", 0, ""))
	l.mounts = append(l.mounts, dir)
	return m.diskIn(dir, size)
}

func (m *machine) diskIn(dir, size string) string {
	l := m.lab
	l.t.Helper()
	file, err := os.CreateTemp(dir, m.name+"-disk")
	l.must(err)
	l.must(file.Close())
	if out, err := exec.Command("truncate", "--size", size, file.Name()).CombinedOutput(); err != nil {
		l.t.Fatalf("truncate: %v\n%s", err, out)
	}
	device, err := loop.Attach(file.Name())
	l.must(err)
	name := "holdfast-test-" + filepath.Base(file.Name())
	l.must(os.Symlink(device, filepath.Join(m.home, "by-id", name)))
	names, err := os.Open(filepath.Join(m.home, "by-id"))
	l.must(err)
	l.must(errors.Join(names.Sync(), names.Close()))
	return filepath.Join(byID, name)
}

// startAgent starts an agent for disks of the lab, which the supervisor's agent ignores.
func (m *machine) startAgent(disks ...string) {
	m.lab.t.Helper()
	args := []string{"holdfastd", "agent", "--data-dir", m.dir, "--min-size", "1GiB", "--metrics-listen", "127.0.0.1:0", "--node-id", m.name}
	for _, disk := range disks {
		args = append(args, "--device", strings.TrimSpace(m.must("realpath", disk)))
	}
	if m.lab.coordinatesAgents {
		dir := filepath.Join(m.dir, "coordinator")
		args = append(args, "--coordinators", "file:"+filepath.Join(dir, "admin", "endpoints"), "--certs", filepath.Join(dir, "agent"))
	}
	m.start("", args...)
}

// startAgentFor starts an agent for a disk and any more, and waits until `osd list` contains listed.
func (m *machine) startAgentFor(disk, listed string, more ...string) {
	m.lab.t.Helper()
	m.startAgent(append(more, disk)...)
	m.lab.eventually(settleLimit, "the new agent responds", func() (bool, string) {
		agents, _, _ := m.run("pgrep", "--list-full", "--full", "^[^ ]*holdfastd agent ")
		if strings.Count(agents, "\n") != 1 || !strings.Contains(agents, "--min-size 1GiB") { // the supervisor's agent responds until it stops
			return false, agents
		}
		stdout, stderr, _ := m.run("holdfast", "osd", "list")
		return strings.Contains(stdout, listed), stdout + stderr
	})
}

// addSystemDisks gives each machine's directory a file system of its own. A test can fill it, and a power cut loses what was not synced
// there. It reboots the machines.
func (l *lab) addSystemDisks() {
	l.t.Helper()
	for _, m := range l.machines {
		m.off()
		m.systemDisk = filepath.Join(l.dir, m.name+"-system")
		m.onHost(`truncate --size 16G "$0" && mkfs.ext4 -q -m 0 -E lazy_journal_init -d "$1" "$0"`)
		m.mountSystemDisk()
		l.mounts = append(l.mounts, m.home)
	}
	for _, m := range l.machines {
		m.on()
	}
}

// onHost runs a script that gets the image of the system disk and its mount point.
func (m *machine) onHost(script string) {
	m.lab.t.Helper()
	if out, err := exec.Command("sh", "-c", script, m.systemDisk, m.home).CombinedOutput(); err != nil {
		m.lab.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// mountSystemDisk turns off ext4's flush after a rename, which would hide a missing fsync. It uses a new loop device, because a machine
// that is just booting may still have a copy of the last mount. That device goes away with its last mount.
func (m *machine) mountSystemDisk() {
	m.lab.t.Helper()
	device, err := loop.Attach(m.systemDisk)
	m.lab.must(err)
	m.onHost(`mount -o noinit_itable,noauto_da_alloc ` + device + ` "$1" && losetup --detach ` + device)
}

// stopSystemDisk makes the file system fail without writing its journal or its dirty pages.
func (m *machine) stopSystemDisk() error {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN
	root, err := os.Open(m.home)
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlSetPointerInt(int(root.Fd()), shutdown, noLogFlush), root.Close())
}
