// Package supervisor runs a cluster, or one machine's part of it, with Ceph's and Holdfast's daemons as supervised child processes.
// Startup is a list of idempotent steps (Check, Do, Verify), so it can be interrupted at any point and resumed. The children run in their
// own sessions, survive the supervisor, and are found again when it restarts.
// Invariant: a directory has at most one supervisor (a lock on DIR/run/lock).
// It reaches the agent, the coordinators and the CSI services only through their sockets.
package supervisor

import (
	"io"
	"log/slog"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Options are the flags of `holdfast up`. A zero value means "not set": the first `up` then uses the default, and later runs use the
// cluster's stored value.
type Options struct {
	DataDir      string
	OSDs         int           // default 3; 1 to 32
	OSDSize      storage.Bytes // size of each OSD's file; default 4 GiB, at least 1 GiB
	Disks        []string      // by-id or by-path names: OSDs on raw disks instead of files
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
	maxOSDs             = 32
	// maxDataDir is the maximum length of the data directory's path, in bytes. With a longer path, the longest socket path in the directory
	// would exceed the limit of 108 bytes.
	maxDataDir = 48
)
