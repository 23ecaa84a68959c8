// Package single runs `holdfast up` and related commands as a user does: with the two programs, real Ceph and its own directories.
package single

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// cluster is a data directory and the program that manages it.
type cluster struct {
	t        testing.TB
	dir      string
	holdfast string
	network  string // the network namespace of all commands; "" for the test's own
}

// need skips the test if the suite cannot run. In CI it fails the test instead.
func need(t testing.TB) {
	t.Helper()
	tier.NeedRoot(t)
	tier.NeedPrograms(t, "ceph-osd")
}

// newCluster returns a cluster directory with a path short enough for sockets, and cleans up when the test ends.
func newCluster(t testing.TB) *cluster {
	t.Helper()
	need(t)
	dir := scratch.Dir(t, "s")
	c := &cluster{t: t, dir: dir, holdfast: realceph.Binary(t, "holdfast")}
	realceph.Binary(t, "holdfastd")
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(dir, "log", "holdfastd.log"))
			t.Logf("supervisor's log:\n%s", tail(log, 4000))
		}
		_, _ = c.run("down", "--wipe", "--yes", "--force")
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return c
}

func tail(data []byte, n int) []byte { return data[max(0, len(data)-n):] }

// command runs a program with a timeout, so that a hang fails the test instead of blocking it.
func (c *cluster) command(name string, args ...string) *exec.Cmd {
	return c.commandWithin(2*time.Minute, name, args...)
}

func (c *cluster) commandWithin(limit time.Duration, name string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	c.t.Cleanup(cancel)
	if c.network != "" {
		name, args = "nsenter", append([]string{"--net=/run/netns/" + c.network, name}, args...)
	}
	return exec.CommandContext(ctx, name, args...)
}

// run runs a holdfast subcommand and returns its combined stdout and stderr.
func (c *cluster) run(args ...string) (string, error) {
	cmd := c.command(c.holdfast, append(args, "--data-dir", c.dir)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c *cluster) must(args ...string) string {
	c.t.Helper()
	out, err := c.run(args...)
	if err != nil {
		c.t.Fatalf("holdfast %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// refused runs a holdfast subcommand that must fail, and whose output must contain all the wanted texts.
func (c *cluster) refused(want []string, args ...string) {
	c.t.Helper()
	out, err := c.run(args...)
	if _, ok := errors.AsType[*exec.ExitError](err); !ok {
		c.t.Fatalf("holdfast %s was not refused: %v\n%s", strings.Join(args, " "), err, out)
	}
	for _, text := range want {
		if !strings.Contains(out, text) {
			c.t.Errorf("holdfast %s: the refusal lacks %q:\n%s", strings.Join(args, " "), text, out)
		}
	}
}

func (c *cluster) status() *statusapi.Status {
	c.t.Helper()
	cmd := c.command(c.holdfast, "status", "-o", "json", "--data-dir", c.dir)
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("status: %v", err)
	}
	var st statusapi.Status
	if err := json.Unmarshal(out, &st); err != nil {
		c.t.Fatalf("status: %v\n%s", err, out)
	}
	return &st
}

// await polls until the status meets a condition.
func (c *cluster) await(what string, ok func(*statusapi.Status) bool) *statusapi.Status {
	c.t.Helper()
	return c.awaitWithin(what, awaitLimit, ok)
}

const awaitLimit = time.Minute

func (c *cluster) awaitWithin(what string, limit time.Duration, ok func(*statusapi.Status) bool) *statusapi.Status {
	c.t.Helper()
	deadline := time.Now().Add(limit)
	for {
		st := c.status()
		if ok(st) {
			return st
		}
		if time.Now().After(deadline) {
			text, _ := json.MarshalIndent(st, "", " ")
			c.t.Fatalf("waited in vain until %s:\n%s", what, text)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// as runs one of Ceph's programs as a user of the cluster.
func (c *cluster) as(user string, name string, args ...string) (string, error) {
	all := append([]string{"--conf", filepath.Join(c.dir, "ceph.conf"), "--name", "client." + user}, args...)
	cmd := c.command(name, all...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c *cluster) put(object, text string) {
	c.t.Helper()
	cmd := c.command("rados", "--conf", filepath.Join(c.dir, "ceph.conf"), "--name", "client.admin", "-p", "rbd", "put", object, "-")
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("put: %v\n%s", err, out)
	}
}

func (c *cluster) get(object string) string {
	c.t.Helper()
	out, err := c.as("admin", "rados", "-p", "rbd", "get", object, "-")
	if err != nil {
		c.t.Fatalf("get: %v\n%s", err, out)
	}
	return out
}

// pids returns the processes whose command line contains the directory.
func (c *cluster) pids() map[int]string {
	list := map[int]string{}
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		data, err := os.ReadFile(file)
		pid, _ := strconv.Atoi(strings.Split(file, "/")[2])
		if err == nil && bytes.Contains(data, []byte(c.dir)) && pid != os.Getpid() {
			list[pid] = strings.ReplaceAll(strings.TrimSuffix(string(data), "\x00"), "\x00", " ")
		}
	}
	return list
}

// left returns the processes that remain after `down`. It waits a little, because the supervisor exits shortly after it releases the
// directory.
func (c *cluster) left() map[int]string {
	deadline := time.Now().Add(30 * time.Second)
	for len(c.pids()) > 0 && time.Now().Before(deadline) {
		time.Sleep(20 * time.Millisecond)
	}
	return c.pids()
}

// killAll kills repeatedly until no process is left, because a process that is just starting has no command line yet.
func (c *cluster) killAll() { c.kill(func(string) bool { return true }) }

// kill is like killAll for the processes whose command line matches.
func (c *cluster) kill(kind func(line string) bool) {
	c.t.Helper()
	pids := func() map[int]string {
		list := c.pids()
		maps.DeleteFunc(list, func(_ int, line string) bool { return !kind(line) })
		return list
	}
	deadline := time.Now().Add(30 * time.Second)
	for list := pids(); len(list) > 0; list = pids() {
		if time.Now().After(deadline) {
			c.t.Fatalf("processes outlive SIGKILL: %v", list)
		}
		for pid := range list {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (c *cluster) supervisor() int {
	c.t.Helper()
	for pid, line := range c.pids() {
		if strings.Contains(line, "holdfastd standalone") {
			return pid
		}
	}
	c.t.Fatal("no supervisor runs")
	return 0
}

func daemonNamed(st *statusapi.Status, name string) statusapi.Daemon {
	for _, d := range st.Daemons {
		if d.Name == name {
			return d
		}
	}
	return statusapi.Daemon{}
}

var small = []string{"up", "--osds", "3", "--osd-size", "1GiB"}

func healthy(st *statusapi.Status) bool {
	return st.Health == health.OK && st.State == statusapi.StateUp
}

func requireHealthy(t *testing.T, c *cluster) *statusapi.Status {
	t.Helper()
	st := c.status()
	if !healthy(st) {
		t.Fatalf("the cluster is %s, %s: %+v", st.Health, st.State, st.Checks)
	}
	return st
}

func check(st *statusapi.Status, code string) bool {
	for _, c := range st.Checks {
		if c.Code == code {
			return true
		}
	}
	return false
}
