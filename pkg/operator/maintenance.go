package operator

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	cephcluster "github.com/holdfast-storage/holdfast/pkg/internal/cluster"
)

// maintain runs the periodic work that only needs the monitors, in the background. It returns the error of the last attempt.
func (c *clusterReconciler) maintain(cluster *v1alpha1.CephCluster, to ceph.Endpoint, as ceph.Credentials, seen observation) error {
	if !seen.hasQuorum() || seen.UpOSDs() == 0 {
		return nil
	}
	name := client.ObjectKeyFromObject(cluster)
	return c.jobs.do(c.lifetime, "maintenance of "+name.Name, seen.Versions, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, cephTimeout)
		defer cancel()
		reached, err := c.Dialer.Dial(ctx, to, as)
		if err != nil {
			return err
		}
		ratio, err := cephcluster.RestoreFullRatio(ctx, reached, false)
		if ratio > 0 {
			c.Log.Info("restored the full ratio", "ratio", ratio)
		}
		return errors.Join(err, finishUpgrade(ctx, reached, seen))
	}, func() { c.observer.notify(c.lifetime, name) })
}

// finishUpgrade enables the features of a newer Ceph once all daemons run it.
func finishUpgrade(ctx context.Context, cluster ceph.Cluster, seen observation) error {
	running, err := cephcluster.RunningVersions(ctx, cluster)
	if err != nil {
		return err
	}
	// The observed versions are a limit, because chooseImage relies on them to refuse older images.
	_, err = cephcluster.FinishUpgrade(ctx, cluster, running, seen.OSDMap.OSDs, keyTypeIn(seen.Versions))
	return err
}
