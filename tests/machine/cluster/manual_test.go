package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestTheTutorial runs the commands of docs/tutorials/machines.md, and types each token into the next join.
func TestTheTutorial(t *testing.T) {
	l := longLab(t, 3)
	page, err := os.ReadFile("../../../docs/tutorials/machines.md")
	l.must(err)
	commands := regexp.MustCompile(`(?m)^m(\d)# (holdfast .*)$`).FindAllStringSubmatch(string(page), -1)
	if len(commands) < 10 {
		t.Fatalf("found only %d commands", len(commands))
	}
	output, status := "", ""
	for _, c := range commands {
		m, args := l.m(int(c[1][0]-'0')), strings.Fields(c[2])
		if i := slices.Index(args, "DISK"); i >= 0 {
			args[i] = m.disk("4GiB")
		}
		stdout, stderr, err := m.runInput(output, args...)
		output = stdout
		if args[1] == "status" {
			status = stdout
		}
		if err != nil {
			t.Fatalf("%s: %v\n%s%s", c[0], err, stdout, stderr)
		}
		t.Logf("%s\n%s%s", c[0], stderr, stdout)
	}
	const promised = "machines: 3, and 1 may fail"
	l.m(3).awaitSettled(3, 3, 1)
	if !strings.Contains(status, "job:") {
		t.Errorf("the status after the last join shows no job:\n%s", status)
	}
	if !strings.Contains(string(page), promised) || !strings.Contains(l.m(3).holdfast("status"), promised) {
		t.Errorf("the page and the status do not both say %q", promised)
	}
}

// TestAReleasedClusterGrows starts the data directories of the released versions that had no members, and lets a machine join.
func TestAReleasedClusterGrows(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, commit := range []string{released.Commit, released.Second, released.Third} {
		t.Run(commit, func(t *testing.T) {
			old := filepath.Join(released.ProgramsOf(t, commit), "holdfast")
			l := newLab(t, 2)
			m1, m2 := l.m(1), l.m(2)
			m1.must(old, "up", "--data-dir", m1.dir, "--osds", "1", "--osd-size", "1GiB")
			m1.must(old, "volume", "create", "data", "--size", "64MiB", "--data-dir", m1.dir)
			m1.must(old, "volume", "mount", "data", "/mnt/data", "--data-dir", m1.dir)
			w := m1.write("/mnt/data")
			w.stop()
			m1.must(old, "volume", "umount", "data", "--data-dir", m1.dir)
			m1.must(old, "down", "--data-dir", m1.dir)
			m1.up()
			m2.join(m1.invite(), "--osds", "1", "--osd-size", "1GiB")
			m2.raise()
			m2.awaitSettled(2, 2, 0)
			m2.verify(m2.mount("data", ""), w)
			m1.holdfast("down", "--force")
			if _, stderr, err := m1.run(old, "up", "--data-dir", m1.dir); err == nil || !strings.Contains(stderr, "newer") {
				t.Errorf("the released program has not refused a member's directory: %v\n%s", err, stderr)
			}
		})
	}
}
