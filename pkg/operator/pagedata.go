package operator

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	cephcluster "github.com/holdfast-storage/holdfast/pkg/internal/admin/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/page"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/resources"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/objectstore"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// pageData connects the web page to the other controllers. Some of them are set up later.
func (c *clusterReconciler) pageData() page.Data {
	return page.Data{
		Health: func(ctx context.Context, cluster *v1alpha1.CephCluster, seen observe.Observation) cephcluster.Report {
			report := c.healthReport(ctx, cluster, seen)
			slices.SortStableFunc(report.Checks, func(a, b health.Check) int { return moreSevereFirst(a.Severity, b.Severity) })
			return report
		},
		Protected: func(ctx context.Context) ([]statusapi.Protected, error) { return c.backups.ForPage(ctx) },
		Mirrors:   func() []statusapi.Mirror { return c.backups.MirrorsForPage() },
		Shares:    func(ctx context.Context) ([]overview.Share, error) { return c.shares.ForPage(ctx) },
		OpenStore: func(
			ctx context.Context, conn ceph.Cluster, objects pods.Cluster, id identity.Identity, store *v1alpha1.CephObjectStore,
		) (*objectstore.Store, error) {
			return c.resources.OpenStore(ctx, &resources.Connection{Cluster: conn, Builder: objects, ID: id}, store)
		},
	}
}
