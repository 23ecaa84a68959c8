package mounts

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
)

func TestStagingPathsOfBothDriversAreRead(t *testing.T) {
	h := Host{NodeDir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Notify: func(string) {}}
	for driver, path := range map[string]string{"rbd": "/a/stage", "cephfs": "/b/stage"} {
		dir := filepath.Join(h.NodeDir, driver) // the directory layout that package csi/node uses
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "0011.json"), []byte(`{"staging":"`+path+`"}`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := h.stagingPaths(); !got["/a/stage"] || !got["/b/stage"] || len(got) != 2 {
		t.Errorf("got %v", got)
	}
}

func TestVolumesOutOfSightAreToldByTheirHelpers(t *testing.T) {
	u := Usage{Helpers: []process.Process{{PID: 12, Args: []string{"/usr/bin/ceph-fuse", "-f"}}}}
	if got := u.Visible(); !u.InUse() || len(got) != 1 || !strings.Contains(got[0], "ceph-fuse (pid 12)") {
		t.Errorf("in use %v, visible %v", u.InUse(), got)
	}
}

// TestAHelperIsKilledByForceAlone uses a helper that ignores SIGTERM.
func TestAHelperIsKilledByForceAlone(t *testing.T) {
	h := Host{NodeDir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Notify: func(string) {}}
	cmd := exec.Command("sh", "-c", `trap "" TERM; echo ready; while :; do sleep 0.05; done`)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	t.Cleanup(func() { _ = cmd.Process.Kill(); <-done })
	if _, err := out.Read(make([]byte, 6)); err != nil {
		t.Fatal(err)
	}
	go func() { done <- cmd.Wait() }()
	p, err := process.Identify(cmd.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	err = h.stopHelper(t.Context(), p, 100*time.Millisecond, false)
	if !errors.Is(err, fault.Busy) || !strings.Contains(err.Error(), "--force") {
		t.Errorf("without force: %v", err)
	}
	if _, err := process.Identify(p.PID); err != nil {
		t.Fatalf("it was ended all the same: %v", err)
	}
	if err := h.stopHelper(t.Context(), p, 100*time.Millisecond, true); err != nil {
		t.Errorf("with force: %v", err)
	}
	if _, err := process.Identify(p.PID); !errors.Is(err, fault.NotFound) {
		t.Errorf("it is still there: %v", err)
	}
}
