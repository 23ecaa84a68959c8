package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/hardware"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// planningTimeout is the timeout for the coordinators to create a plan.
const planningTimeout = 5 * time.Minute

// reconcileGrowth places new OSDs, and describes the work in progress.
func (c *clusterReconciler) reconcileGrowth(
	ctx context.Context, cluster *v1alpha1.CephCluster, monitors []daemon.Monitor, seen observe.Observation,
) (string, error) {
	name := client.ObjectKeyFromObject(cluster)
	all, _, err := c.workloads.Daemons(ctx, name, seen)
	if err != nil {
		return "", err
	}
	changes := c.workloads.Restarts.Progress(all)
	if seen.UpOSDs() == 0 {
		return changes, nil
	}
	locations, err := c.locations(ctx, seen)
	if err != nil {
		return "", err
	}
	cluster = cluster.DeepCopy() // the job outlives this reconcile
	err = c.jobs.Do("growth of "+name.Name, fmt.Sprint(seen.Nodes, approval.Tokens(cluster.Annotations), locations),
		func(ctx context.Context) error {
			s, err := c.resources.Connect(ctx, name.Namespace)
			if err != nil {
				return err
			}
			return c.placeNewOSDs(ctx, cluster, s, monitors)
		}, func() { c.observer.Notify(c.jobs.Lifetime, name) })
	if err != nil {
		return conditions.JoinTasks(changes, err.Error()), nil
	}
	return changes, nil
}

// placeNewOSDs asks the coordinators to move data to OSDs that were added after the pools were created. Such OSDs start without weight
// (admin.EnsureRecordsPool), so no data moves without a plan. It also moves hosts whose topology labels have changed. While a plan is in
// progress, placeNewOSDs returns fault.Busy.
func (c *clusterReconciler) placeNewOSDs(
	ctx context.Context, cluster *v1alpha1.CephCluster, s *resources.Connection, monitors []daemon.Monitor,
) error {
	ctx, cancel := context.WithTimeout(ctx, planningTimeout)
	defer cancel()
	fresh, err := admin.NewOSDs(ctx, s)
	if err != nil {
		return err
	}
	hosts, err := c.placeHosts(ctx, s) // place the hosts before their new OSDs get a weight
	if err != nil {
		return err
	}
	ready, held, err := admin.PlaceableOSDs(ctx, s, fresh)
	if err != nil {
		return err
	}
	if err := c.topology.report(hosts, held); err != nil {
		return err
	}
	nodes := s.Observed.CrushHosts()
	maps.DeleteFunc(nodes, func(osd int, _ string) bool { return slices.Contains(fresh, osd) }) // OSDs without a weight get no data
	if err := admin.FitManagerPools(ctx, s, nodes); err != nil {
		return err
	}
	return c.advancePlans(ctx, cluster, s, monitors, ready, hosts)
}

// advancePlans handles the plans that wait for approval. If no plan is moving data, it starts the next one, for new OSDs first.
func (c *clusterReconciler) advancePlans(
	ctx context.Context, cluster *v1alpha1.CephCluster, s *resources.Connection, monitors []daemon.Monitor, ready []int,
	hosts admin.Topology,
) error {
	api, err := identity.DialCoordinators(s.ID, monitors)
	if err != nil {
		return err
	}
	defer api.Close()
	var unplaced error // it must not hide the plans
	if len(ready) > 0 && !s.Pending.IsArriving() {
		unplaced = expand(ctx, c.Client, s, api, ready)
	}
	list, err := api.Plans(ctx, false)
	if err != nil {
		return err
	}
	name := types.NamespacedName{Namespace: s.Builder.Namespace, Name: s.Builder.Name}
	jobs := coordinatorapi.JobsOf(list, approval.Site(name).Command)
	c.waiting.jobs.Store(name, jobList{jobs, time.Now()})
	if err := errors.Join(resources.DropFailedPoolPlans(ctx, api, list), approveSuccessors(ctx, api, list)); err != nil {
		return err
	}
	waiting, err := reconcileProposals(ctx, s, api, list)
	if err != nil {
		return err
	}
	c.waiting.set(name, waiting)
	if under, err := placementProgress(ctx, api, s.Builder.Namespace, list); err != nil || under != "" {
		return errors.Join(err, conditions.Busy(under))
	}
	if i := slices.IndexFunc(jobs, health.Job.Runs); i >= 0 && len(ready) == 0 { // an error repeats this work soon
		return conditions.Busy(jobs[i].Text)
	}
	if len(ready) == 0 {
		if err := admin.RaiseInternalPools(ctx, s, resources.MaxUnapprovedCopy); err != nil {
			return err
		}
		if err := admin.SpreadInternalPools(ctx, s, resources.MaxUnapprovedCopy); err != nil {
			return err
		}
		return c.moveHosts(ctx, cluster, api, hosts)
	}
	if s.Pending.IsArriving() {
		return conditions.Busy("data moves to the new OSDs in a minute, or when the others have started")
	}
	if !errors.Is(unplaced, fault.Unsupported) {
		return unplaced
	}
	request := &coordinatorv1.PlanRebalanceRequest{}
	for _, osd := range ready {
		request.Changes = append(request.Changes, &coordinatorv1.OSDChange{Verb: coordinatorv1.OSDChange_VERB_PLACE, Osd: new(int32(osd))})
	}
	return startPlacement(ctx, c.Log, api, request, "new OSDs") // by selecting the disks, the user has approved the plan
}

