package daemon_test

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

func TestAnOSDRunsWhileItsAgentWishesIt(t *testing.T) {
	w := daemon.Wishes{Dir: filepath.Join(t.TempDir(), "wishes")}
	runs := func(want bool) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if err := wait.Until(ctx, 10*time.Millisecond, func() (bool, error) {
			running, err := w.Running(3)
			return running == want, err
		}); err != nil {
			t.Fatalf("want it running: %v; %v", want, err)
		}
	}
	var waited sync.WaitGroup
	container := func(cmd command.Cmd) (end func(), exit <-chan error) {
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error, 1)
		waited.Go(func() { result <- w.Keep(ctx, config.OSDRef(3), cmd, func(string) {}) })
		return cancel, result
	}
	defer waited.Wait()
	long := command.Cmd{Name: "sleep", Args: []string{"1000"}}
	end, _ := container(long)
	runs(false)
	if err := w.Start(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	runs(true)
	if err := w.Stop(t.Context(), 3); err != nil { // returns after the OSD has exited
		t.Fatal(err)
	}
	if running, err := w.Running(3); running || err != nil {
		t.Errorf("it runs after it was stopped (%v)", err)
	}
	if err := w.Start(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	runs(true)
	endSecond, _ := container(long) // like a pod that is recreated while the old one terminates
	end()
	runs(true)
	endSecond()
	runs(false)
	end, exit := container(command.Cmd{Name: "false"})
	defer end()
	if err := <-exit; err == nil {
		t.Error("a daemon that ended has left its container running")
	}
}
