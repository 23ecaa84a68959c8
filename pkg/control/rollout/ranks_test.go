package rollout

import (
	"context"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestRealMetadataServersOfTwoRanksDie checks what a real MDS map says about dead servers that no standby replaces.
func TestRealMetadataServersOfTwoRanksDie(t *testing.T) {
	tier.System(t)
	c := realceph.Own(t, scratch.Dir(t, "ranks"), "--osds", "1", "--osd-size", "2GiB", "--no-csi")
	await := func(what string, is func(*commands.Filesystem) bool) *commands.Filesystem {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var all []commands.Filesystem
		err := wait.Until(ctx, time.Second, func() (done bool, err error) {
			all, err = commands.FSDump(ctx, rawadmin.Of(t, c))
			return len(all) == 1 && is(&all[0]), err
		})
		if err != nil {
			t.Fatalf("waited in vain until %s: %+v: %v", what, all, err)
		}
		return &all[0]
	}
	startMDS(t, c, "second")
	c.Tool(t, "ceph", "fs", "set", config.Filesystem, "max_mds", "2")
	await("two servers are active", func(*commands.Filesystem) bool {
		return strings.Count(c.Tool(t, "ceph", "fs", "dump"), "up:active") == 2
	})
	servers, err := command.System{}.Run(t.Context(), command.Cmd{Name: "pgrep", Args: []string{"-f", "ceph-mds .*" + c.Dir}})
	if err != nil {
		t.Fatal(err)
	}
	for number := range strings.FieldsSeq(string(servers.Stdout)) { // the supervisor would restart a server that was killed
		pid, _ := strconv.Atoi(number)
		if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
	}
	c.Tool(t, "ceph", "fs", "set", config.Filesystem, "max_mds", "1")
	fs := await("the servers may change their version", func(fs *commands.Filesystem) bool {
		_, mayChange := ServerUpgrade{Outdated: true}.Next(fs)
		return mayChange
	})
	if len(silentServers(fs)) != 2 {
		t.Errorf("the dead servers did not stay in the map: %+v", fs.MDSMap)
	}
}

func startMDS(t *testing.T, c realceph.Cluster, id string) {
	t.Helper()
	paths, server := config.Paths{Dir: c.Dir}, config.Ref{Kind: config.MDS, ID: id}
	keyring := c.Tool(t, "ceph", "auth", "get-or-create", server.Name(), "mon", "allow profile mds", "osd", "allow rwx", "mds", "allow")
	if err := os.WriteFile(paths.Keyring(server.Name()), []byte(keyring+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	process, err := command.Start(config.Config{Paths: paths}.Command(server), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = process.Kill()
		_, _ = process.Wait()
	})
}
