package devicesets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// Controller makes the OSDs on claims follow a CephCluster's device sets. The caller applies their Deployments.
type Controller struct {
	Owner

	Ceph     commands.Conn
	Planner  Planner
	Sets     []v1alpha1.DeviceSet
	Encrypt  bool     // the new OSDs of all sets are encrypted
	Approved []string // the tokens of the approved plans
	Log      *slog.Logger
	// ReadSets returns the sets that the spec has now.
	ReadSets func(context.Context) ([]v1alpha1.DeviceSet, error)
	// Token returns the approval token for a value.
	Token func(what any) (string, error)
	// Settle is osd.Node.Settle.
	Settle time.Duration
}

// Planner moves data with the coordinators' plans.
type Planner interface {
	// Estimate describes the plan for some changes, without proposing it.
	Estimate(ctx context.Context, changes []*coordinatorv1.OSDChange) (v1alpha1.ProposedPlan, error)
	// IsBusy reports whether a plan that moves data has not finished.
	IsBusy(ctx context.Context) (bool, error)
	// Start proposes and approves a plan.
	Start(ctx context.Context, changes []*coordinatorv1.OSDChange) error
}

// Result is the outcome of a pass, for the CephCluster's status.
type Result struct {
	// Creating describes the OSDs that have not started yet, and Tasks the other work in progress. Both require another pass soon.
	Creating string
	Tasks    []string
	Warnings []string
	Plans    []v1alpha1.ProposedPlan
	// Refusal explains why a set is not applied. Its existing OSDs keep running.
	Refusal error
}

// Unapplied describes a part of the sets that has not taken effect yet, or returns "".
func (r Result) Unapplied() string {
	switch {
	case r.Creating != "":
		return r.Creating
	case len(r.Tasks) > 0:
		return r.Tasks[0]
	case len(r.Plans) > 0:
		return "the plan to " + r.Plans[0].What + " is waiting for approval"
	}
	return ""
}

// pass is one run of a Controller.
type pass struct {
	*Controller
	Result

	claims Claims
	osdMap commands.OSDMap
	tree   commands.Tree
	pods   []corev1.Pod
}

// maxNamed limits the names in a message.
const maxNamed = 3

// Reconcile takes the next steps. The failure of one OSD or set does not block the others. Only one call may run at a time.
func (c *Controller) Reconcile(ctx context.Context) (Result, error) {
	p := &pass{Controller: c}
	if err := p.read(ctx); err != nil {
		return Result{Creating: "the device sets cannot be checked"}, err
	}
	var failed error
	var valid []v1alpha1.DeviceSet
	for _, set := range c.Sets {
		err := p.checkSet(ctx, set)
		if err == nil {
			valid, err = append(valid, set), p.createClaims(ctx, set)
		}
		if errors.Is(err, fault.Invalid) || errors.Is(err, fault.Precondition) || apierrors.IsInvalid(err) || apierrors.IsForbidden(err) {
			p.Refusal, err = cmp.Or(p.Refusal, fmt.Errorf("spec.storage.storageClassDeviceSets[%s]: %w", set.Name, err)), nil
		}
		failed = cmp.Or(failed, err)
	}
	for _, o := range p.claims.OSDs {
		if err := p.provision(ctx, o); err != nil && failed == nil {
			failed = fmt.Errorf("%s: %w", o, err)
		}
	}
	for _, set := range c.Sets { // a refused set must not keep a removal running
		if err := p.withdrawRemovals(ctx, set); err != nil {
			p.task("the removal of OSDs of the set %s is being withdrawn", set.Name)
			return p.Result, err
		}
	}
	for _, set := range valid {
		failed = cmp.Or(failed, p.proposeRemoval(ctx, set), p.proposeResize(ctx, set))
	}
	failed = cmp.Or(failed, p.removeAbandoned(ctx), p.removeLost(ctx), p.advanceRemovals(ctx), p.advanceReturns(ctx), p.advanceResizes(ctx),
		p.spread(ctx))
	p.describe()
	return p.Result, failed
}

func (p *pass) read(ctx context.Context) (err error) {
	if p.claims, err = List(ctx, p.API, p.Objects); err != nil {
		return err
	}
	if p.osdMap, err = commands.OSDDump(ctx, p.Ceph); err != nil {
		return err
	}
	if err := p.readTree(ctx); err != nil {
		return err
	}
	stored, err := commands.ConfigKeyDump(ctx, p.Ceph, recordPrefix)
	if err != nil {
		return err
	}
	p.claims.Match(p.osdMap.OSDs, ParseRecords(stored, p.osdMap.OSDs))
	var list corev1.PodList
	if err := p.API.List(ctx, &list, client.InNamespace(p.Objects.Namespace), client.HasLabels{pods.LabelOSDUUID}); err != nil {
		return fmt.Errorf("list the OSDs' pods: %w", err)
	}
	p.pods = list.Items
	return nil
}

func (p *pass) readTree(ctx context.Context) error {
	tree, err := commands.OSDTree(ctx, p.Ceph)
	if err == nil {
		p.tree = tree
	}
	return err
}

