package single

import (
	"bufio"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// TestAWipeDuringAStopRemovesTheCluster freezes a daemon, so that a plain `down` is still in progress when `down --wipe` arrives.
func TestAWipeDuringAStopRemovesTheCluster(t *testing.T) {
	c := &onDisks{cluster: newCluster(t)}
	c.must("up", "--osds", "1", "--no-csi")
	signalManager := func(signal unix.Signal) {
		for pid, line := range c.pids() {
			if strings.Contains(line, "ceph-mgr") {
				_ = unix.Kill(pid, signal) // `down` may have killed it
			}
		}
	}
	signalManager(unix.SIGSTOP)
	stop := c.command(c.holdfast, "down", "--data-dir", c.dir)
	c.ok(stop.Start())
	c.await("the cluster is stopping", func(st *statusapi.Status) bool { return st.State == statusapi.StateStopping })
	wipe := c.command(c.holdfast, "down", "--wipe", "--yes", "--data-dir", c.dir)
	progress, err := wipe.StderrPipe()
	c.ok(errors.Join(err, wipe.Start()))
	for lines := bufio.NewScanner(progress); lines.Scan() && !strings.Contains(lines.Text(), "stop "); {
		t.Log(lines.Text())
	}
	signalManager(unix.SIGCONT)
	rest, _ := io.ReadAll(progress)
	if err := errors.Join(wipe.Wait(), stop.Wait()); err != nil {
		t.Fatalf("%v\n%s", err, rest)
	}
	if _, err := os.Stat(c.dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the data directory was not removed: %v\n%s", err, rest)
	}
}
