package machines

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/tests/loop"
)

const byID = "/dev/disk/by-id"

// disk adds a blank loop device with a size such as "2GiB", and returns a name below /dev/disk/by-id that only this machine has. The disk
// survives power cuts.
func (m *machine) disk(size string) string {
	l := m.lab
	l.t.Helper()
	file, err := os.CreateTemp(l.dir, m.name+"-disk") // not in m.home, whose loop devices a power cut detaches
	l.must(err)
	l.must(file.Close())
	if out, err := exec.Command("truncate", "--size", size, file.Name()).CombinedOutput(); err != nil {
		l.t.Fatalf("truncate: %v\n%s", err, out)
	}
	device, err := loop.Attach(file.Name())
	l.must(err)
	name := "holdfast-test-" + filepath.Base(file.Name())
	l.must(os.Symlink(device, filepath.Join(m.home, "by-id", name)))
	return filepath.Join(byID, name)
}

// startAgent starts an agent for a disk of the lab, which the supervisor's agent ignores.
func (m *machine) startAgent(disk string) {
	m.lab.t.Helper()
	m.start("", "holdfastd", "agent", "--data-dir", m.dir, "--min-size", "1GiB", "--metrics-listen", "127.0.0.1:0", "--node-id", m.name,
		"--device", strings.TrimSpace(m.must("realpath", disk)))
}

// startAgentFor starts an agent for a disk, and waits until `osd list` contains listed.
func (m *machine) startAgentFor(disk, listed string) {
	m.lab.t.Helper()
	m.startAgent(disk)
	m.lab.eventually(settleLimit, "the new agent responds", func() (bool, string) {
		agents, _, _ := m.run("pgrep", "--list-full", "--full", "^[^ ]*holdfastd agent ")
		if strings.Count(agents, "\n") != 1 || !strings.Contains(agents, "--min-size 1GiB") { // the supervisor's agent responds until it stops
			return false, agents
		}
		stdout, stderr, _ := m.run("holdfast", "osd", "list")
		return strings.Contains(stdout, listed), stdout + stderr
	})
}

// addSystemDisks gives each machine's directory a file system of its own, which a test can fill. It reboots the machines.
func (l *lab) addSystemDisks() {
	l.t.Helper()
	for _, m := range l.machines {
		m.off()
		image := filepath.Join(l.dir, m.name+"-system")
		out, err := exec.Command("sh", "-c", `truncate --size 16G "$0" && mkfs.ext4 -q -m 0 -E lazy_journal_init -d "$1" "$0" &&
			mount -o loop,noinit_itable "$0" "$1"`, image, m.home).CombinedOutput()
		if err != nil {
			l.t.Fatalf("mount a system disk: %v\n%s", err, out)
		}
		l.mounts = append(l.mounts, m.home)
	}
	for _, m := range l.machines {
		m.on()
	}
}
