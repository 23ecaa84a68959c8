package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/tests/kube/node"
)

// Down removes all recorded resources: first the nodes, while Ceph still responds, then the control plane, cgroups, Ceph and networks, and
// finally the state. It is idempotent and safe at any time, even after a crash. Logs are kept until the next Up.
func (c *Cluster) Down(ctx context.Context) error {
	processes := c.state.snapshot().Processes
	slices.Reverse(processes) // stop in reverse order: nodes before the API server
	var failures []error
	for _, p := range processes {
		if err := p.stop(ctx, 30*time.Second); err != nil && c.killStuck(ctx, p) != nil {
			failures = append(failures, err)
			continue
		}
		failures = append(failures, c.forget(p))
	}
	failures = append(failures, c.removeCgroups(ctx, ""))
	// A killed node could not detach its loop devices.
	for _, n := range allNodes {
		failures = append(failures, node.DetachRecorded(node.RecordFile(c.nodeDir(n.name))), c.unmountDataDir(n.name))
	}
	failures = append(failures, c.stopCeph(ctx), c.networkDown(ctx), c.removeDisks(ctx))
	if err := errors.Join(failures...); err != nil {
		return fmt.Errorf("take the test cluster down: %w", err)
	}
	return c.removeState()
}

// removeState removes the files that Up created in the state directory, except the logs.
func (c *Cluster) removeState() error {
	paths := []string{c.imageDir(), c.pkiDir(), c.cephDir(), c.manifestDir(), filepath.Join(c.Dir, "etcd"), c.state.path}
	for _, n := range allNodes {
		paths = append(paths, c.nodeDir(n.name))
	}
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("remove state: %w", err)
		}
	}
	return nil
}
