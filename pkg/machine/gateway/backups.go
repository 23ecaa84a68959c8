package gateway

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// IsOn reports whether this machine should run a gateway.
func (g *Gateway) IsOn() bool { return g.enabled() != nil }

// Open returns a client with the administrator's key. The caller must close it.
func (g *Gateway) Open() (*s3.Store, error) {
	if !g.IsOn() {
		return nil, fault.New(fault.Precondition, "this machine runs no S3 gateway: `%s` starts one", datadir.Command(g.dir(), "up", "--s3"))
	}
	access, err := s3.Load(g.dir())
	if err != nil {
		return nil, fault.New(fault.Unavailable, "the S3 gateway has not started yet: %v", err) // not fault.NotFound, which means the bucket
	}
	return s3.Open(access)
}

// AllowBackups lets the client of Open read all objects.
func (g *Gateway) AllowBackups(ctx context.Context) (err error) {
	if !g.allowsBackups.Load() {
		err = g.storeTool().LetAdministratorRead(ctx)
		g.allowsBackups.Store(err == nil)
	}
	return err
}

// Buckets returns the buckets of the last count, without contacting the gateway. The caller must not change them.
func (g *Gateway) Buckets() []s3.Bucket {
	g.buckets.mu.Lock()
	defer g.buckets.mu.Unlock()
	return g.buckets.list
}
