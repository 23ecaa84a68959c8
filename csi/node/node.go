// Package node is the CSI node service: it stages volumes, publishes them to pods, and undoes both. Package attach does the attaching. This
// package owns the order of steps, the file systems, and the rules that keep data safe.
//
// Invariant: every RPC may be repeated at any point, even after a crash of this process or of the machine. Only one call at a time works on
// a volume; the others wait. The package must not import another CSI service. DESIGN.md has the reasons.
package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Devices attaches RBD images; *attach.Devices implements it. All methods may be repeated.
type Devices interface {
	// Find returns the image's healthy device on this node. The path is empty if the image is still exported but no longer has a device.
	Find(ctx context.Context, img attach.Image) (attach.Device, bool, error)
	Attach(ctx context.Context, img attach.Image) (attach.Device, error)
	// Detach returns when the device is gone. The error is fault.Busy while it is open.
	Detach(ctx context.Context, d attach.Device) error
	// Grow returns the device's final size, which is at least want.
	Grow(ctx context.Context, d attach.Device, want storage.Bytes) (storage.Bytes, error)
	// Forget abandons a lost device.
	Forget(ctx context.Context, d attach.Device) error
	// Keep cancels an unfinished Detach.
	Keep(ctx context.Context, d attach.Device) error
	// Check returns an error if a device does not work.
	Check(ctx context.Context, d attach.Device) error
	// Guess finds a volume's device after the node's state was lost.
	Guess(ctx context.Context, volume, image string) (attach.Device, bool, error)
	clients[attach.Device]
}

// clients is the interface for identifying the Ceph clients of attachments.
type clients[A any] interface {
	// Client returns the address of an attachment's client, or "" if the machine does not expose it.
	Client(ctx context.Context, of A) (ceph.ClientAddress, error)
	// Living reports whether a client of the volume may still write.
	Living(ctx context.Context, volume, mounter string, client ceph.ClientAddress) (bool, error)
}

// Directories mounts CephFS; *attach.Directories implements it.
type Directories interface {
	// Adopt mounts a directory at target if a running attacher still has it mounted elsewhere. It returns false if there is no such mount.
	Adopt(ctx context.Context, dir attach.Directory, target string) (attach.Mount, bool, error)
	Mount(ctx context.Context, dir attach.Directory, target string) (attach.Mount, error)
	// Release stops the attacher after its directory has been unmounted. An empty mounter means that the mounter is unknown. The error is
	// fault.Busy while the directory is mounted elsewhere.
	Release(ctx context.Context, volume, mounter string) error
	// Discard stops a running attacher whose mount is known to be dead.
	Discard(ctx context.Context, volume string) error
	Check(ctx context.Context, m attach.Mount) error
	clients[attach.Mount]
}

// Clusters is the cluster map; *clustermap.Map implements it.
type Clusters interface {
	Cluster(id storage.ClusterID) (clustermap.Cluster, error)
	Clusters() ([]clustermap.Cluster, error)
	Credentials(id storage.ClusterID) (ceph.Credentials, error)
}

// Observer counts and times the slow operations. It is called concurrently.
type Observer interface {
	// Attached reports an attempt to attach an image or a directory. mounter is "" if none was found.
	Attached(driver storage.Driver, mounter string, took time.Duration, err error)
	// Formatted reports an attempt to create a file system.
	Formatted(fs string, took time.Duration, err error)
	// Trimmed reports the bytes that a trim discarded, and its error.
	Trimmed(driver storage.Driver, bytes storage.Bytes, err error)
}

