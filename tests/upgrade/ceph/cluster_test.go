// Package ceph runs clusters with the Ceph releases that users have, and upgrades one cluster through all of them.
package ceph

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/release"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// cluster is a data directory that can be started with any of the test's machines.
type cluster struct {
	t    *testing.T
	dir  string
	last *release.Machine // the last machine that ran it
	// enter is the start of a command line that runs in the cluster's network namespace, if it has one.
	enter []string
}

// newCluster returns a directory for a cluster. Call it after creating the machines that will run the cluster, because the cleanup removes
// the cluster with the last machine that ran it.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	dir := scratch.Dir(t, "r")
	realceph.Binary(t, "holdfastd")
	c := &cluster{t: t, dir: dir}
	t.Cleanup(c.remove)
	return c
}

func (c *cluster) remove() {
	if c.t.Failed() {
		log, _ := os.ReadFile(filepath.Join(c.dir, "log", "holdfastd.log"))
		c.t.Logf("supervisor's log:\n%s", log[max(0, len(log)-6000):])
	}
	if c.last != nil {
		if out, err := c.last.Run(context.Background(), c.argv("down", "--wipe", "--yes", "--force")...); err != nil {
			c.t.Errorf("remove the cluster: %v\n%s", err, out)
		}
	}
	_ = os.RemoveAll(c.dir)
}

func (c *cluster) argv(args ...string) []string {
	return slices.Concat(c.enter, []string{realceph.Binary(c.t, "holdfast"), "--data-dir", c.dir}, args)
}

// up brings the cluster up on a machine and returns the command's output.
func (c *cluster) up(m release.Machine) string {
	c.t.Helper()
	c.last = &m
	return c.holdfast(m, "up")
}

// holdfast runs a subcommand against the cluster, on the given machine.
func (c *cluster) holdfast(m release.Machine, args ...string) string {
	c.t.Helper()
	return m.Must(c.t, c.argv(args...)...)
}
