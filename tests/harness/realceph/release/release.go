// Package release runs Ceph releases other than the installed one, each in its own root directory (root.sh).
package release

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Machine is an environment on this host with one Ceph release.
type Machine struct {
	Ceph   config.Version
	within []string // command prefix that enters the root; empty for the installed release
}

const script = "tests/harness/realceph/release/root.sh"

// Root returns the directory with the packages of a release. It downloads them if necessary.
func Root(t testing.TB, release int) string {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), checkout.Path(script), "make", strconv.Itoa(release)).CombinedOutput(); err != nil {
		t.Fatalf("fetch Ceph %d: %v\n%s", release, err, out)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(cache, "holdfast", "ceph", strconv.Itoa(release))
}

// With returns an environment with the given release, valid until the test finishes.
func With(t testing.TB, release int) Machine {
	t.Helper()
	tier.NeedRoot(t)
	m := Machine{}
	if here, err := config.Installed(t.Context(), command.System{}); err == nil && here.Major == release {
		m.Ceph = here
		return m
	}
	Root(t, release)
	// The root's mounts last only as long as a process uses them, so keep one running until the test finishes.
	waits := exec.Command(checkout.Path(script), "enter", strconv.Itoa(release), "sleep", "infinity")
	if err := waits.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = waits.Process.Kill()
		_ = waits.Wait()
	})
	process := fmt.Sprintf("/proc/%d", waits.Process.Pid)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := wait.Until(ctx, 10*time.Millisecond, func() (bool, error) {
		line, err := os.ReadFile(process + "/cmdline")
		return strings.HasPrefix(string(line), "sleep\x00"), err
	})
	if err != nil {
		t.Fatalf("enter the root with Ceph %d: %v", release, err)
	}
	m.within = []string{"nsenter", "--mount=" + process + "/ns/mnt", "--root=" + process + "/root", "--"}
	text, err := m.Run(t.Context(), "ceph-mon", "--version")
	if err == nil {
		m.Ceph, err = config.ParseVersion(text)
	}
	if err != nil || m.Ceph.Major != release {
		t.Fatalf("want Ceph %d, got %v, %v", release, m.Ceph, err)
	}
	return m
}

// Argv returns the command line that runs a program in the environment.
func (m Machine) Argv(argv ...string) []string {
	return append(append([]string{}, m.within...), argv...)
}

// Run runs a program in the environment and returns its combined output.
func (m Machine) Run(ctx context.Context, argv ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	argv = m.Argv(argv...)
	out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput()
	return string(out), err
}

// Must is like Run but fails the test on error.
func (m Machine) Must(t testing.TB, argv ...string) string {
	t.Helper()
	out, err := m.Run(t.Context(), argv...)
	if err != nil {
		t.Fatalf("Ceph %s: %s: %v\n%s", m.Ceph, strings.Join(argv, " "), err, out)
	}
	return out
}
