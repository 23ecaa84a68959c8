package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

// TestDaemonsThatWaitForARemovedMonitorRestart covers the daemons of the supervisor and an OSD of the agent.
func TestDaemonsThatWaitForARemovedMonitorRestart(t *testing.T) {
	l := longLab(t, 1)
	m1 := l.m(1)
	m1.up("--osds", "2", "--osd-size", "1GiB", "--mons", "3", "--agent=false", "--ceph-addr", m1.address)
	m1.invite()
	disk := m1.disk("2GiB")
	m1.startAgentFor(disk, "STATE")
	m1.holdfast("osd", "prepare", disk, "--yes")
	working := m1.pidOf("osd.0")
	stuck := []string{"osd.1", "osd.2", "mgr.x", "mds.a"}
	for _, name := range stuck {
		m1.restartWithUnreachableMonitor(name)
	}
	m1.ceph("mon", "remove", "c")
	l.eventually(settleLimit, "the supervisor has restarted the daemons", func() (bool, string) {
		log, _ := os.ReadFile(filepath.Join(m1.dir, "log", "holdfastd.log"))
		return strings.Count(string(log), "killed a daemon that may wait") == len(stuck), string(log[max(0, len(log)-4000):])
	})
	l.eventually(settleLimit, "all OSDs are up", func() (bool, string) {
		stat := m1.ceph("osd", "stat")
		return strings.HasPrefix(stat, "3 osds: 3 up"), stat
	})
	l.eventually(settleLimit, "the manager and the MDS serve CephFS volumes", func() (bool, string) {
		_, stderr, err := m1.run("ceph", "fs", "subvolumegroup", "ls", "cephfs")
		return err == nil, stderr
	})
	m1.holdfast("volume", "create", "shared", "--type", "cephfs", "--size", "64MiB")
	if m1.pidOf("osd.0") != working {
		t.Error("an OSD that worked was restarted")
	}
}

// restartWithUnreachableMonitor makes a daemon's next process wait for a monitor that does not exist. Later processes start normally.
func (m *machine) restartWithUnreachableMonitor(name string) {
	l := m.lab
	l.t.Helper()
	kind, id, _ := strings.Cut(name, ".")
	program := "ceph-" + kind
	wrapper := filepath.Join(m.bin, program)
	script := fmt.Sprintf("#!/bin/bash\n[ \"$1\" = --foreground ] && rm \"$0\" && export CEPH_ARGS='--mon-host v2:%s:1'\n"+
		"exec -a %s /usr/bin/%[2]s \"$@\"\n", m.address, program)
	l.must(executable.Write(wrapper, []byte(script)))
	m.must("pkill", "-KILL", "-f", "^"+program+" .* --id "+id+"$") // the agent does not record its OSDs
	l.eventually(settleLimit, name+" has restarted", func() (bool, string) {
		_, err := os.Stat(wrapper)
		return err != nil, wrapper + " has not run"
	})
}
