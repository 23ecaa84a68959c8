package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	tutorialDisk = 100 * storage.GiB // matches the selector in deploy/cluster.yaml; the files are sparse
	tutorialWait = 10 * time.Minute  // generous, because the host's disk may stall for a minute
)

// Tutorial creates a Ceph cluster with a shared file system by applying the files in deploy/ as a user would. It gives each named node a
// disk.
func (c *Cluster) Tutorial(ctx context.Context, nodes []string, report func(string, ...any)) error {
	if err := c.AddDisks(ctx, nodes); err != nil {
		return err
	}
	if err := c.StartOperator(ctx); err != nil {
		return err
	}
	report("a Ceph cluster of the nodes' disks starts")
	if err := c.ApplyFile(ctx, "cluster.yaml"); err != nil {
		return err
	}
	if err := c.tolerateTaint(ctx); err != nil {
		return err
	}
	if err := c.AwaitOSDs(ctx, len(nodes)); err != nil {
		return err
	}
	report("every disk has its OSD; a file system starts")
	if err := c.ApplyFile(ctx, "filesystem.yaml"); err != nil {
		return err
	}
	if err := c.await(ctx, "cephfilesystem/cephfs", "condition=Ready"); err != nil {
		return err
	}
	report("a metadata server is active")
	return c.ApplyFile(ctx, "csi/cephfs/storageclass.yaml")
}

// tolerateTaint waits until the cluster reports that a taint prevents a monitor from being placed, and then adds a toleration as a user
// would. It does nothing if the first node is not tainted.
func (c *Cluster) tolerateTaint(ctx context.Context) error {
	if !c.nodes()[0].tainted {
		return nil
	}
	if err := c.await(ctx, "cephcluster/ceph", `jsonpath={.status.conditions[?(@.type=="Ready")].reason}=MonitorsNotPlaced`); err != nil {
		return err
	}
	patch := `{"spec": {"placement": {"all": {"tolerations": [{"key": "` + taintKey + `", "operator": "Exists"}]}}}}`
	if _, err := c.Kubectl(ctx, "--namespace", SystemNamespace, "patch", "cephcluster/ceph", "--type=merge", "--patch", patch); err != nil {
		return fmt.Errorf("tolerate the taint: %w", err)
	}
	return nil
}

// AddDisks gives each named node a disk that matches the selector in deploy/cluster.yaml.
func (c *Cluster) AddDisks(ctx context.Context, nodes []string) error {
	for _, node := range nodes {
		if err := c.AddDisk(ctx, node, tutorialDisk); err != nil {
			return err
		}
	}
	return nil
}

// ApplyFile applies a file of deploy/.
func (c *Cluster) ApplyFile(ctx context.Context, name string) error {
	if _, err := c.Kubectl(ctx, "apply", "--filename", filepath.Join(c.Repo, "deploy", name)); err != nil {
		return fmt.Errorf("apply deploy/%s: %w", name, err)
	}
	return nil
}

// StartOperator installs the operator and configures which disks belong to which node.
func (c *Cluster) StartOperator(ctx context.Context) error {
	for _, name := range []string{"common.yaml", "operator.yaml"} {
		if err := c.ApplyFile(ctx, name); err != nil {
			return err
		}
	}
	return c.TellDisks(ctx)
}

// TellDisks updates the operator's mapping of disks to nodes. Call it after the disks change.
func (c *Cluster) TellDisks(ctx context.Context) error {
	patch := fmt.Sprintf(`{"spec": {"template": {"spec": {"containers": [{"name": "operator", "args": ["--namespace=$(POD_NAMESPACE)", `+
		`"--pod=$(POD_NAME)", "--log-format=json", %q]}]}}}}`, c.DisksFlag())
	if _, err := c.Kubectl(ctx, "--namespace", SystemNamespace, "patch", "deployment", "holdfast-operator", "--patch", patch); err != nil {
		return fmt.Errorf("tell the operator of the disks: %w", err)
	}
	return nil
}

// AwaitOSDs waits until n OSDs are up and the CephCluster is Ready.
func (c *Cluster) AwaitOSDs(ctx context.Context, n int) error {
	if err := c.await(ctx, "cephcluster/ceph", fmt.Sprintf("jsonpath={.status.osds}=%d/%d", n, n)); err != nil {
		return err
	}
	return c.await(ctx, "cephcluster/ceph", "condition=Ready")
}

func (c *Cluster) await(ctx context.Context, object, state string) error {
	if _, err := c.Kubectl(ctx, "--namespace", SystemNamespace, "wait", object, "--for="+state,
		"--timeout="+tutorialWait.String()); err != nil {
		return fmt.Errorf("wait for %s: %w; the CephCluster has %s", object, err, c.obstacles(ctx))
	}
	return nil
}
