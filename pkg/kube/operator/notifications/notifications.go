// Package notifications sends the messages of a CephCluster's spec.notifications.
package notifications

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// Controller holds the notifier of one cluster, once that has had notification targets.
type Controller struct {
	client.Client
	Log      *slog.Logger
	Observer *observe.Observer
	Jobs     *observe.Jobs
	// Checks returns the health checks that the cluster's status would show for an observation.
	Checks func(context.Context, *v1alpha1.CephCluster, observe.Observation) []health.Check

	mu      sync.Mutex
	running *notify.Notifier
	version string // the version of the cluster's spec and test request
}

// notifierOf returns a cluster's notifier, and starts it if the cluster has targets. It returns nil if there is none.
func (c *Controller) notifierOf(cluster *v1alpha1.CephCluster) *notify.Notifier {
	name := client.ObjectKeyFromObject(cluster)
	version := fmt.Sprint(cluster.Generation, " ", cluster.Annotations[v1alpha1.NotifyTest])
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil {
		if c.version != version {
			c.version = version
			c.running.Wake()
		}
		return c.running
	}
	if len(cluster.Spec.Notifications) == 0 || c.Jobs.Lifetime.Err() != nil {
		return nil
	}
	ctx := c.Jobs.Lifetime
	n := notify.New(notify.Config{
		Site: approval.Site(name), Store: notifyStore{c.Client, name}, Log: c.Log,
		Observe: func(ctx context.Context) []notify.Source { return c.notifySources(ctx, name) },
		Changed: func() { c.Observer.Notify(ctx, name) },
	})
	c.running, c.version = n, version
	c.Jobs.Go(func() { n.Run(ctx) })
	return n
}

// Reconcile writes the state of the deliveries to the status, and returns the checks of failing targets. After a restart of
// the operator, the status stays as it is until the stored state has been read.
func (c *Controller) Reconcile(cluster *v1alpha1.CephCluster, status *v1alpha1.CephClusterStatus) []health.Check {
	n := c.notifierOf(cluster)
	if n == nil {
		status.Notifications = nil
		return nil
	}
	list, loaded := n.Statuses()
	if !loaded {
		for _, s := range status.Notifications {
			list = append(list, notify.Status{Name: s.Name, Queued: s.Queued, Error: s.Error, Failing: s.Failing})
		}
		return notify.Checks(list, n.Site)
	}
	status.Notifications = nil
	for _, s := range list {
		one := v1alpha1.NotificationStatus{
			Name: s.Name, Type: string(s.Type), Destination: s.Destination, DelaySeconds: s.DelaySeconds, Queued: s.Queued,
			Error: s.Error, Failing: s.Failing, TestRequest: s.Test.Request, TestError: s.Test.Error,
		}
		if !s.Delivered.IsZero() {
			one.Delivered = new(metav1.NewTime(s.Delivered))
		}
		status.Notifications = append(status.Notifications, one)
	}
	return notify.Checks(list, n.Site)
}

// notifySources reads the checks and plans of a cluster. It reads nothing until the cluster has had an OSD, because a cluster that is being
// created has problems that need no attention.
func (c *Controller) notifySources(ctx context.Context, name types.NamespacedName) (sources []notify.Source) {
	var cluster v1alpha1.CephCluster
	if c.Get(ctx, name, &cluster) != nil || cluster.Status.OSDs == "" || strings.HasSuffix(cluster.Status.OSDs, "/0") {
		return nil
	}
	if seen, _ := c.Observer.Last(name); seen.Attempted() {
		sources = append(sources, notify.Source{Name: notify.ClusterSource, FailedOSDs: seen.FailedOSDs(), Checks: c.Checks(ctx, &cluster, seen)})
	}
	return notify.Merge(sources, approval.PoolPlans(ctx, c.Client, name.Namespace),
		c.clearRemovedNodes(ctx, name, c.coordinatorSources(ctx, &cluster)))
}

// clearRemovedNodes empties the sources of nodes that are silent because they no longer have an agent, so that their problems clear.
func (c *Controller) clearRemovedNodes(ctx context.Context, name types.NamespacedName, sources []notify.Source) []notify.Source {
	for i, s := range sources {
		agent := types.NamespacedName{Namespace: name.Namespace, Name: pods.AgentName(name.Name, s.SilentNode)}
		if s.SilentNode != "" && apierrors.IsNotFound(c.Get(ctx, agent, &appsv1.DaemonSet{})) {
			sources[i] = notify.Source{Name: s.Name}
		}
	}
	return sources
}

// coordinatorSources reads the coordinators' checks and plans. It returns nothing if the cluster's monitors or keys cannot be read; the
// reconcile reports that error.
func (c *Controller) coordinatorSources(ctx context.Context, cluster *v1alpha1.CephCluster) []notify.Source {
	ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
	defer cancel()
	name := client.ObjectKeyFromObject(cluster)
	known, err := observe.MonitorList(ctx, c.Client, name)
	if err != nil || known.FSID == "" {
		return nil
	}
	id, err := identity.Read(ctx, c.Client, name, known.FSID)
	if err != nil {
		return nil
	}
	api, err := identity.DialCoordinators(id, known.Monitors)
	if err != nil {
		return nil
	}
	defer api.Close()
	return notify.ReadCoordinators(ctx, api, func(p *coordinatorv1.Plan) string {
		token, err := approval.PlanToken(p)
		if err != nil {
			return ""
		}
		return fmt.Sprintf("review the plan with `%s`, then run `%s`",
			approval.Site(name).Command("plan", "show", p.GetId()), approval.Command(cluster, token))
	})
}

// Targets returns a cluster's notification targets with the state of their deliveries. The result contains no secret.
func (c *Controller) Targets(ctx context.Context, cluster *v1alpha1.CephCluster) ([]notify.Status, error) {
	n := c.notifierOf(cluster)
	if n == nil {
		return nil, nil
	}
	err := n.Reload(ctx)
	list, _ := n.Statuses()
	return list, err
}

// TestTarget sends a test message, and waits for the result. It returns fault.NotFound if there is no such target.
func (c *Controller) TestTarget(ctx context.Context, cluster *v1alpha1.CephCluster, target string) error {
	n := c.notifierOf(cluster)
	if n == nil {
		return fault.New(fault.NotFound, "the CephCluster %s has no notification targets: add one to spec.notifications", cluster.Name)
	}
	return n.Test(ctx, target)
}