// expand starts the expansion for new OSDs, which the user has approved by selecting their disks. It returns fault.Unsupported until all
// coordinators are upgraded.
func expand(ctx context.Context, kube client.Reader, s *resources.Connection, api *coordinatorapi.Client, osds []int) (err error) {
	a := hardware.Arrival{OSDs: osds, Approval: hardware.Always, IsComplete: true}
	if a.Policies, err = api.PoliciesForExpansion(ctx); err != nil {
		return err
	}
	statuses, err := approval.PoolStatuses(ctx, kube, s.Builder.Namespace)
	if err != nil {
		return err
	}
	for _, p := range statuses {
		if p.AutomaticCopies && p.IsCurrent {
			a.Pools = append(a.Pools, p.Name)
		}
	}
	a.KeepsPools = len(a.Pools) == 0
	for _, p := range s.Observed.OSDMap.Pools {
		if admin.IsInternal(p.Name) && !a.KeepsPools {
			a.Pools = append(a.Pools, p.Name)
		}
	}
	if _, err := hardware.Offer(ctx, s, api, a); err != nil {
		return fmt.Errorf("plan the data movement for new OSDs: %w", err)
	}
	return nil
}

// startPlacement creates and approves a placement plan. If that succeeds, it returns fault.Busy with the plan's description.
func startPlacement(
	ctx context.Context, log *slog.Logger, api *coordinatorapi.Client, request *coordinatorv1.PlanRebalanceRequest, purpose string,
) error {
	created, err := planRebalance(ctx, api, request)
	if err != nil {
		return fmt.Errorf("plan the data movement for %s: %w", purpose, err)
	}
	if err := api.Approve(ctx, created); err != nil {
		return err
	}
	log.Info("moving data", "for", purpose, "changes", fmt.Sprint(request.GetChanges()), "plan", created.GetId())
	return conditions.Busy(created.GetWhat())
}

func planRebalance(ctx context.Context, api *coordinatorapi.Client, r *coordinatorv1.PlanRebalanceRequest) (*coordinatorv1.Plan, error) {
	return coordinatorapi.Once(ctx, api,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Plan, error) {
			return api.PlanRebalance(ctx, r, o...)
		})
}

