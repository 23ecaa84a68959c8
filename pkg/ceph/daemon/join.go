package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Names of the files with the cluster's description and the client's key.
const (
	ClusterFile = "cluster.json"
	KeyringFile = "keyring"
)

// Join writes the cluster's configuration and the agents' key to the node's data directory, which also holds the OSDs' stores. It reads
// them from the files in dir. It returns fault.Precondition if the data directory belongs to another cluster.
func Join(ctx context.Context, runner command.Runner, p config.Paths, dir, node string) error {
	data, err := os.ReadFile(filepath.Join(dir, ClusterFile))
	if err != nil {
		return fmt.Errorf("read the cluster's connection details: %w", err)
	}
	cluster, err := ParseCluster(data)
	if err != nil {
		return err
	}
	if fsid := p.FSID(); fsid != "" && fsid != cluster.FSID {
		return fault.New(fault.Precondition, "%s belongs to the Ceph cluster %s, not to %s: a node can only have OSDs of one cluster",
			p.Dir, fsid, cluster.FSID)
	}
	if fsid := (config.Paths{Dir: cluster.HostDir}).FSID(); cluster.HostDir != "" && fsid != "" && fsid != cluster.FSID {
		return fault.New(fault.Precondition, "%s contains the Ceph cluster %s created by `holdfast up`, and a node can run only one agent: "+
			"remove that cluster, or set spec.dataDirHostPath to another directory", cluster.HostDir, fsid)
	}
	keyring, err := os.ReadFile(filepath.Join(dir, KeyringFile))
	if err != nil {
		return fmt.Errorf("read the key of the node's agent: %w", err)
	}
	cfg, err := cluster.config(ctx, runner)
	if err != nil {
		return err
	}
	cfg.Paths = p
	for _, dir := range []string{p.Keys(), p.Run(), p.Crash(), p.Log()} {
		if err := os.MkdirAll(dir, 0o750); err != nil {
			return fmt.Errorf("create a directory for the node's OSDs: %w", err)
		}
	}
	// Restrict access. Kubelet creates the directory with mode 0755, and it may contain the stores of former monitors, which still hold the
	// cluster's keys.
	if err := os.Chmod(p.Dir, 0o700); err != nil {
		return fmt.Errorf("restrict access to the cluster's directory: %w", err)
	}
	// Also mark the parent directory that all clusters share, so that `holdfast up` does not create a cluster there.
	for _, dir := range []string{p.Dir, cluster.HostDir} {
		if dir == "" {
			continue
		}
		if err := durable.WriteFile(config.Paths{Dir: dir}.Containers(), nil, 0o644); err != nil {
			return err
		}
	}
	if cluster.HostDir != "" {
		if err := inherit(ctx, cluster.HostDir, p.Dir); err != nil {
			return err
		}
	}
	if err := durable.WriteFile(p.Keyring(config.Agent), keyring, 0o600); err != nil {
		return err
	}
	if cfg.NodeName, err = crushHostOf(p, cluster, node); err != nil {
		return err
	}
	return durable.WriteFile(p.Conf(), []byte(cfg.PodConf()), 0o644)
}

// crushHostOf returns the host bucket of a node's OSDs. The node remembers another name than its own, because a cluster's file that was
// rebuilt lacks it. The OSDs would then move to a new bucket, and with them all data.
func crushHostOf(p config.Paths, cluster Cluster, node string) (string, error) {
	file := filepath.Join(p.Dir, "crush-host")
	if host := cluster.CrushHosts[node]; host != "" {
		return host, durable.WriteFile(file, []byte(host), 0o644)
	}
	host, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the name of this node in the CRUSH map: %w", err)
	}
	return cmp.Or(string(host), node), nil
}
