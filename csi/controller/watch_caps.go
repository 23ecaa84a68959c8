package controller

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// capsInterval is the pause between two checks of a cluster whose caps are not known to suffice.
const capsInterval = time.Minute

// WatchCaps reports, from the start, each cluster in which the service's own Ceph user cannot copy CephFS volumes. It stops checking a
// cluster once the user can.
func (ad *Admin) WatchCaps(ctx context.Context, report func(cluster storage.ClusterID, areMissing bool)) error {
	areMissing := map[storage.ClusterID]bool{}
	for ok := ad.Backend.Driver() == storage.CephFS; ok; ok = wait.For(ctx, capsInterval) {
		clusters, _ := ad.Clusters.Clusters() // a metric reports an unreadable map
		for _, c := range clusters {
			was, isKnown := areMissing[c.ID]
			if isKnown && !was {
				continue
			}
			site, err := ad.connect(ctx, c.ID, nil)
			if err != nil {
				continue
			}
			err = checkCopyCaps(ctx, site)
			if err != nil && !errors.Is(err, fault.Denied) {
				continue
			}
			if err != nil && !was {
				ad.Log.Warn("the provisioner's Ceph user cannot clone or restore CephFS volumes: run `holdfast client external` again",
					"code", codes.CSICaps, "cluster", c.ID, logging.KeyError, err)
			}
			areMissing[c.ID] = err != nil
			report(c.ID, err != nil)
		}
	}
	return nil
}

// checkCopyCaps checks each file system whose subvolumes the user may manage.
func checkCopyCaps(ctx context.Context, site clustermap.Site) error {
	filesystems, err := site.Cluster.Filesystems(ctx)
	for _, fs := range filesystems {
		group := site.Cluster.Subvolumes(fs.Name, site.Entry.SubvolumeGroup)
		if _, unknown := group.Info(ctx, "hf-none"); errors.Is(unknown, fault.Denied) {
			continue
		}
		err = errors.Join(err, group.CheckCopyCaps(ctx))
	}
	return err
}
