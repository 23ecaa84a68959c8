package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// meter measures the CPU time of all processes of a part, including those it leaves behind, by putting them in one cgroup.
type meter struct {
	group *os.File // the cgroup's directory; nil if cgroups are unavailable
	spent time.Duration
}

// newMeter creates the cgroup, or reuses one from an earlier run.
func newMeter(part string) *meter {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return &meter{}
	}
	for line := range strings.Lines(string(mounts)) {
		if fields := strings.Fields(line); len(fields) > 2 && fields[2] == "cgroup2" {
			m, dir := &meter{}, filepath.Join(unescape(fields[1]), "holdfast-test-"+part)
			if err := os.Mkdir(dir, 0o755); err == nil || os.IsExist(err) {
				m.group, _ = os.Open(dir) // nil after an error
			}
			m.spent, _ = m.read()
			return m
		}
	}
	return &meter{}
}

// read returns the CPU time that the cgroup has used since its creation.
func (m *meter) read() (time.Duration, error) {
	if m.group == nil {
		return 0, os.ErrNotExist
	}
	data, err := os.ReadFile(filepath.Join(m.group.Name(), "cpu.stat"))
	if err != nil {
		return 0, fmt.Errorf("read processor time: %w", err)
	}
	line, _, _ := bytes.Cut(data, []byte("\n"))
	micros, err := strconv.ParseInt(strings.TrimPrefix(string(line), "usage_usec "), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("read processor time: %w", err)
	}
	return time.Duration(micros) * time.Microsecond, nil
}

// end returns the CPU time that the part used, or 0 if unknown.
func (m *meter) end() time.Duration {
	spent, err := m.read()
	if err != nil {
		return 0
	}
	m.group.Close()
	_ = os.Remove(m.group.Name()) // fails while the cgroup has processes
	return spent - m.spent
}
