//go:build !cgo || !ceph_preview

package main

import (
	"context"
	"log/slog"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// needsCeph returns the error for roles that need Ceph's libraries. `go install` builds this program without them, because it sets no build
// tags and the headers may be missing.
func needsCeph() error {
	return fault.New(fault.Unsupported, "this holdfastd was built without librados and librbd: install Holdfast's Debian package, "+
		"or install librados-dev and librbd-dev and rebuild with -tags pacific,ceph_preview")
}

func newDialer() dialer { return noCeph{} }

func newRequestDialer(string, *slog.Logger) dialer { return noCeph{} }

// noCeph is a stub dialer that cannot connect to any cluster.
type noCeph struct{}

// Dial implements ceph.Dialer.
func (noCeph) Dial(context.Context, ceph.Endpoint, ceph.Credentials) (ceph.Cluster, error) {
	return nil, needsCeph()
}

func (noCeph) Close() {}
