package cluster

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// must runs a program that must succeed, and returns its standard output.
func (m *machine) must(args ...string) string {
	m.lab.t.Helper()
	stdout, stderr, err := m.run(args...)
	if err != nil {
		m.lab.t.Fatalf("%s: %s: %v\n%s%s", m.name, strings.Join(args, " "), err, stdout, stderr)
	}
	return stdout
}

func (m *machine) holdfast(args ...string) string {
	m.lab.t.Helper()
	return m.must(append([]string{"holdfast"}, args...)...)
}

// ceph runs Ceph's CLI as client.admin.
func (m *machine) ceph(args ...string) string {
	m.lab.t.Helper()
	return m.must(append([]string{"ceph"}, args...)...)
}

// refused runs a holdfast subcommand that must fail with the wanted text.
func (m *machine) refused(wantInStderr string, args ...string) {
	m.lab.t.Helper()
	stdout, stderr, err := m.run(append([]string{"holdfast"}, args...)...)
	var exit *exec.ExitError
	if !errors.As(err, &exit) || !strings.Contains(stderr, wantInStderr) {
		m.lab.t.Fatalf("%s: holdfast %q was not refused with %q: %v\n%s%s", m.name, args, wantInStderr, err, stdout, stderr)
	}
}

// status ignores the exit code of `holdfast status`, which reflects the cluster's health. It fails the test if there is no JSON.
func (m *machine) status() statusapi.Status {
	m.lab.t.Helper()
	stdout, stderr, exit := m.run("holdfast", "status", "-o", "json")
	var status statusapi.Status
	if err := json.Unmarshal([]byte(stdout), &status); err != nil {
		m.lab.t.Fatalf("%s: holdfast status: %v\n%s%s", m.name, errors.Join(exit, err), stdout, stderr)
	}
	return status
}

// kill sends SIGKILL to "supervisor" or to the daemon with the record DIR/run/NAME.pid, and waits until that process has exited.
func (m *machine) kill(name string) {
	m.lab.t.Helper()
	pid := m.pidOf(name)
	m.must("sh", "-c", "kill -KILL "+pid)
	m.lab.eventually(exitLimit, name+" of "+m.name+" has exited", func() (bool, string) {
		_, err := os.Stat(m.path("/proc/" + pid))
		return err != nil, "process " + pid + " exists"
	})
}

// pidOf returns a process ID in the machine's namespace. The supervisor has no record, so pidOf finds it by its command line.
func (m *machine) pidOf(name string) string {
	m.lab.t.Helper()
	pids, want := "[0-9]*", "holdfastd\x00standalone\x00"
	if name != "supervisor" {
		data, err := os.ReadFile(filepath.Join(m.dir, "run", name+".pid"))
		m.lab.must(err)
		var record process.Process
		m.lab.must(json.Unmarshal(data, &record))
		pids, want = strconv.Itoa(record.PID), strings.Join(record.Args, "\x00")
	}
	files, _ := filepath.Glob(m.path("/proc/" + pids + "/cmdline"))
	for _, file := range files {
		if line, _ := os.ReadFile(file); strings.Contains(string(line), want) {
			return filepath.Base(filepath.Dir(file))
		}
	}
	m.lab.t.Fatalf("%s does not run on %s", name, m.name)
	return ""
}
