package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/tests/kube/node"
)

// KillNode simulates a power failure of a node. All its processes die at once, and peers do not see its connections close. The node loses
// its /run, its network and the kernel state of its volumes. Its disk is preserved.
func (c *Cluster) KillNode(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	first, err := c.firstProcess(name)
	if err != nil {
		return err
	}
	if err := c.disconnect(ctx, n); err != nil {
		return err
	}
	// The kernel kills all processes of a PID namespace when the first one exits.
	if err := first.kill(ctx); err != nil && c.killStuck(ctx, first) != nil {
		return err
	}
	if err := c.forget(first); err != nil {
		return err
	}
	if err := c.removeCgroups(ctx, name); err != nil { // the cgroups are busy until the last process has exited
		return err
	}
	if err := node.DetachRecorded(node.RecordFile(c.nodeDir(name))); err != nil {
		return err
	}
	c.Log.Info("node is killed", "node", name)
	return nil
}

// StartNode starts a killed node from its existing disk and waits until it is Ready.
func (c *Cluster) StartNode(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if _, err := c.firstProcess(name); err == nil {
		return fmt.Errorf("%s runs", name)
	}
	if err := c.connect(ctx, n); err != nil {
		return err
	}
	return c.startNode(ctx, n)
}

// ReplaceKubernetes powers off all nodes and deletes all Kubernetes state. The nodes then join a new control plane with their existing
// disks.
func (c *Cluster) ReplaceKubernetes(ctx context.Context) error {
	for _, name := range c.NodeNames() {
		if err := c.KillNode(ctx, name); err != nil {
			return err
		}
	}
	processes := c.state.snapshot().Processes
	slices.Reverse(processes)
	for _, p := range processes {
		if !slices.Contains([]string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"}, p.Name) {
			continue
		}
		if err := p.stop(ctx, 30*time.Second); err != nil {
			return err
		}
		if err := c.forget(p); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(filepath.Join(c.Dir, "etcd")); err != nil {
		return fmt.Errorf("forget what Kubernetes knew: %w", err)
	}
	if err := c.startControlPlane(ctx); err != nil {
		return err
	}
	var starts []func(context.Context) error
	for _, name := range c.NodeNames() {
		starts = append(starts, func(ctx context.Context) error { return c.StartNode(ctx, name) })
	}
	return together(ctx, starts...)
}
