package mounts

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/csi/attach/keeper"
	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/pathid"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// fuseMounts returns the mount points of Holdfast's ceph-fuse processes. Only the source identifies such a mount: with fsname, its type is
// plain "fuse".
func fuseMounts() ([]string, error) {
	list, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		return !strings.HasPrefix(m.Source, keeper.Source("")), false
	})
	points := make([]string, len(list))
	for i, m := range list {
		points[i] = m.Mountpoint
	}
	return points, err
}

// fuseVolumes returns the volumes of a data directory that ceph-fuse has mounted. An ID selects one volume.
func fuseVolumes(ctx context.Context, dir, id string) (volumes []csiclient.Volume, err error) {
	points, err := fuseMounts()
	if err != nil || len(points) == 0 {
		return nil, err
	}
	client, err := csiclient.Open(dir)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	expected, err := client.Expected(ctx)
	if err != nil {
		return nil, err
	}
	isFuse := func(target string) bool { return slices.Contains(points, pathid.Resolve(target)) }
	for _, e := range expected {
		if e.Driver != storage.CephFS || id != "" && e.ID != id {
			continue
		}
		v, err := client.Find(ctx, e.ID, e.Driver)
		if err != nil && !errors.Is(err, fault.NotFound) { // another check reports a deleted volume
			return nil, err
		}
		if slices.ContainsFunc(v.Mounts, isFuse) {
			volumes = append(volumes, v)
		}
	}
	return volumes, nil
}
