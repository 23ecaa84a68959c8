package mounts

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// fuseSources returns the sources of the mounts of Holdfast's ceph-fuse processes. Only the source identifies such a mount: with fsname,
// its type is plain "fuse".
func fuseSources() ([]string, error) {
	list, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		return !strings.HasPrefix(m.Source, attachd.Source("")), false
	})
	sources := make([]string, len(list))
	for i, m := range list {
		sources[i] = m.Source
	}
	return sources, err
}

// cachedVolumes returns the volumes of a data directory that ceph-fuse has mounted with the page cache. An ID selects one volume. It can
// return a partial list together with an error.
func cachedVolumes(ctx context.Context, dir, id string) (volumes []csiclient.Volume, err error) {
	sources, err := fuseSources()
	if err != nil || len(sources) == 0 {
		return nil, err
	}
	client, err := csiclient.Open(dir)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	expected, err := client.Expected(ctx)
	for _, e := range expected {
		if id != "" && e.ID != id || !client.HasPageCache(e) || !slices.Contains(sources, attachd.Source(attachd.ID(e.ID))) {
			continue
		}
		if v, failure := client.Find(ctx, e.ID, e.Driver); failure == nil {
			volumes = append(volumes, v)
		} else if err == nil && !errors.Is(failure, fault.NotFound) { // another check reports a deleted volume
			err = failure
		}
	}
	return volumes, err
}
