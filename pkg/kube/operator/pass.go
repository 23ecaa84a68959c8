package operator

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/failover"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/keyrotation"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/rescue"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// clusterPass is one reconcile of a cluster. Each step fills in the fields that later steps need.
type clusterPass struct {
	c       *clusterReconciler
	cluster *v1alpha1.CephCluster
	name    client.ObjectKey
	status  *v1alpha1.CephClusterStatus

	monitors daemon.Cluster
	id       identity.Identity
	image    imageChoice
	objects  pods.Cluster
	to       ceph.Endpoint
	as       ceph.Credentials
	seen     observe.Observation
	wasRooks bool

	tasks       struct{ restore, nodes, disks, sets, growth, keys string }
	keyWarnings []string
}

// errPassEnds ends a pass without a failure. The status already says what the cluster is waiting for.
var errPassEnds = errors.New("the cluster is waiting")

// clusterStep is a part of a pass.
type clusterStep struct {
	name string
	run  func(context.Context) error
	// rank is stopsPass, or else the later steps run after a failure too. The status then shows the failure with the lowest rank.
	rank int
}

const stopsPass = 0

// reconcileCluster does everything that is possible now, and returns the new status.
func (c *clusterReconciler) reconcileCluster(ctx context.Context, cluster *v1alpha1.CephCluster) (*v1alpha1.CephClusterStatus, error) {
	p := &clusterPass{c: c, cluster: cluster, name: client.ObjectKeyFromObject(cluster), status: cluster.Status.DeepCopy()}
	prerequisites := []func(context.Context) error{p.checkSpec, p.holdForTakeover, p.identify, p.restoreIfRequested, p.placeMonitors}
	for _, prerequisite := range prerequisites {
		if err := prerequisite(ctx); errors.Is(err, errPassEnds) {
			return p.status, nil
		} else if err != nil {
			return p.status, err
		}
	}
	return p.status, runSteps(ctx, c.Log, p.steps())
}

// steps lists the steps after the prerequisites. Most failures stop nothing, because a later step may be the repair.
func (p *clusterPass) steps() []clusterStep {
	c := p.c
	return []clusterStep{
		{"renew keys", p.renewKeys, 5},
		{"run monitors and managers", func(ctx context.Context) error {
			return c.applyMonitorsAndManagers(ctx, p.cluster, p.objects, p.id, p.monitors)
		}, 1},
		{"protect the nodes with data from autoscalers", func(ctx context.Context) error {
			return c.disruption.PinNodes(ctx, p.name, p.seen)
		}, 12},
		{"report the daemons", p.reportDaemons, stopsPass},
		{"handle drained and lost nodes", p.handleNodes, stopsPass},
		{"set Ceph's options", func(context.Context) error {
			return conditions.WithReason(v1alpha1.ReasonConfigNotApplied, c.reconcileConfig(p.cluster, p.to, p.as, p.seen))
		}, 6},
		{"run agents and OSDs", func(ctx context.Context) error {
			return c.reconcileStorage(ctx, p.cluster, p.objects, p.id, p.monitors, p.seen)
		}, 2},
		{"enable the manager's modules", func(context.Context) error {
			c.reconcileModules(p.cluster, p.to, p.as, p.seen) // it reports its failures as warnings
			return nil
		}, stopsPass},
		{"guard against deletion", func(ctx context.Context) error { return c.guardCluster(ctx, p.cluster, p.id.FSID) }, 4},
		{"follow the cluster version", p.followVersion, stopsPass},
		{"place new OSDs", p.placeOSDs, stopsPass},
		{"collect plans and warnings", p.collectWarnings, stopsPass},
		{"follow the device sets", p.followDeviceSets, 3},
		{"report the tasks and a refused image", p.reportTasks, 7},
		{"run the recurring repairs", func(context.Context) error { return c.maintain(p.name, p.objects.Image, p.seen) }, 8},
		{"run the CSI services", func(ctx context.Context) error { return c.reconcileCSI(ctx, p.cluster, p.id, p.monitors, p.seen) }, 9},
		{"run the toolbox", func(ctx context.Context) error {
			return c.reconcileToolbox(ctx, p.cluster, p.objects, p.id, p.monitors)
		}, 10},
		{"serve the volumes of Rook's ceph-csi", p.serveCephCSI, 11},
	}
}

