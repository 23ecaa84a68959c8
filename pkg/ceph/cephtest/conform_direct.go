package cephtest

import (
	"crypto/rand"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// DirectConformance tests creating subvolumes without the manager. The client must not have created a subvolume yet.
func DirectConformance(t *testing.T, client ceph.Cluster) {
	ctx := t.Context()
	group := client.Subvolumes("cephfs", "csi")
	name := "hf-conformance-" + rand.Text()
	spec := ceph.SubvolumeSpec{Size: storage.GiB, Mode: 0o777}

	_, err := group.CreateDirectly(ctx, name, spec)
	want(t, "direct create before the manager's first", err, fault.Unsupported)
	_, err = group.Info(ctx, name)
	want(t, "info of a subvolume that was not created", err, fault.NotFound)
	want(t, "create", group.Create(ctx, name+"-first", spec), nil)
	path, err := group.CreateDirectly(ctx, name, spec)
	want(t, "direct create", err, nil)
	info, err := group.Info(ctx, name)
	want(t, "info", err, nil)
	if info.Path != path || info.Quota != spec.Size || info.State != "complete" || info.DataPool != "cephfs.data" {
		t.Fatalf("created at %s: info %+v", path, info)
	}
	want(t, "resize", group.Resize(ctx, name, 2*storage.GiB), nil)
	for _, created := range []string{name, name + "-first"} {
		want(t, "remove "+created, group.Remove(ctx, created), nil)
	}
}
