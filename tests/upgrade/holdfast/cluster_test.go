// Package holdfast stores data of every kind with the released programs and checks that the current programs find it.
package holdfast

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// version identifies the programs of one Holdfast version.
type version struct{ name, bin string }

// cluster is a data directory with which the programs of both versions work.
type cluster struct {
	t        *testing.T
	dir      string
	commit   string // of the released version
	released version
	today    version
}

// eachRelease runs a test for each released version.
func eachRelease(t *testing.T, test func(*testing.T, *cluster)) {
	t.Helper()
	tier.Long(t)
	for _, commit := range released.All() {
		t.Run(commit[:7], func(t *testing.T) { test(t, newCluster(t, commit)) })
	}
}

// newCluster returns a directory for a cluster, which is removed when the test ends.
func newCluster(t *testing.T, commit string) *cluster {
	t.Helper()
	tier.NeedRoot(t)
	tier.NeedPrograms(t, "ceph-osd")
	realceph.Binary(t, "holdfastd")
	c := &cluster{
		t: t, commit: commit, released: version{"released", released.ProgramsOf(t, commit)}, today: version{
			"today's", filepath.Dir(realceph.Binary(t, "holdfast")),
		},
	}
	c.dir = scratch.Dir(t, "k")
	t.Cleanup(c.remove)
	return c
}

// isAtLeast reports whether the cluster's released version is the given one or a later one.
func (c *cluster) isAtLeast(commit string) bool {
	return slices.Index(released.All(), c.commit) >= slices.Index(released.All(), commit)
}

func (c *cluster) remove() {
	if c.t.Failed() {
		log, _ := os.ReadFile(filepath.Join(c.dir, "log", "holdfastd.log"))
		c.t.Logf("supervisor's log:\n%s", log[max(0, len(log)-4000):])
	}
	if _, output, err := c.try(c.today, "down", "--wipe", "--yes", "--force"); err != nil {
		c.t.Errorf("remove the cluster: %v\n%s", err, output)
	}
	_ = os.RemoveAll(c.dir)
}

// limit is the timeout for operations that take a minute or two, so that a test can report which one hangs.
const limit = 10 * time.Minute

// try runs the given version's holdfast, and returns stdout and stderr separately.
func (c *cluster) try(v version, args ...string) (out, output string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(v.bin, "holdfast"), append([]string{"--data-dir", c.dir}, args...)...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err = cmd.Run()
	return stdout.String(), stderr.String(), err
}

// holdfast is like try but fails the test on an error. It returns stdout.
func (c *cluster) holdfast(v version, args ...string) string {
	c.t.Helper()
	out, output, err := c.try(v, args...)
	if err != nil {
		c.t.Fatalf("the %s holdfast %s: %v\n%s%s", v.name, strings.Join(args, " "), err, out, output)
	}
	return out
}

// up brings the cluster up with the given version, and checks that the services run that version.
func (c *cluster) up(v version, args ...string) {
	c.t.Helper()
	c.holdfast(v, append([]string{"up"}, args...)...)
	want, err := os.Stat(filepath.Join(v.bin, "holdfastd"))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, d := range read[statusapi.Status](c, v, "status").Daemons {
		if d.Name != "csi" && d.Name != "attach" && d.Name != "coordinator.c1" {
			continue
		}
		if runs, err := os.Stat(fmt.Sprintf("/proc/%d/exe", d.PID)); err != nil || !os.SameFile(runs, want) {
			c.t.Errorf("%s does not run the %s program: %v", d.Name, v.name, err)
		}
	}
}

// read runs a subcommand with -o json, and decodes the output.
func read[A any](c *cluster, v version, args ...string) (response A) {
	c.t.Helper()
	out := c.holdfast(v, append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(out), &response); err != nil {
		c.t.Fatalf("the %s holdfast %s: %v\n%s", v.name, strings.Join(args, " "), err, out)
	}
	return response
}