// approveSuccessors approves the plans that the coordinators have created to replace a plan that the operator had already approved. It
// also approves a plan of startPlacement, if the operator was killed between the proposal and the approval.
func approveSuccessors(ctx context.Context, api *coordinatorapi.Client, list []*coordinatorv1.Plan) error {
	for _, p := range list {
		if p.GetSubject() == rebalance.Subject && p.GetProposedBy() == identity.Operator.String() {
			// A plan that cannot run now appears in status.plans.
			if err := api.Approve(ctx, p); err != nil && !errors.Is(err, fault.Precondition) && !errors.Is(err, fault.Busy) {
				return err
			}
		}
	}
	if !slices.ContainsFunc(list, func(p *coordinatorv1.Plan) bool {
		return coordinatorapi.PhaseOf(p) == plan.Proposed && p.GetProposedBy() == fsm.Coordinator
	}) {
		return nil
	}
	all, err := api.Plans(ctx, true) // include finished plans, because superseded plans count as finished
	if err != nil {
		return err
	}
	for _, p := range list {
		after := func(earlier *coordinatorv1.Plan) bool {
			return earlier.GetSupersededBy() == p.GetId() && earlier.GetApprovedBy() == identity.Operator.String()
		}
		if coordinatorapi.PhaseOf(p) == plan.Proposed && slices.ContainsFunc(all, after) {
			if err := api.Approve(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// readPlacementProgress is placementProgress with a connection of its own.
func readPlacementProgress(ctx context.Context, id identity.Identity, monitors []daemon.Monitor, namespace string) (string, error) {
	api, err := identity.DialCoordinators(id, monitors)
	if err != nil {
		return "", err
	}
	defer api.Close()
	list, err := api.Plans(ctx, false)
	if err != nil {
		return "", err
	}
	return placementProgress(ctx, api, namespace, list)
}

// placementProgress describes the progress of the active placement plan, or returns "" if there is none.
func placementProgress(ctx context.Context, api *coordinatorapi.Client, namespace string, list []*coordinatorv1.Plan) (string, error) {
	for _, p := range list {
		if s, _ := coordinatorapi.StatusOf(p); s.Expands && coordinatorapi.PhaseOf(p).Moves() {
			return describeJob(namespace, p), nil
		}
	}
	for _, p := range list {
		suggested := coordinatorapi.PhaseOf(p) == plan.Proposed && p.GetProposedBy() == fsm.Adviser // it blocks nothing
		if p.GetSubject() != rebalance.Subject || p.GetEnded() != nil || suggested {
			continue
		}
		s, err := coordinatorapi.StatusOf(p)
		if err != nil {
			return "", err
		}
		text := fmt.Sprintf("plan %s is %s: step %d of %d, %s",
			p.GetId(), p.GetPhase(), min(s.Step+1, s.Steps), s.Steps, strings.TrimSuffix(s.What, "."))
		body, err := api.Body(ctx, p.GetId())
		if err != nil {
			return "", err
		}
		return text + " (" + describeCost(describePlan(p, body)) + ")" + planHint(namespace, p), nil
	}
	return "", nil
}

// describeJob describes an approved plan that is not a stage.
func describeJob(namespace string, p *coordinatorv1.Plan) string {
	switch jobs := coordinatorapi.JobsOf([]*coordinatorv1.Plan{p}, approval.Site(types.NamespacedName{Namespace: namespace}).Command); {
	case len(jobs) == 0:
		return p.GetWhat()
	case jobs[0].Command != "":
		return jobs[0].Text + ": `" + jobs[0].Command + "`"
	default:
		return jobs[0].Text
	}
}

func describeCost(p v1alpha1.ProposedPlan) string {
	return fmt.Sprintf("total: %s to copy; time: %s; capacity: %s", p.Copies, p.Lasts, cmp.Or(p.Capacity, "stays"))
}

// planHint describes what the user must do for a plan to continue.
func planHint(namespace string, p *coordinatorv1.Plan) string {
	command := func(verb string) string {
		return approval.Site(types.NamespacedName{Namespace: namespace}).Command("plan", verb, p.GetId())
	}
	switch {
	case p.GetPausedWhy() != "" && p.GetPausedBy() == fsm.Coordinator:
		return "; it is paused: " + p.GetPausedWhy() + ": see `holdfast explain " + string(codes.PlanWaits) + "`"
	case p.GetPausedWhy() != "":
		return "; it is paused: " + p.GetPausedWhy()
	case coordinatorapi.PhaseOf(p) == plan.Stopped, coordinatorapi.PhaseOf(p) == plan.Cancelled:
		return "; `" + command("resume") + "` continues it, and `" + command("abandon") + "` abandons it"
	case coordinatorapi.PhaseOf(p) == plan.Proposed:
		return "; `" + command("approve") + "` starts it"
	default:
		return ""
	}
}
