package installation

import (
	"io"
	"log/slog"
	"reflect"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// IsClient reports whether the options are for a client's data directory.
func (o *Options) IsClient() bool {
	stored, _ := config.ReadIdentity(o.DataDir)
	return o.ClientFile != nil || stored.Client != ""
}

// CheckForClient refuses the options that only a cluster has.
func (o *Options) CheckForClient() error {
	allowed := Options{DataDir: o.DataDir, Listen: o.Listen, ClientFile: o.ClientFile, ClientKeys: o.ClientKeys}
	if !reflect.DeepEqual(*o, allowed) || o.Listen != "" && !jsonrpc.IsLocal(o.Listen) {
		return fault.New(fault.Invalid, "%s belongs to a client, for which `holdfast up` accepts only --listen with a loopback address; "+
			"to create a cluster on this machine, choose another --data-dir", o.DataDir)
	}
	return nil
}

// CheckResumable refuses to resume a cluster that `holdfast down` has stopped.
func (o Options) CheckResumable() error {
	if o.Resume && !datadir.NeedsSupervisor(o.DataDir) && !datadir.IsStartPending(o.DataDir) {
		return fault.New(fault.Precondition, "the cluster in %s has been stopped, so its supervisor is not restarted", o.DataDir)
	}
	return nil
}

// JoinOptions are the flags of `holdfast join` that `holdfast up` does not have.
type JoinOptions struct {
	Token     io.Reader // nil unless the machine is to join a cluster
	Name      string    // default: the host name
	NoMonitor bool
}

// Options are the flags of `holdfast up`. A zero value means "not set": the first `up` then uses the default, and later runs use the
// cluster's stored value.
type Options struct {
	DataDir      string
	OSDs         int           // default 3; 1 to 32
	OSDSize      storage.Bytes // size of each OSD's file; default 4 GiB, at least 1 GiB
	Disks        []string      // by-id or by-path names: OSDs on raw disks instead of files
	Encrypt      *bool         // whether the OSDs on Disks are encrypted; default false
	Mons         int           // number of monitors: 1 (the default), 3 or 5
	Coordinators int           // number of coordinators: 1 (the default), 3 or 5
	// Listen is the address for metrics and health checks. The default is a free port on 127.0.0.1.
	Listen   string
	CephAddr string // the IP of Ceph's daemons; default 127.0.0.1
	// EncryptNetwork specifies whether a new cluster encrypts the traffic that leaves the machine; default true.
	EncryptNetwork *bool
	// PortBase is the first TCP port of the cluster's port range. By default a free range is chosen, starting from a hash of DataDir.
	PortBase int
	CSI      *bool // whether the CSI services run; default true
	// Agent specifies whether to run the agent, which creates OSDs and storage stacks. By default it runs unless another agent serves
	// DataDir.
	Agent *bool
	// Memory limits the memory of Ceph's daemons: a size, or "auto" for a share of the machine's.
	Memory string
	S3     supervisorapi.Gateway // the requested settings of the S3 gateway
	// ClientFile is a file of `holdfast client export` to import, which makes DataDir a client's directory. ClientKeys is an optional file
	// of `holdfast keys export` to import with it.
	ClientFile, ClientKeys io.Reader
	Join                   JoinOptions
	Stop                   bool // only stop the cluster: nothing is checked or created
	// Resume only replaces a supervisor that has died: Open fails if the cluster has been stopped.
	Resume bool
}

// Tools are the supervisor's dependencies.
type Tools struct {
	Dialer     ceph.Dialer
	Runner     command.Runner
	Log        *slog.Logger
	Executable string // holdfastd itself: the csi and attach services are started from it
	// RestartSignal makes this process replace itself by a new supervisor, which finds the running daemons again.
	RestartSignal syscall.Signal
}

// The defaults of Options.
const (
	DefaultOSDs         = 3
	DefaultOSDSize      = 4 * storage.GiB
	DefaultMons         = 1
	DefaultCoordinators = 1
	DefaultAddress      = "127.0.0.1"
	MinOSDSize          = storage.GiB
	MaxOSDs             = 32
	// maxDataDir is the maximum length of the data directory's path, in bytes. With a longer path, the longest socket path in the directory
	// would exceed the limit of 108 bytes.
	maxDataDir = 48
)
