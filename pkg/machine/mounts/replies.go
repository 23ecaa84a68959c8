// Package mounts finds, restores and releases the volumes that are mounted on the supervisor's machine. It must not import the supervisor.
package mounts

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// DurableReplies turns the early replies of the MDS off once a machine mounts CephFS with ceph-fuse.
//
// By default, the MDS confirms a rename before it has journalled it, and the client's fsync of the directory waits for the journal. If the
// client is evicted meanwhile, ceph-fuse drops the rename and lets that fsync succeed (Client::ll_fsyncdir). Without early replies, the
// rename itself waits and fails. The option applies to all clients and slows their changes of directories, so clusters with only kernel
// clients, whose fsync fails, keep Ceph's default.
type DurableReplies struct {
	done atomic.Bool
}

// Connector returns the administrator's connection.
type Connector func(context.Context) (ceph.Cluster, error)

// Ensure sets the option, unless no volume needs it or an administrator has chosen a value.
func (d *DurableReplies) Ensure(ctx context.Context, connect Connector) error {
	return d.EnsureFor(ctx, connect, func() (bool, error) {
		sources, err := fuseSources()
		return len(sources) > 0, err
	})
}

// EnsureFor is Ensure for the mounts that a function finds.
func (d *DurableReplies) EnsureFor(ctx context.Context, connect Connector, hasFuse func() (bool, error)) error {
	if d.done.Load() {
		return nil
	}
	if isNeeded, err := hasFuse(); !isNeeded {
		return err
	}
	c, err := connect(ctx)
	if err == nil {
		_, err = admin.TurnOffEarlyReplies(ctx, c)
	}
	d.done.Store(err == nil)
	return err
}