func (p *pass) podsOf(o *OSD) []corev1.Pod {
	return slices.DeleteFunc(slices.Clone(p.pods), func(pod corev1.Pod) bool { return pod.Labels[pods.LabelOSDUUID] != o.UUID })
}

// membersOf includes lost and leaving OSDs, so that a replacement is created only after the removal.
func (p *pass) membersOf(set v1alpha1.DeviceSet) []*OSD {
	return filter(p.claims.OSDs, func(o *OSD) bool { return o.Set == set.Name })
}

func (p *pass) checkSet(ctx context.Context, set v1alpha1.DeviceSet) error {
	data, db := set.Templates()
	members := p.membersOf(set)
	var claims []*corev1.PersistentVolumeClaim
	for _, o := range filter(members, (*OSD).canGrow) {
		claims = append(claims, o.Data)
	}
	if err := p.checkSize(ctx, sizeOf(data), claims...); err != nil {
		return err
	}
	if len(members) >= set.Count {
		return nil
	}
	if p.Encrypt && db != nil {
		return fault.New(fault.Invalid, "a metadata template cannot be combined with config.encryptedDevice, because the DB would not be "+
			"encrypted: remove one of them")
	}
	for _, t := range set.VolumeClaimTemplates {
		if err := p.checkTemplate(ctx, t); err != nil {
			return err
		}
	}
	return osd.CheckClass(data.Metadata.Annotations[annotationClass])
}

// propose adds a plan to the status, and reports whether it is approved. subject must identify what the user approves. Without changes,
// the plan moves no data.
func (p *pass) propose(ctx context.Context, plan v1alpha1.ProposedPlan, subject any, changes []*coordinatorv1.OSDChange) (bool, error) {
	plan.Copies = cmp.Or(plan.Copies, storage.Bytes(0).String())
	if len(changes) > 0 {
		cost, err := p.Planner.Estimate(ctx, changes)
		if err != nil {
			p.task("the plan to %s is not possible now: %v", plan.What, err)
			return false, nil
		}
		plan.Copies, plan.Capacity, plan.Lasts, plan.Reasons = cost.Copies, cost.Capacity, cost.Lasts, slices.Concat(plan.Reasons, cost.Reasons)
	}
	token, err := p.Token([]any{p.Objects.FSID, plan.ID, subject})
	if err != nil || slices.Contains(p.Approved, token) {
		return err == nil, err
	}
	plan.Token = token
	p.Plans = append(p.Plans, plan)
	return false, nil
}

func (p *pass) task(format string, arguments ...any) {
	p.Tasks = append(p.Tasks, fmt.Sprintf(format, arguments...))
}

// stall reports work that does not continue without the user, so that Helm, Flux and Argo CD stop waiting for it.
func (p *pass) stall(format string, arguments ...any) {
	p.task(format, arguments...)
	p.Refusal = cmp.Or(p.Refusal, fault.New(fault.Invalid, format, arguments...))
}

// weightOf returns an OSD's CRUSH weight, in TiB.
func (p *pass) weightOf(o *OSD) float64 {
	if i := slices.IndexFunc(p.tree.Nodes, func(n commands.TreeNode) bool { return o.entry != nil && n.ID == o.entry.ID }); i >= 0 {
		return p.tree.Nodes[i].Weight
	}
	return 0
}

// bucketsOf returns the CRUSH buckets that contain an OSD, from its host to the root.
func (p *pass) bucketsOf(o *OSD) (buckets []admin.Bucket) {
	for id, exists := o.ID(); exists; {
		i := slices.IndexFunc(p.tree.Nodes, func(n commands.TreeNode) bool { return slices.Contains(n.Children, id) })
		if exists = i >= 0; exists {
			id, buckets = p.tree.Nodes[i].ID, append(buckets, admin.Bucket{Type: p.tree.Nodes[i].Type, Name: p.tree.Nodes[i].Name})
		}
	}
	return buckets
}

// domainOf returns an OSD's zone if there are several, or else its CRUSH host.
func (p *pass) domainOf(o *OSD) (name string) {
	for _, b := range p.bucketsOf(o) {
		isOtherZone := func(n commands.TreeNode) bool { return n.Type == "zone" && n.Name != b.Name }
		if b.Type == "host" || b.Type == "zone" && slices.ContainsFunc(p.tree.Nodes, isOtherZone) {
			name = b.Name
		}
	}
	return name
}

// firstDomain returns those of the OSDs that are in the first of their failure domains.
func (p *pass) firstDomain(osds []*OSD) []*OSD {
	if len(osds) == 0 {
		return nil
	}
	first := p.domainOf(slices.MinFunc(osds, func(a, b *OSD) int { return cmp.Compare(p.domainOf(a), p.domainOf(b)) }))
	return filter(osds, func(o *OSD) bool { return p.domainOf(o) == first })
}

func claimNames(osds []*OSD) (names []string) {
	for _, o := range osds {
		names = append(names, o.Claim())
	}
	return names
}
