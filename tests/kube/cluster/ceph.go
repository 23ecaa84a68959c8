package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// startCeph starts Ceph on the control host with `holdfast up`. It omits the CSI services, which run in Kubernetes here.
func (c *Cluster) startCeph(ctx context.Context) error {
	if err := c.state.update(func(s *stateData) { s.Ceph = true }); err != nil {
		return err
	}
	if _, err := c.Holdfast(ctx, "up", "--data-dir", c.cephDir(), "--ceph-addr", control.address, "--no-csi"); err != nil {
		return fmt.Errorf("bring Ceph up: %w", err)
	}
	c.Log.Info("ceph is up", "dir", c.cephDir())
	return nil
}

// stopCeph stops Ceph and deletes its data.
func (c *Cluster) stopCeph(ctx context.Context) error {
	if !c.state.snapshot().Ceph {
		return nil
	}
	if _, err := os.Stat(filepath.Join(c.cephDir(), "cluster.json")); errors.Is(err, fs.ErrNotExist) {
		return c.state.update(func(s *stateData) { s.Ceph = false }) // the cluster was never created
	}
	if _, err := c.Runner.Run(ctx, command.Cmd{
		Name: filepath.Join(c.Bin, "holdfast"), Args: []string{"down", "--wipe", "--yes", "--data-dir", c.cephDir()},
	}); err != nil {
		return fmt.Errorf("take Ceph down: %w", err)
	}
	return c.state.update(func(s *stateData) { s.Ceph = false })
}

// Holdfast runs the CLI in Ceph's network namespace.
func (c *Cluster) Holdfast(ctx context.Context, arguments ...string) ([]byte, error) {
	result, err := c.inNamespace(ctx, control.namespace, append([]string{filepath.Join(c.Bin, "holdfast")}, arguments...)...)
	return result.Stdout, err
}

// Client runs a subcommand of `holdfast client` on the Ceph cluster.
func (c *Cluster) Client(ctx context.Context, arguments ...string) ([]byte, error) {
	return c.Holdfast(ctx, append([]string{"--data-dir", c.cephDir(), "client"}, arguments...)...)
}

// Ceph runs a ceph-common program (ceph, rados, rbd) as client.admin, bypassing Holdfast.
func (c *Cluster) Ceph(ctx context.Context, program string, arguments ...string) ([]byte, error) {
	argv := append([]string{program, "--conf", filepath.Join(c.cephDir(), "ceph.conf")}, arguments...)
	result, err := c.inNamespace(ctx, control.namespace, argv...)
	return result.Stdout, err
}

// CephJSON is like Ceph but decodes the JSON response.
func (c *Cluster) CephJSON(ctx context.Context, into any, program string, arguments ...string) error {
	out, err := c.Ceph(ctx, program, append(arguments, "--format", "json")...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("decode answer of %s: %w", program, err)
	}
	return nil
}
