// Package ceph defines Holdfast's interface to a Ceph cluster: the operations and their errors. It has no cgo and does no I/O. Package
// native implements it with go-ceph, which no other package imports. Package cephtest provides a fake, and a conformance suite that both
// implementations pass.
//
// Errors are classified by package fault. A missing pool is reported as fault.Precondition, never as NotFound, because it does not prove
// that the requested object never existed.
//
// Every method takes a context, but librados calls cannot be interrupted. If ctx is done first, the method returns ctx.Err() at once. The
// call then continues in the background until it finishes or Ceph times it out.
//
// The other subfolders hold Ceph's administrative commands, its configuration and daemons, OSDs on disks, the rescue of lost monitors, and
// the S3 gateway's API. What a cluster should look like is decided in pkg/control.
package ceph

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Endpoint is the address of a cluster.
type Endpoint struct {
	ID       storage.ClusterID
	Monitors []string // "host:port", "v2:host:port" or "[v2:host:port,v1:host:port]"
}

// Credentials are a Ceph user ("admin", without "client.") and its key.
type Credentials struct {
	User string
	Key  storage.Secret
}

// Dialer connects to clusters.
type Dialer interface {
	// Dial returns a connection that is shared with other callers of the same endpoint and credentials. It returns fault.Unavailable if no
	// monitor responds in time, and fault.Denied if the monitors refuse the credentials.
	Dial(ctx context.Context, to Endpoint, as Credentials) (Cluster, error)
}

// Cluster is a connection. It is safe for concurrent use. The handles that it returns (Objects, Images, Subvolumes, ...) are cheap, need no
// closing, and are valid as long as the connection.
type Cluster interface {
	// FSID returns the cluster's own id.
	FSID(ctx context.Context) (string, error)
	// Pools lists the pools with their capacity, sorted by name, and Filesystems lists the CephFS file systems. The result may be up to a
	// second old, unless the context was created by Fresh.
	Pools(ctx context.Context) ([]PoolInfo, error)
	Filesystems(ctx context.Context) ([]Filesystem, error)
	// Mon sends a command to the monitors, and Mgr sends one to the manager. The command is the JSON object that `ceph` would send;
	// "format": "json" is added to it. Both return the output buffer.
	Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error)
	Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error)

	Objects(pool, namespace string) Objects
	Images(pool, namespace string) Images
	ImageGroups(pool, namespace string) ImageGroups
	Subvolumes(filesystem, group string) Subvolumes
	Notes(pool, namespace string) Notes
	Omaps(pool, namespace string) Omaps
	Fencer
	ClientAdmin

	// Renew makes the next Dial open a new connection, which gets the user's current caps. This is needed because OSDs keep applying the
	// old caps to an existing connection for up to an hour. Running calls can still use the old connection. Renew returns true only if the
	// next Dial returns a newer connection.
	Renew() bool
}

// PoolInfo describes a pool, from `ceph df` and the OSD map.
type PoolInfo struct {
	ID           int64
	Name         string
	Stored       storage.Bytes // before replication
	MaxAvail     storage.Bytes // remaining writable space, before replication
	Size         int           // replicas (or k+m)
	MinSize      int
	PGs          int
	Full         bool // writes are refused because the pool or the cluster is full
	Applications []string
}

// MayHoldImages reports whether the pool has the application rbd or no application. Ceph allows images in both cases.
func (p PoolInfo) MayHoldImages() bool {
	return len(p.Applications) == 0 || slices.Contains(p.Applications, "rbd")
}

// Filesystem is a CephFS file system and its pools.
type Filesystem struct {
	ID           int64
	Name         string
	MetadataPool string
	DataPools    []string // the first is the default
}
