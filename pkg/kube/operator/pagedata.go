package operator

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/webpage"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// pageData connects the web page to the other controllers. Some of them are set up later.
func (c *clusterReconciler) pageData() webpage.Data {
	return webpage.Data{
		Health: func(ctx context.Context, cluster *v1alpha1.CephCluster, seen observe.Observation) admin.Report {
			report := c.healthReport(ctx, cluster, seen)
			slices.SortStableFunc(report.Checks, func(a, b health.Check) int { return moreSevereFirst(a.Severity, b.Severity) })
			return report
		},
		Protected: func(ctx context.Context) ([]statusapi.Protected, error) { return c.backups.ForPage(ctx) },
		Mirrors:   func() []statusapi.Mirror { return c.backups.MirrorsForPage() },
		Shares:    func(ctx context.Context) ([]model.Share, error) { return c.shares.ForPage(ctx) },
		OpenStore: func(
			ctx context.Context, conn ceph.Cluster, objects pods.Cluster, id identity.Identity, store *v1alpha1.CephObjectStore,
		) (*s3.Store, error) {
			return c.resources.OpenStore(ctx, &resources.Connection{Cluster: conn, Builder: objects, ID: id}, store)
		},
	}
}
