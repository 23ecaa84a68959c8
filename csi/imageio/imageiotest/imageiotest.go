// Package imageiotest serves a cluster's images to tests, on a socket like the real service.
package imageiotest

import (
	"context"
	"log/slog"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/admin"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/imageio"
	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Serve serves images on a Unix socket until the test ends.
func Serve(t testing.TB, dialer ceph.Dialer, socket string) {
	t.Helper()
	s := admin.New(slog.New(slog.DiscardHandler))
	s.SetImages(imageio.New(dialer, Clusters{}))
	ctx, cancel := context.WithCancel(context.Background())
	listener, err := server.ListenUnix(ctx, socket)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, listener) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// Clusters is a cluster map with one cluster, c1.
type Clusters struct{}

// Cluster returns the same cluster for any ID.
func (Clusters) Cluster(id storage.ClusterID) (clustermap.Cluster, error) {
	return clustermap.Cluster{ID: id, Monitors: []string{"m"}}, nil
}

// Clusters returns the one cluster.
func (c Clusters) Clusters() ([]clustermap.Cluster, error) {
	one, err := c.Cluster("c1")
	return []clustermap.Cluster{one}, err
}

// Credentials returns credentials that the fakes accept.
func (Clusters) Credentials(storage.ClusterID) (ceph.Credentials, error) {
	return ceph.Credentials{User: "u", Key: storage.NewSecret("k")}, nil
}

// Extents replaces Diff for a byte range of an image. Its third argument is a function that iterates over the extents that the real Diff
// would report.
type Extents func(from, to uint64, told func(fn func(ceph.Extent) error) error, fn func(ceph.Extent) error) error

// Telling returns a dialer whose images use the given Extents function to report their extents.
func Telling(dialer ceph.Dialer, extents Extents) ceph.Dialer {
	return reportingDialer{dialer, extents}
}

type reportingDialer struct {
	ceph.Dialer

	extents Extents
}

type reportingCluster struct {
	ceph.Cluster

	extents Extents
}

type reportingImages struct {
	ceph.Images

	extents Extents
}

func (d reportingDialer) Dial(ctx context.Context, to ceph.Endpoint, as ceph.Credentials) (ceph.Cluster, error) {
	cluster, err := d.Dialer.Dial(ctx, to, as)
	return reportingCluster{cluster, d.extents}, err
}

func (c reportingCluster) Images(pool, namespace string) ceph.Images {
	return reportingImages{c.Cluster.Images(pool, namespace), c.extents}
}

func (i reportingImages) Diff(ctx context.Context, name, since, snapshot string, from, to uint64, fn func(ceph.Extent) error) error {
	told := func(f func(ceph.Extent) error) error {
		return i.Images.Diff(ctx, name, since, snapshot, from, to, f)
	}
	return i.extents(from, to, told, fn)
}
