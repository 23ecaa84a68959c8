package cephtest

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The fake has no files in its subvolumes, no users and no single monitors. The operations on them are tested on real Ceph.

func unsupported(what string) error {
	return fault.New(fault.Unsupported, "the fake cluster has no %s", what)
}

func (*fakeSubvolumes) ChangedFiles(context.Context, string, string, *atomic.Int64) (ceph.FileChanges, error) {
	return ceph.FileChanges{}, unsupported("files")
}

func (*connection) EnsureImageNamespace(context.Context, string, string) error {
	return unsupported("namespaces for clients")
}

func (*connection) ImageNamespaces(context.Context, string) ([]string, error) {
	return nil, unsupported("namespaces for clients")
}

func (*connection) SetGroupNamespace(context.Context, string, string, string) error {
	return unsupported("namespaces for clients")
}

func (*connection) TellMonitor(context.Context, string, map[string]any) ([]byte, error) {
	return nil, unsupported("single monitors")
}
