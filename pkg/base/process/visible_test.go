package process_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/process"
)

func TestProcessesAreListedAsProcShowsThem(t *testing.T) {
	root := t.TempDir()
	for pid, cmdline := range map[string]string{
		"1":  "/sbin/init\x00splash\x00",
		"2":  "", // a kernel thread
		"30": "/usr/local/bin/k3s server\x00\x00\x00\x00",
	} {
		dir := filepath.Join(root, "proc", pid)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "cmdline"), []byte(cmdline), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	list, err := process.List(root)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, p := range list {
		names = append(names, p.Program())
	}
	if want := []string{"init", "k3s"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}

func TestThisProcessIsListedAndNotApart(t *testing.T) {
	list, err := process.List("/")
	if err != nil || !slices.ContainsFunc(list, func(p process.Visible) bool { return p.PID == os.Getpid() && !p.Apart }) {
		t.Errorf("%d processes, %v", len(list), err)
	}
}

func TestAFlagMayBeGivenSeveralTimes(t *testing.T) {
	args := []string{"k3s", "server", "--kubelet-arg", "v=2", "--kubelet-arg=root-dir=/data"}
	if got, want := process.Flags(args, "--kubelet-arg"), []string{"v=2", "root-dir=/data"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
