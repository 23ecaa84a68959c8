package daemon_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// awaitFirstMap waits until a new monitor has stored its first change. A monitor is in the quorum before that.
func awaitFirstMap(t *testing.T, c daemon.Container) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err := wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		var status struct {
			Map struct {
				Epoch int `json:"epoch"`
			} `json:"monmap"`
		}
		response, err := daemon.Ask(ctx, config.Paths{Dir: c.Dir}.AdminSocket(c.Ref), "mon_status")
		if err == nil {
			err = json.Unmarshal(response, &status)
		}
		return status.Map.Epoch > 0, err
	})
	if err != nil {
		t.Fatalf("the first monitor map of %s: %v", c.Ref.Name(), err)
	}
}

func TestAStoreWithoutAChangeIsNotCalledDamaged(t *testing.T) {
	tier.System(t)
	dir, cluster := t.TempDir(), newCluster("127.78.26.")
	c := daemon.Container{
		Ref: config.Ref{Kind: config.Mon, ID: "a"}, Address: cluster.Monitors[0].Address, Dir: filepath.Join(dir, "a"),
		Keyring: newKeyring(t, dir), Cluster: cluster, Runner: command.System{},
	}
	if _, err := c.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s, err := daemon.Examine(t.Context(), c.Runner, config.Paths{Dir: c.Dir}, c.Ref); err != nil ||
		!strings.Contains(s.Wrong, "before it received any cluster data") {
		t.Errorf("%+v, %v", s, err)
	}
}

// outOfMemory fails every program as the kernel's OOM killer does.
type outOfMemory struct{}

func (outOfMemory) Run(ctx context.Context, _ command.Cmd) (command.Result, error) {
	return command.System{}.Run(ctx, command.Cmd{Name: "sh", Args: []string{"-c", "kill -KILL $$"}})
}

// testShortage examines the intact store of a stopped monitor while memory or disk space is short.
func testShortage(t *testing.T, c daemon.Container) {
	if s, err := daemon.Examine(t.Context(), outOfMemory{}, config.Paths{Dir: c.Dir}, c.Ref); !errors.Is(err, fault.Exhausted) {
		t.Errorf("without memory: %+v, %v", s, err)
	}
	tier.NeedRoot(t)
	small := config.Paths{Dir: t.TempDir()}
	if err := unix.Mount("tmpfs", small.Dir, "tmpfs", 0, "size=16m"); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Unmount(small.Dir, unix.MNT_DETACH) }()
	if err := os.CopyFS(small.Data(c.Ref), os.DirFS(store(c))); err != nil {
		t.Fatal(err)
	}
	filler := filepath.Join(small.Dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 16<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("the file system is not full: %v", err)
	}
	if s, err := daemon.Examine(t.Context(), c.Runner, small, c.Ref); !errors.Is(err, fault.Exhausted) ||
		!strings.Contains(err.Error(), "free some space") {
		t.Errorf("on a full disk: %+v, %v", s, err)
	}
	t.Setenv("TMPDIR", small.Dir)
	if s, err := daemon.Examine(t.Context(), c.Runner, config.Paths{Dir: c.Dir}, c.Ref); !errors.Is(err, fault.Exhausted) {
		t.Errorf("without space for temporary files: %+v, %v", s, err)
	}
	if err := unix.Mount("", small.Dir, "", unix.MS_REMOUNT, "size=512m"); err != nil {
		t.Fatal(err)
	}
	if s, err := daemon.Examine(t.Context(), c.Runner, small, c.Ref); err != nil || s.Wrong != "" || s.Version == 0 {
		t.Errorf("with space again: %+v, %v", s, err)
	}
}
