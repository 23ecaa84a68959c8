// Package cluster runs a real Kubernetes cluster of two or three nodes and a real Ceph cluster on one machine, for the demo and the tests.
// etcd, the API server, the controller manager and the scheduler run as processes. kubelet, kube-proxy and containerd run in each node's
// private namespaces.
//
// Everything listens inside isolated network namespaces named hfk-*. All state is below one directory, and every process is recorded there
// before it counts as started. Down, and Up after a crash, clean up only the recorded resources.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
)

// Cluster-wide addresses; those of individual hosts are in hosts.go.
const (
	apiPort   = 6443
	serviceIP = "10.96.0.1" // the IP address of the API server's Service
	services  = "10.96.0.0/16"
	pods      = "10.244.0.0/16"
)

// Config specifies a cluster's directories and options.
type Config struct {
	Dir    string // state directory; must be short, as it holds Unix sockets
	Repo   string // the source tree, with deploy/
	Bin    string // holdfast and holdfastd
	Cache  string // built programs and image layers, kept between runs
	Log    *slog.Logger
	Runner command.Runner
	// NoCeph omits the external Ceph cluster.
	NoCeph bool
	// Release is the Ceph release in Holdfast's image; 0 for the image's default.
	Release int
	// Nodes is the number of nodes that Up starts: 2, or up to 4 for workloads that must survive a node failure.
	Nodes int
	// Unlike makes the nodes differ: NodeA is tainted, NodeB has a read-only root, and the third node is LongNode instead of NodeC.
	Unlike bool
	// IPv6 gives nodes, pods and Services only IPv6 addresses. It needs NoCeph.
	IPv6 bool
}

// Cluster is a running or a stopped cluster.
type Cluster struct {
	Config
	state *state
}

// Defaults fills in empty fields. Dir is HOLDFAST_KUBE_DIR or /var/tmp/hf/kube, Cache is in the user's cache directory, Repo is the source
// tree above the working directory, Bin is HOLDFAST_BIN or Repo/bin, and Nodes is 2.
func (c Config) Defaults() (Config, error) {
	if c.Dir == "" {
		c.Dir = os.Getenv("HOLDFAST_KUBE_DIR")
	}
	if c.Dir == "" {
		c.Dir = "/var/tmp/hf/kube"
	}
	if c.Cache == "" {
		root, err := os.UserCacheDir()
		if err != nil {
			return c, fmt.Errorf("find cache directory: %w", err)
		}
		c.Cache = filepath.Join(root, "holdfast")
	}
	if c.Repo == "" {
		if c.Repo = checkout.Path("."); !filepath.IsAbs(c.Repo) {
			return c, errors.New("no source tree of Holdfast at or above the working directory")
		}
	}
	if c.Bin == "" {
		c.Bin = os.Getenv("HOLDFAST_BIN")
	}
	if c.Bin == "" {
		c.Bin = filepath.Join(c.Repo, "bin")
	}
	if c.Nodes == 0 {
		c.Nodes = fewestNodes
	}
	if c.Log == nil {
		c.Log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	if c.Runner == nil {
		c.Runner = command.System{}
	}
	return c, nil
}

// Open returns the cluster in a directory, with its recorded state.
func Open(config Config) (*Cluster, error) {
	config, err := config.Defaults()
	if err != nil {
		return nil, err
	}
	state, err := loadState(filepath.Join(config.Dir, "state.json"))
	if err != nil {
		return nil, err
	}
	return &Cluster{Config: config, state: state}, nil
}

// Up cleans up after any earlier run and starts everything. It returns when all nodes are Ready and Ceph is healthy.
func (c *Cluster) Up(ctx context.Context) error {
	if c.Nodes < fewestNodes || c.Nodes > len(allNodes) {
		return fmt.Errorf("the test cluster has %d to %d nodes, not %d", fewestNodes, len(allNodes), c.Nodes)
	}
	if err := c.Preflight(); err != nil {
		return err
	}
	if err := c.build(ctx); err != nil {
		return err
	}
	if err := c.Down(ctx); err != nil {
		return fmt.Errorf("clean what an earlier run left: %w", err)
	}
	if err := errors.Join(os.RemoveAll(c.logDir()), os.RemoveAll(c.discoveryDir())); err != nil {
		return fmt.Errorf("remove old logs and caches: %w", err)
	}
	for _, dir := range []string{c.logDir(), c.imageDir(), c.cephDir()} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("create state directory: %w", err)
		}
	}
	if err := c.state.update(func(s *stateData) { s.Nodes, s.Unlike, s.IPv6 = c.Nodes, c.Unlike, c.IPv6 }); err != nil {
		return err
	}
	if err := c.networkUp(ctx); err != nil {
		return err
	}
	if err := c.writePKI(); err != nil {
		return err
	}
	startCeph := c.startCeph
	if c.NoCeph {
		startCeph = func(context.Context) error { return nil }
	}
	if err := together(ctx, startCeph, c.preloadImages, c.startControlPlane); err != nil {
		return err
	}
	var starts []func(context.Context) error
	for _, n := range c.nodes() {
		starts = append(starts, func(ctx context.Context) error { return c.startNode(ctx, n) })
	}
	return together(ctx, starts...)
}

// Preflight returns an error that lists the prerequisites this machine lacks.
func (c *Cluster) Preflight() error {
	if os.Geteuid() != 0 {
		return errors.New("the test cluster makes namespaces and mounts: run as root")
	}
	var missing []string
	for path, pkg := range map[string]string{
		"/usr/bin/containerd": "containerd", "/usr/sbin/runc": "runc", "/usr/lib/cni/bridge": "containernetworking-plugins",
		"/usr/sbin/nft": "nftables", "/usr/sbin/conntrack": "conntrack", "/bin/busybox": "busybox-static",
		"/usr/bin/mmdebstrap": "mmdebstrap", "/usr/bin/rclone": "rclone", "/usr/bin/ceph-mon": "ceph-mon", "/usr/bin/ceph-osd": "ceph-osd",
		"/usr/bin/ceph-mds": "ceph-mds", "/usr/bin/ceph-mgr": "ceph-mgr", "/usr/sbin/ethtool": "ethtool",
	} {
		if _, err := os.Stat(path); err != nil {
			missing = append(missing, pkg)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("packages are missing: apt-get install -y --no-install-recommends %s", strings.Join(missing, " "))
	}
	return nil
}

func (c *Cluster) logDir() string          { return filepath.Join(c.Dir, "log") }
func (c *Cluster) imageDir() string        { return filepath.Join(c.Dir, "images") }
func (c *Cluster) pkiDir() string          { return filepath.Join(c.Dir, "pki") }
func (c *Cluster) cephDir() string         { return filepath.Join(c.Dir, "ceph") }
func (c *Cluster) nodeDir(n string) string { return filepath.Join(c.Dir, host{name: n}.shortName()) }

// together runs the functions concurrently and waits for all. It returns the first error, which also cancels the others' context.
func together(ctx context.Context, functions ...func(context.Context) error) error {
	limited, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var group sync.WaitGroup
	for _, function := range functions {
		group.Go(func() {
			if err := function(limited); err != nil {
				cancel(err) // only the first error counts; it causes the others
			}
		})
	}
	group.Wait()
	return context.Cause(limited)
}

// poll calls done every interval until done returns true or an error, or ctx is done. The error names the awaited condition.
func poll(ctx context.Context, what string, interval time.Duration, done func(context.Context) (bool, error)) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		ok, err := done(ctx)
		if err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w", what, ctx.Err())
		case <-ticker.C:
		}
	}
}