func runSteps(ctx context.Context, log *slog.Logger, steps []clusterStep) (failure error) {
	rank := math.MaxInt
	for _, step := range steps {
		err := step.run(ctx)
		if err == nil {
			continue
		}
		log.Debug("a step of the cluster's reconcile has failed", "step", step.name, logging.KeyError, err)
		if step.rank == stopsPass {
			return err
		}
		if step.rank < rank {
			rank, failure = step.rank, err
		}
	}
	return failure
}

func (p *clusterPass) checkSpec(ctx context.Context) error {
	if err := p.c.checkOnlyCluster(ctx, p.cluster); err != nil {
		return conditions.WithReason(v1alpha1.ReasonDuplicateCluster, err)
	}
	return checkRanges(p.cluster.Spec.Network.Ranges())
}

// identify reads the cluster's keys and monitors, and chooses its image. A cluster that must be adopted has none of them yet.
func (p *clusterPass) identify(ctx context.Context) (err error) {
	if p.monitors, err = observe.MonitorList(ctx, p.c.Client, p.name); err != nil {
		return err
	}
	if p.monitors.FSID+p.cluster.Status.FSID+p.cluster.Spec.Adopt == "" { // before the identity, which cannot simply be deleted again
		if err := workloads.CheckNamesFree(ctx, p.c.Client, p.name); err != nil {
			return err
		}
	}
	if adopt, err := rescue.WantsAdoption(p.cluster, p.monitors); err != nil {
		return conditions.WithReason(v1alpha1.ReasonInvalidSpec, err)
	} else if adopt {
		return p.rescue(p.c.objects(p.cluster, p.cluster.Spec.Adopt))
	}
	if p.id, p.image, err = p.c.identifyWithImage(ctx, p.cluster, p.monitors); err != nil {
		return err
	}
	p.status.FSID, p.objects = p.id.FSID, p.c.objects(p.cluster, p.id.FSID)
	p.objects.Image, p.status.Failover = p.image.Name, failover.Describe(p.cluster.Spec, p.id)
	return nil
}

func (p *clusterPass) rescue(objects pods.Cluster) error {
	setRescueStatus(p.status, p.cluster, p.c.recovery.Rescue(p.cluster, objects))
	return errPassEnds
}

// watch starts observing the cluster, or updates its monitors' addresses, and takes the last observation.
func (p *clusterPass) watch() (err error) {
	if p.to, p.as, err = p.id.Admin(p.monitors.Endpoints()); err == nil {
		p.seen = p.c.observer.Watch(p.c.jobs.Lifetime, p.name, p.to, p.as)
	}
	return err
}

func (p *clusterPass) restoreIfRequested(ctx context.Context) error {
	if p.monitors.FSID != "" { // observe the quorum before deciding on a restore
		if err := p.watch(); err != nil {
			return err
		}
	}
	p.seen, _ = p.c.observer.Last(p.name)
	restore, refused, err := p.c.recovery.WantsRestore(ctx, p.cluster, p.monitors, p.seen)
	if err != nil {
		return err
	}
	if restore {
		return p.rescue(p.objects)
	}
	p.tasks.restore = refused
	return p.c.recovery.RemoveRescuePods(ctx, p.name)
}

