package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// deviceSetState has what the last pass over the device sets has found.
type deviceSetState struct {
	mu     sync.Mutex
	spec   string // identifies the generation of the CephCluster that result belongs to
	result devicesets.Result

	estimates map[string]planEstimate // only the job uses it
}

func specVersion(cluster *v1alpha1.CephCluster) string {
	return fmt.Sprint(cluster.UID, " ", cluster.Generation)
}

// resultFor returns the last result, unless it is for an earlier spec.
func (s *deviceSetState) resultFor(cluster *v1alpha1.CephCluster) devicesets.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.spec == specVersion(cluster):
		return s.result
	case len(cluster.Spec.Storage.DeviceSets) > 0:
		return devicesets.Result{Creating: "the device sets have not been checked yet"}
	}
	return devicesets.Result{}
}

func (s *deviceSetState) store(cluster *v1alpha1.CephCluster, result devicesets.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spec, s.result = specVersion(cluster), result
}

// deviceSets connects the controller of OSDs on claims to one reconcile of a cluster.
type deviceSets struct {
	client.Client

	log      *slog.Logger
	observer *observe.Observer
	jobs     *observe.Jobs
	state    *deviceSetState

	cluster  *v1alpha1.CephCluster
	objects  pods.Cluster
	id       identity.Identity
	monitors []daemon.Monitor
}

// reconcile runs the controller in the background, adds the plans and warnings of its last pass to the status, and returns its task.
func (d deviceSets) reconcile(ctx context.Context, status *v1alpha1.CephClusterStatus, seen observe.Observation) (string, error) {
	claims, err := devicesets.List(ctx, d.Client, d.objects)
	if err != nil {
		return "", err
	}
	name, spec := client.ObjectKeyFromObject(d.cluster), d.cluster.Spec.Storage
	var failed error
	if len(spec.DeviceSets)+len(claims.OSDs)+len(claims.Foreign)+len(seen.Claims) == 0 {
		d.state.store(d.cluster, devicesets.Result{})
	} else if seen.HasQuorum() {
		version := fmt.Sprint(specVersion(d.cluster), approval.Tokens(d.cluster.Annotations), seen.OSDMap.Epoch)
		failed = d.jobs.Do("device sets of "+name.Name, version, d.run, func() { d.observer.Notify(d.jobs.Lifetime, name) })
	}
	result := d.state.resultFor(d.cluster)
	tasks := append([]string{result.Creating}, result.Tasks...)
	if failed != nil && !errors.Is(failed, errSetsInProgress) {
		tasks = append(tasks, failed.Error())
	}
	if len(seen.DownOSDs()) > 0 || len(seen.Status.Quorum) < len(d.monitors) {
		var stuck string
		stuck, err = d.describeStuck(ctx, claims)
		tasks = append(tasks, stuck)
	}
	status.Plans = slices.Concat(status.Plans, result.Plans)
	status.Warnings = append(status.Warnings, claims.MonitorWarnings(d.monitors)...)
	const field = "spec.storage.storageClassDeviceSets: "
	for _, text := range result.Warnings {
		status.Warnings = append(status.Warnings, field+text)
	}
	return conditions.JoinTasks(tasks...), cmp.Or(result.Refusal, err)
}

func (d deviceSets) describeStuck(ctx context.Context, claims devicesets.Claims) (string, error) {
	nodes, err := observe.Nodes(ctx, d.Client)
	if err != nil {
		return "", err
	}
	return claims.DescribeStuck(ctx, d.Client, nodes)
}

// errSetsInProgress causes an early retry of the job.
var errSetsInProgress = errors.New("the device sets are changing")

func (d deviceSets) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*planningTimeout)
	defer cancel()
	reached, err := d.observer.Dial(ctx, client.ObjectKeyFromObject(d.cluster))
	if err != nil {
		return err
	}
	api, err := identity.DialCoordinators(d.id, d.monitors)
	if err != nil {
		return err
	}
	defer api.Close()
	result, err := (&devicesets.Controller{
		Owner: claimOwner(d.Client, d.objects), Ceph: reached, Planner: claimPlanner{d, api}, Sets: d.cluster.Spec.Storage.DeviceSets,
		Approved: approval.Tokens(d.cluster.Annotations), Log: d.log, Token: approval.TokenOf, Encrypt: d.cluster.Spec.Storage.Encrypted(),
		ReadSets: func(ctx context.Context) ([]v1alpha1.DeviceSet, error) {
			return readDeviceSets(ctx, d.Client, d.cluster)
		},
	}).Reconcile(ctx)
	d.state.store(d.cluster, result)
	if err == nil && (result.Creating != "" || len(result.Tasks) > 0) {
		return errSetsInProgress
	}
	return err
}

// readDeviceSets returns the current sets of a cluster. An unstructured object bypasses the cache.
func readDeviceSets(ctx context.Context, api client.Reader, cluster *v1alpha1.CephCluster) ([]v1alpha1.DeviceSet, error) {
	var raw unstructured.Unstructured
	var now v1alpha1.CephCluster
	raw.SetGroupVersionKind(v1alpha1.Version.WithKind("CephCluster"))
	if err := api.Get(ctx, client.ObjectKeyFromObject(cluster), &raw); err != nil {
		return nil, err
	}
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(raw.Object, &now)
	return now.Spec.Storage.DeviceSets, err
}

// claimPlanner is the devicesets.Planner of the coordinators.
type claimPlanner struct {
	sets deviceSets
	api  *coordinatorapi.Client
}

// Estimate reuses a recent dry run.
func (p claimPlanner) Estimate(ctx context.Context, changes []*coordinatorv1.OSDChange) (_ v1alpha1.ProposedPlan, err error) {
	state, key := p.sets.state, fmt.Sprint(p.sets.cluster.UID, changes)
	maps.DeleteFunc(state.estimates, func(_ string, e planEstimate) bool { return time.Now().After(e.expires) })
	e, isKnown := state.estimates[key]
	if !isKnown {
		if e, err = estimatePlan(ctx, p.api, changes); err != nil {
			return e.plan, err
		}
		state.estimates = workloads.WithEntry(state.estimates, key, e)
	}
	return e.plan, e.refusal
}

// IsBusy also drops the estimates, which another plan makes outdated.
func (p claimPlanner) IsBusy(ctx context.Context) (bool, error) {
	list, err := p.api.Plans(ctx, false)
	if err != nil {
		return false, err
	}
	progress, err := placementProgress(ctx, p.api, p.sets.objects.Namespace, list)
	p.sets.state.estimates = nil
	return progress != "", err
}

// Start returns fault.Busy with the plan's description, which becomes the task.
func (p claimPlanner) Start(ctx context.Context, changes []*coordinatorv1.OSDChange) error {
	return startPlacement(ctx, p.sets.log, p.api, &coordinatorv1.PlanRebalanceRequest{Changes: changes}, "a changed device set")
}

// claimOwner returns the cluster as package devicesets needs it.
func claimOwner(api client.Client, objects pods.Cluster) devicesets.Owner {
	return devicesets.Owner{
		API: client.WithFieldOwner(api, string(workloads.FieldOwner)), Objects: objects,
		IsOwnClass: func(ctx context.Context, class *storagev1.StorageClass) (bool, error) {
			ids, err := observe.ReadClusterIDs(ctx, api, objects.Namespace, objects.FSID)
			return ids.Serves(class), err
		},
	}
}
