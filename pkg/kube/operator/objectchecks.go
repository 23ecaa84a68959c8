package operator

import (
	"cmp"
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/backups"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// objectChecks returns the health checks that follow from Kubernetes objects. If some objects cannot be read, their last checks stay, so
// that no notification reports a problem as resolved, and the status gets a warning.
func (c *clusterReconciler) objectChecks(
	ctx context.Context, cluster *v1alpha1.CephCluster, status *v1alpha1.CephClusterStatus,
) (all []health.Check) {
	certificates := func(ctx context.Context) ([]health.Check, error) { return c.certificateChecks(ctx, cluster) }
	pools := func(ctx context.Context) ([]health.Check, error) {
		return resources.FewCopiesChecks(ctx, c.Client, cluster.Namespace)
	}
	osds := func(ctx context.Context) (_ []health.Check, err error) {
		seen, steady := c.observer.Last(client.ObjectKeyFromObject(cluster))
		seen.Unready, err = findUnreadyOSDs(ctx, c.Client, cluster, seen)
		agents, uncounted := c.countAgentNodes(ctx, cluster.Spec)
		pending := resources.FindPendingOSDs(cluster.Spec.Storage.DeviceSets, seen, steady, 0, agents)
		return append(unreadyOSDChecks(cluster, seen), pending.Checks(cluster, seen)...), cmp.Or(err, uncounted)
	}
	keys := func(ctx context.Context) ([]health.Check, error) {
		return c.recovery.KeyChecks(ctx, client.ObjectKeyFromObject(cluster))
	}
	mirrors := func(ctx context.Context) ([]health.Check, error) {
		return c.backups.MirrorChecks(ctx, observe.LastChecks(&cluster.Status, backups.MirrorCodes()...))
	}
	for _, source := range []struct {
		subject string
		codes   []codes.Code
		read    func(context.Context) ([]health.Check, error)
	}{
		{"the OSDs' pods", []codes.Code{codes.OSDPending}, osds},
		{"the pools' copies", []codes.Code{codes.CopiesFew}, pools},
		{"the keys", []codes.Code{codes.KeysNotExported, codes.KeysMissing}, keys},
		{"the certificates", []codes.Code{codes.CertificateExpires}, certificates},
		{"the backups of claims", backups.Codes(), c.backups.Checks},
		{"the mirrors", backups.MirrorCodes(), mirrors},
		{"the Shares", []codes.Code{codes.ShareDown, codes.VolumeFull, codes.VolumeNearFull}, c.shares.Checks},
	} {
		checks, err := source.read(ctx)
		if err != nil {
			checks = observe.LastChecks(&cluster.Status, source.codes...)
		}
		status.Warnings = conditions.WithCheckFailure(status.Warnings, source.subject, err)
		all = append(all, checks...)
	}
	return all
}
