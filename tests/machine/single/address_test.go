package single

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const firstAddress, secondAddress = "10.213.8.1", "10.213.8.77"

// movingCluster is a cluster in a network namespace with both addresses. It has a mounted volume of each type, with one file.
type movingCluster struct {
	*cluster

	mounts []string
}

func newMovingCluster(t *testing.T, flags ...string) movingCluster {
	t.Helper()
	tier.Long(t)
	need(t)
	mounts, outside, name := t.TempDir(), &cluster{t: t}, fmt.Sprint("hf-address-", os.Getpid())
	outside.ip("netns", "add", name)
	t.Cleanup(func() { outside.ip("netns", "delete", name) })
	c := movingCluster{cluster: newCluster(t)}
	c.network = name
	c.ip("link", "set", "lo", "up")
	c.ip("address", "add", firstAddress+"/32", "dev", "lo")
	c.ip("address", "add", secondAddress+"/32", "dev", "lo")
	c.must(append([]string{"up", "--osds", "1", "--osd-size", "2GiB"}, flags...)...)
	for _, kind := range []string{"rbd", "cephfs"} {
		c.mounts = append(c.mounts, filepath.Join(mounts, kind))
		c.must("volume", "create", kind, "--type", kind, "--size", "320MiB")
		c.must("volume", "mount", kind, filepath.Join(mounts, kind))
		if err := durable.WriteFile(filepath.Join(mounts, kind, "file"), []byte(kind), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func (c *cluster) ip(args ...string) {
	c.t.Helper()
	if out, err := c.command("ip", args...).CombinedOutput(); err != nil {
		c.t.Fatalf("ip %v: %v\n%s", args, err, out)
	}
}

// requireMoved checks that Ceph, raft and the files for clients have only the new address, and that the services work.
func (c movingCluster) requireMoved(from, to string) {
	c.t.Helper()
	c.await("the cluster is healthy", healthy)
	monitors, _ := c.as("admin", "ceph", "mon", "dump")
	osd, _ := c.as("admin", "ceph", "osd", "find", "0")
	clients, _ := os.ReadFile(filepath.Join(c.dir, "csi", "config.json"))
	for _, text := range []string{monitors, osd, string(clients), c.must("coordinator", "status")} {
		if strings.Contains(text, from+":") || !strings.Contains(text, to+":") {
			c.t.Errorf("after the move from %s to %s:\n%s", from, to, text)
		}
	}
	for _, mount := range c.mounts {
		if data, err := os.ReadFile(filepath.Join(mount, "file")); string(data) != filepath.Base(mount) {
			c.t.Errorf("the file in %s contains %q: %v", mount, data, err)
		}
	}
	c.must("volume", "create", "new", "--size", "8MiB", "--block")
	c.must("volume", "delete", "new", "--yes")
}

// interruptMove starts a move, and calls kill as soon as a condition is met.
func (c movingCluster) interruptMove(to string, reached func() bool, kill func()) {
	c.t.Helper()
	up := c.command(c.holdfast, "up", "--ceph-addr", to, "--data-dir", c.dir)
	if err := up.Start(); err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	if err := wait.Until(ctx, time.Millisecond, func() (bool, error) { return reached(), nil }); err != nil {
		c.t.Fatalf("the move did not reach the point of the kill: %v", err)
	}
	kill()
	if up.Wait() == nil {
		c.t.Fatal("the interrupted move reported success")
	}
}

func (c movingCluster) killSupervisor() { _ = unix.Kill(c.supervisor(), unix.SIGKILL) }

// fileHas returns the condition that a file of the data directory exists and contains a text.
func (c movingCluster) fileHas(name, text string) func() bool {
	return func() bool {
		data, err := os.ReadFile(filepath.Join(c.dir, name))
		return err == nil && strings.Contains(string(data), text)
	}
}

func TestAddressChangeSurvivesKills(t *testing.T) {
	for _, monitors := range []string{"1", "3"} {
		t.Run(monitors, func(t *testing.T) {
			c := newMovingCluster(t, "--mons", monitors)
			c.refused([]string{"running cluster", " down`"}, "up", "--ceph-addr", firstAddress)
			c.kill(func(line string) bool { return strings.Contains(line, "holdfastd standalone") })
			c.refused([]string{"while daemons run"}, "up", "--ceph-addr", firstAddress)
			c.must("down", "--force")
			c.refused([]string{"not an address of this machine"}, "up", "--ceph-addr", "10.213.8.2")

			moving, rewriting := c.fileHas("cluster.json", `"moving"`), c.fileHas("keys/monmap-a", "")
			c.interruptMove(secondAddress, moving, c.killAll)
			c.interruptMove(secondAddress, rewriting, c.killAll)
			c.interruptMove(secondAddress, func() bool { return !rewriting() }, c.killAll) // only the first map is rewritten
			_ = os.Remove(filepath.Join(c.dir, "run", "mon.a.pid"))
			c.interruptMove(firstAddress, c.fileHas("run/mon.a.pid", ""), c.killSupervisor) // the user has chosen another address
			c.must("up")
			c.requireMoved("127.0.0.1", firstAddress)
		})
	}
}

func TestAddressIsLostWithThreeMonitors(t *testing.T) {
	c := newMovingCluster(t, "--ceph-addr", firstAddress, "--mons", "3", "--coordinators", "3",
		"--listen", firstAddress+":9283", "--s3-listen", firstAddress+":7480")
	c.must("bucket", "user", "create", "alice")
	c.must("ui", "--listen", firstAddress+":8470")
	c.ip("address", "delete", firstAddress+"/32", "dev", "lo")
	c.await("the status reports the lost address", func(st *statusapi.Status) bool { return check(st, "HF-ADDRESS-LOST") })
	c.must("down", "--force")
	c.refused([]string{firstAddress, "up --ceph-addr"}, "up")
	c.must("up", "--ceph-addr", secondAddress)
	c.requireMoved(firstAddress, secondAddress)
	if out := c.must("bucket", "user", "list") + c.must("ui"); !strings.Contains(out, "alice") || !strings.Contains(out, secondAddress) {
		t.Errorf("the gateway or the web page has not followed:\n%s", out)
	}
	c.must("down", "--force")
	c.must("up", "--ceph-addr", "127.0.0.1")
	c.requireMoved(secondAddress, "127.0.0.1")
}

func TestAddressChangeWithADamagedMonitor(t *testing.T) {
	c := newMovingCluster(t, "--mons", "3")
	c.must("down", "--force")
	if err := os.WriteFile(filepath.Join(c.dir, "mon.c", "store.db", "CURRENT"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.refused([]string{"stays at 127.0.0.1", "mon.c", "rescue --ceph-addr " + firstAddress}, "up", "--ceph-addr", firstAddress)
	if c.fileHas("cluster.json", firstAddress)() {
		t.Fatal("the refused move was recorded")
	}
	rescued := &onDisks{cluster: c.cluster}
	rescued.rescue(rescued.survey("--ceph-addr", firstAddress).Token, "--ceph-addr", firstAddress)
	c.requireMoved("127.0.0.1", firstAddress)
}

func TestAddressOfAListenerSurvivesALateInterface(t *testing.T) {
	const listen = firstAddress + ":9283"
	c := newMovingCluster(t, "--ceph-addr", firstAddress, "--listen", listen)
	c.must("down", "--force")
	c.must("up", "--ceph-addr", secondAddress)
	c.must("down", "--force")
	c.ip("address", "delete", firstAddress+"/32", "dev", "lo")
	c.refused([]string{"--listen " + listen, "not an address of this machine"}, "up")
	c.ip("address", "add", firstAddress+"/32", "dev", "lo")
	c.must("up")
	if status := c.must("status", "-o", "json"); !strings.Contains(status, listen) {
		t.Errorf("the metrics are no longer at %s:\n%s", listen, status)
	}
}