func (p *clusterPass) placeMonitors(ctx context.Context) (err error) {
	isNew := !p.id.Formed() && p.monitors.FSID == ""
	if p.id, err = p.c.keys.Of(p.name, p.id).StartAt(ctx, keyrotation.SpecOf(p.cluster), isNew); err != nil {
		return err
	}
	if err := p.id.TrustDefaultMatch(ctx, p.c.Client, &p.cluster.Spec.Storage); err != nil {
		return err
	}
	if p.monitors, err = p.c.ensureMonitorList(ctx, p.cluster, p.objects, p.id, p.monitors); err != nil {
		return conditions.WithReason(v1alpha1.ReasonMonitorsNotPlaced, err)
	}
	if p.monitors.Monitors == nil {
		conditions.SetReady(&p.status.Conditions, p.cluster.Generation,
			conditions.Readiness{Reason: v1alpha1.ReasonMonitorsStarting, Message: "the monitors are waiting for their IP addresses"})
		return errPassEnds
	}
	return nil
}

func (p *clusterPass) renewKeys(ctx context.Context) (err error) {
	p.tasks.keys, p.keyWarnings, err = p.c.keys.Of(p.name, p.id).Reconcile(ctx, p.cluster, p.status, p.objects.Image, p.seen)
	return err
}

func (p *clusterPass) reportDaemons(ctx context.Context) error {
	if err := p.watch(); err != nil {
		return err
	}
	skipped, err := p.c.skippedNodes(ctx, p.cluster.Spec, p.seen)
	if err != nil {
		return err
	}
	if p.tasks.disks, err = approveDisks(p.cluster, p.status, p.seen.Agents.Unselected); err != nil {
		return err
	}
	if p.seen.Unready, err = findUnreadyOSDs(ctx, p.c.Client, p.cluster, p.seen); err != nil {
		return err
	}
	setDaemonStatus(p.status, p.cluster, len(p.monitors.Monitors), p.seen, skipped, p.tasks.disks)
	return nil
}

// handleNodes handles drains, replaces the monitors of lost nodes, and releases the volumes of dead nodes.
func (p *clusterPass) handleNodes(ctx context.Context) error {
	drains, err := p.c.disruption.ReconcileDrains(ctx, p.cluster, p.objects, p.monitors, p.id, p.seen)
	if err != nil {
		return err
	}
	replaced, err := p.c.reconcileMonitors(ctx, p.cluster, p.objects, p.monitors, p.id, p.seen)
	if err != nil {
		return err
	}
	dead, err := p.c.disruption.TaintDeadNodes(ctx, p.cluster, p.monitors, p.id, p.seen)
	if err != nil {
		return err
	}
	p.tasks.nodes = conditions.JoinTasks(replaced, dead, drains)
	p.status.Task = p.tasks.nodes // in case a later step stops the pass
	return nil
}

func (p *clusterPass) placeOSDs(ctx context.Context) (err error) {
	p.tasks.growth, err = p.c.reconcileGrowth(ctx, p.cluster, p.monitors.Monitors, p.seen)
	return err
}

func (p *clusterPass) collectWarnings(ctx context.Context) error {
	p.status.Plans = p.c.waiting.of(p.name)
	p.status.Warnings = conditions.WithCheckFailure(append(p.c.warnings(ctx, p.cluster, p.monitors.Monitors, p.seen), p.keyWarnings...),
		"the copies of the OSDs' LUKS keys", p.c.recovery.SaveOSDKeys(p.name, p.id, p.seen))
	return nil
}

func (p *clusterPass) followDeviceSets(ctx context.Context) (err error) {
	p.tasks.sets, err = deviceSets{
		Client: p.c.Client, log: p.c.Log, observer: p.c.observer, jobs: &p.c.jobs, state: &p.c.deviceSets,
		cluster: p.cluster.DeepCopy(), objects: p.objects, id: p.id, monitors: p.monitors.Monitors,
	}.reconcile(ctx, p.status, p.seen)
	return err
}

// reportTasks puts repairs before other changes.
func (p *clusterPass) reportTasks(context.Context) error {
	t := p.tasks
	p.status.Task = conditions.JoinTasks(t.restore, t.nodes, cmp.Or(t.disks, approvalRequest(p.cluster, p.status.Plans)), t.sets, t.growth,
		p.image.holdReason, t.keys, p.id.DeletionWarning())
	return conditions.WithReason(v1alpha1.ReasonImageRefused, p.image.refusalErr)
}