// Config holds the dependencies and settings of a node service.
type Config struct {
	Driver      storage.Driver
	NodeID      string // the node's name; NodeGetInfo returns "hf1:"+NodeID
	Dialer      ceph.Dialer
	Clusters    Clusters
	KMS         kms.Config  // key management services in addition to kms.Default
	Devices     Devices     // for storage.RBD
	Directories Directories // for storage.CephFS
	Runner      command.Runner
	StateDir    string            // must outlive this process, but need not survive a reboot
	MaxVolumes  int64             // 0: no limit
	Kubelet     bool              // the caller is kubelet, which creates the directories in its requests
	Topology    map[string]string // additional segments, such as "topology.kubernetes.io/zone": "a"
	Log         *slog.Logger
	Observer    Observer // may be nil
}

// Server implements csi.NodeServer. Its errors carry classes of package fault.
type Server struct {
	csi.UnimplementedNodeServer
	cfg        Config
	fs         *filesystems
	mounts     mounts
	state      *store
	locks      *keylock.Locks
	work       sync.WaitGroup // the goroutines that the exclusive method starts
	boot       string
	probes     sync.Map // path -> *probe: the statfs calls in progress
	hungChecks sync.Map // the start of each check that checkInTime has given up on, by volume ID

	evictions evictions
	problems  sync.Map // volume ID -> fence.Problem; see Report
	users     sync.Map // storage.ClusterID -> ceph.Credentials of the last stage call
	unsettled atomic.Bool
}

var _ csi.NodeServer = (*Server)(nil)

// New returns a node service.
func New(cfg Config) (*Server, error) {
	switch {
	case cfg.NodeID == "" || len(cfg.NodeID) > 192-len(fence.NodePrefix):
		return nil, fault.New(fault.Invalid, "the node ID %q must be 1 to %d bytes long", cfg.NodeID, 192-len(fence.NodePrefix))
	case cfg.Driver == storage.RBD && cfg.Devices == nil, cfg.Driver == storage.CephFS && cfg.Directories == nil:
		return nil, fault.New(fault.Invalid, "driver %s is not configured with a method to attach volumes", cfg.Driver)
	case cfg.Driver != storage.RBD && cfg.Driver != storage.CephFS:
		return nil, fault.New(fault.Invalid, "unknown driver %q", cfg.Driver)
	case cfg.StateDir == "":
		return nil, fault.New(fault.Invalid, "the node service needs a state directory")
	}
	if cfg.Observer == nil {
		cfg.Observer = noObserver{}
	}
	if cfg.Runner == nil {
		cfg.Runner = command.System{}
	}
	dir := filepath.Join(cfg.StateDir, string(cfg.Driver))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create state directory: %w", err)
	}
	return &Server{
		cfg: cfg, fs: &filesystems{run: cfg.Runner}, mounts: system{}, state: &store{dir: dir},
		locks: keylock.New(), boot: bootID(),
	}, nil
}

type noObserver struct{}

func (noObserver) Attached(storage.Driver, string, time.Duration, error) {}
func (noObserver) Formatted(string, time.Duration, error)                {}
func (noObserver) Trimmed(storage.Driver, storage.Bytes, error)          {}

// NodeGetCapabilities lists the supported RPCs.
func (s *Server) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	var caps []*csi.NodeServiceCapability
	for _, t := range []csi.NodeServiceCapability_RPC_Type{
		csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME,
		csi.NodeServiceCapability_RPC_GET_VOLUME_STATS,
		csi.NodeServiceCapability_RPC_VOLUME_CONDITION,
		csi.NodeServiceCapability_RPC_EXPAND_VOLUME,
		csi.NodeServiceCapability_RPC_SINGLE_NODE_MULTI_WRITER,
	} {
		caps = append(caps, &csi.NodeServiceCapability{Type: &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: t}}})
	}
	return &csi.NodeGetCapabilitiesResponse{Capabilities: caps}, nil
}

// NodeGetInfo returns this node's ID and topology.
func (s *Server) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{
		NodeId: string(s.id()), MaxVolumesPerNode: s.cfg.MaxVolumes,
		AccessibleTopology: s.accessibleTopology(),
	}, nil
}

// bootID identifies the running boot (random(4)).
func bootID() string {
	data, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(data))
}
