package operator

import (
	"context"
	"sync"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/disruption"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/keyrotation"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/notifications"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/rescue"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/webpage"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/swap"
)

// clusterReconciler reconciles one CephCluster.
type clusterReconciler struct {
	Config
	client.Client
	imageState
	clusterState
	tenantKinds

	jobs observe.Jobs
	csi  csiState
	end  context.CancelFunc

	observer     *observe.Observer
	workloads    *workloads.Controller
	problems     *workloads.PodProblems
	certificates *identity.Issuer
	keys         *keyrotation.Controller
	disruption   *disruption.Controller
	recovery     *rescue.Controller
	resources    *resources.Controller
	rook         *swap.Controller
	notifiers    *notifications.Controller
	ui           *webpage.Controller
	migrator     *migrator
}

// imageState has what the operator knows about images.
type imageState struct {
	pullSecrets []corev1.LocalObjectReference // copied from the operator's pod to every pod that it creates
	versions    sync.Map                      // imageVersions, by image
	// imageByFlag is true if Image was set by a flag, and so might differ from the operator's own image. In that case, the Ceph field might
	// not match the Ceph version in Image.
	imageByFlag bool
}

// clusterState has the results of this package's background jobs.
type clusterState struct {
	waiting        proposals
	absences       rollout.Absences
	topology       topologyState
	deviceSets     deviceSetState
	moduleWarnings observe.Warnings
	configWarnings observe.Warnings
	ownChecks      sync.Map                             // see lastOwnChecks
	lostVolumes    sync.Map                             // the last count, by cluster
	version        atomic.Pointer[clusterversion.State] // the coordinators' last response
}

// newClusterReconciler returns a reconciler whose background work ends with the context, or with stop.
func newClusterReconciler(lifetime context.Context, config Config, api client.Client) *clusterReconciler {
	lifetime, end := context.WithCancel(lifetime) //nolint:gosec // stop calls it
	c := &clusterReconciler{Config: config, Client: api, jobs: observe.Jobs{Lifetime: lifetime}, end: end}
	c.observer = &observe.Observer{Log: c.Log, Dialer: c.Dialer, Changes: make(chan event.TypedGenericEvent[*v1alpha1.CephCluster])}
	c.keys = &keyrotation.Controller{Client: api, Log: c.Log, Observer: c.observer, Jobs: &c.jobs, Ceph: c.Ceph}
	c.workloads = &workloads.Controller{Client: api, Log: c.Log, Observer: c.observer, Jobs: &c.jobs, Keys: c.keys}
	c.problems = &workloads.PodProblems{Reader: api, Namespace: c.Namespace, Log: c.Log}
	c.certificates = &identity.Issuer{Workloads: c.workloads}
	c.keys.Workloads = c.workloads
	c.migrator = &migrator{Client: api, objects: c.objects}
	c.notifiers = &notifications.Controller{Client: api, Log: c.Log, Observer: c.observer, Jobs: &c.jobs, Checks: c.statusChecks}
	c.ui = &webpage.Controller{
		Client: api, API: c.API, Namespace: c.Namespace, Pod: c.Pod, Image: c.Image, Dialer: c.Dialer, Log: c.Log, Observer: c.observer,
		Jobs: &c.jobs, Workloads: c.workloads, Certificates: c.certificates, Notifier: c.notifiers, Data: c.pageData(), Objects: c.objects,
	}
	c.disruption = &disruption.Controller{Client: api, Dialer: c.Dialer, Log: c.Log, Observer: c.observer, Jobs: &c.jobs,
		Workloads: c.workloads}
	c.recovery = &rescue.Controller{
		Client: api, Log: c.Log, Observer: c.observer, Jobs: &c.jobs, Workloads: c.workloads,
		CephVersion: cephVersionBy(c.probeImage), DevicesOf: c.devicesOf,
	}
	c.resources = &resources.Controller{
		Client: api, Namespace: c.Namespace, Dialer: c.Dialer, Runner: c.Runner, Log: c.Log, Observer: c.observer, Jobs: &c.jobs,
		Workloads: c.workloads, Problems: c.problems, Objects: c.objects, CountAgentNodes: c.countAgentNodes, IsKeyRenewed: c.keys.IsRenewed,
		PrepareForPools: c.prepareForPools, PlacementProgress: readPlacementProgress, EditClusterMap: c.editClusterMap,
	}
	c.rook = newRookSwap(c)
	return c
}

// stop ends the background work, and waits for it.
func (c *clusterReconciler) stop() {
	c.jobs.Stop(c.end)
	c.observer.Wait()
}
