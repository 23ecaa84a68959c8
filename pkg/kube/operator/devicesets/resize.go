package devicesets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

func (o *OSD) canGrow() bool {
	return o.hasRun() && !o.isGone() && !o.isLeaving() && o.state() != stateReturning
}

// sizesOf returns the sizes of a set's templates. db is 0 without a template.
func sizesOf(set v1alpha1.DeviceSet) (data, db storage.Bytes) {
	dataTemplate, dbTemplate := set.Templates()
	if dbTemplate != nil {
		db = sizeOf(*dbTemplate)
	}
	return sizeOf(dataTemplate), db
}

// proposeResize proposes to expand the OSDs that are smaller than their set's templates, and starts their journals after the approval.
func (p *pass) proposeResize(ctx context.Context, set v1alpha1.DeviceSet) error {
	size, dbSize := sizesOf(set)
	smallDBs, err := p.findSmallDBs(ctx, set, dbSize)
	if err != nil {
		return err
	}
	hasSmallDB := func(o *OSD) bool { return slices.Contains(smallDBs, o) }
	small := filter(p.membersOf(set), func(o *OSD) bool {
		return o.canGrow() && (o.size() < size || hasSmallDB(o)) && o.resize().Phase == phaseNone
	})
	if len(small) == 0 {
		return nil
	}
	plan := v1alpha1.ProposedPlan{ID: "expand-" + set.Name, Disks: claimNames(small)}
	plan.What = fmt.Sprintf("expand %s of the set %s to %s each", plural.Count(len(small), "OSD"), set.Name, size)
	plan.Reasons = []string{
		"volumes cannot shrink afterwards",
		"each OSD restarts once, one failure domain at a time; the estimated time does not include the restarts or the volumes' expansion",
	}
	var subject any = size
	if slices.ContainsFunc(small, hasSmallDB) {
		plan.What, subject = fmt.Sprintf("%s, with a DB of %s", plan.What, dbSize), []storage.Bytes{size, dbSize}
	}
	var changes []*coordinatorv1.OSDChange
	journals := map[*OSD]resize{}
	for _, o := range small {
		last, r := o.resize(), o.resize().ended()
		r.Phase, r.Size = phaseApproved, size
		if hasSmallDB(o) {
			r.DBSize = dbSize
		}
		if last.Failure != "" && last.Size == r.Size && last.DBSize == r.DBSize {
			p.stall("the expansion of %s has failed: %s; correct the size, or remove the cause and approve the plan again", o, last.Failure)
		}
		journals[o], changes = r, append(changes, p.weightChange(o, max(size, o.size())+max(r.DBSize, o.dbSize()))...)
	}
	if approved, err := p.propose(ctx, plan, p.subjectOf(set.Name, subject), changes); !approved {
		return err
	}
	for _, o := range small {
		if err := annotate(ctx, p.API, o.Data, o.resizeAnnotations(journals[o])); err != nil {
			return err
		}
	}
	return nil
}

// findSmallDBs returns a set's OSDs whose DB can and must grow to a size. It warns about those whose StorageClass forbids that.
func (p *pass) findSmallDBs(ctx context.Context, set v1alpha1.DeviceSet, size storage.Bytes) (small []*OSD, err error) {
	var fixed []*OSD
	for _, o := range filter(p.membersOf(set), func(o *OSD) bool { return o.canGrow() && o.DB != nil && o.dbSize() < size }) {
		switch err := p.checkGrowth(ctx, size, o.DB); {
		case err == nil:
			small = append(small, o)
		case errors.Is(err, fault.Invalid), errors.Is(err, fault.Precondition):
			fixed = append(fixed, o)
		default:
			return nil, err
		}
	}
	p.warnAbout(claimNames(fixed), "the StorageClass of their DBs lacks allowVolumeExpansion, so the larger size applies only to new OSDs")
	return small, nil
}

// weightChange returns the change that raises an OSD's weight to a size, if there is one. An OSD without weight gets no data.
func (p *pass) weightChange(o *OSD, size storage.Bytes) []*coordinatorv1.OSDChange {
	const tolerance = 2.0 / 65536 // two units of a CRUSH weight
	if weight := p.weightOf(o); weight == 0 || weight+tolerance >= float64(size)/float64(storage.TiB) {
		return nil
	}
	return []*coordinatorv1.OSDChange{placeChange(o, size)}
}

func placeChange(o *OSD, size storage.Bytes) *coordinatorv1.OSDChange {
	return &coordinatorv1.OSDChange{Verb: coordinatorv1.OSDChange_VERB_PLACE, Osd: new(int32(o.entry.ID)), Bytes: uint64(size)}
}

// endResizes ends the expansions that have failed, or that the spec no longer requests. An OSD that is already restarting with its larger
// volume finishes.
func (p *pass) endResizes(ctx context.Context) (failed error) {
	waiting := filter(p.claims.OSDs, func(o *OSD) bool { return o.canGrow() && o.isResizeRevocable() })
	for _, o := range waiting {
		if why := o.whyResizeFails(); why != "" {
			failed = cmp.Or(failed, p.failResize(ctx, o, why))
		}
	}
	for _, o := range filter(waiting, (*OSD).isResizeRevocable) {
		r := o.resize()
		set, _ := findSet(p.Sets, o.Set)
		failedElsewhere := r.Phase == phaseApproved && slices.ContainsFunc(p.membersOf(set), func(other *OSD) bool {
			last := other.resize()
			return last.Failure != "" && last.Size == r.Size && other.canGrow() && (other.size() < last.Size || other.dbSize() < last.DBSize)
		})
		if !p.isResizeWanted(o) || failedElsewhere {
			p.Log.Info("ending the expansion of an OSD", "claim", o.Claim())
			failed = cmp.Or(failed, p.endPlan(ctx, o, o.resizeAnnotations(o.revokedResize())))
		}
	}
	return failed
}

// isResizeWanted reports whether the spec still requests the sizes of an OSD's expansion.
func (p *pass) isResizeWanted(o *OSD) bool {
	set, exists := findSet(p.Sets, o.Set)
	if !exists {
		return false
	}
	size, dbSize := sizesOf(set)
	return size >= o.resize().Size && dbSize >= o.resize().DBSize
}

// hasRestartedToGrow reports whether the pod that expands an OSD has existed for long enough to show a result.
func (p *pass) hasRestartedToGrow(o *OSD) bool {
	flag := pods.ExpandFlag(o.resize().Size)
	return slices.ContainsFunc(p.podsOf(o), func(pod corev1.Pod) bool {
		return time.Since(pod.CreationTimestamp.Time) > onlineTimeout &&
			slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return slices.Contains(c.Args, flag) })
	})
}

func (p *pass) failResize(ctx context.Context, o *OSD, why string) error {
	last := o.resize()
	r := o.revokedResize()
	r.Size, r.DBSize, r.Failure = last.Size, last.DBSize, why
	p.stall("the expansion of %s has failed: %s", o, why)
	return p.endPlan(ctx, o, o.resizeAnnotations(r))
}

// advanceResizes expands the approved OSDs of one failure domain. When all have grown, one plan raises their weights.
func (p *pass) advanceResizes(ctx context.Context) (failed error) {
	if err := p.endResizes(ctx); err != nil {
		return err
	}
	growing := filter(p.claims.OSDs, func(o *OSD) bool { return o.canGrow() && o.resize().Phase != phaseNone })
	left := filter(growing, func(o *OSD) bool { return o.resize().Phase != phaseWeight })
	if len(left) == 0 {
		return p.raiseWeights(ctx, growing)
	}
	usage, err := p.readOverhead(ctx)
	if err != nil {
		return fmt.Errorf("read the OSDs' sizes: %w", err)
	}
	batch := filter(left, func(o *OSD) bool { return o.resize().Phase != phaseApproved })
	if len(batch) == 0 {
		batch = p.firstDomain(left)
	}
	var waits []string
	for _, o := range batch {
		var now commands.OSDUsage
		if i := slices.IndexFunc(usage, func(u commands.OSDUsage) bool { return u.ID == o.entry.ID }); i >= 0 && o.isUp() {
			now = usage[i]
		}
		next, wait := o.nextResize(storage.Bytes(now.KB)*storage.KiB, storage.Bytes(now.UsedKB)*storage.KiB)
		if last := o.resize(); last.Phase == phaseRestart && now.KB > 0 && storage.Bytes(now.KB)*storage.KiB <= last.Total &&
			p.hasRestartedToGrow(o) && !p.isResizeWanted(o) {
			p.task("the expansion of %s ends, because it has not grown and the edit was undone", o)
			return cmp.Or(failed, p.endPlan(ctx, o, o.resizeAnnotations(last.ended())))
		}
		if wait == countsSpaceAsUsed {
			p.Refusal = cmp.Or(p.Refusal, fault.New(fault.Invalid, "%s %s", o, wait))
		}
		err := p.storeResize(ctx, o, next)
		if o.resize().Phase == phaseApproved && (apierrors.IsForbidden(err) || apierrors.IsInvalid(err)) { // for example because of a quota
			return p.failResize(ctx, o, err.Error())
		}
		failed, waits = cmp.Or(failed, err), append(waits, o.String()+" "+wait)
	}
	p.task("%d of %d OSDs are expanded: %s", len(growing)-len(left), len(growing), plural.List(waits, maxNamed))
	return failed
}

// storeResize stores an OSD's journal. When its expansion starts, the same patch enlarges the data claim, so a smaller request afterwards
// is the user's.
func (p *pass) storeResize(ctx context.Context, o *OSD, r resize) error {
	changes := o.resizeAnnotations(r)
	if o.resize().Phase != phaseApproved || r.Phase == phaseApproved {
		return annotate(ctx, p.API, o.Data, changes)
	}
	if err := p.checkSpec(ctx); err != nil {
		return err
	}
	if r.DBSize > 0 {
		if err := p.enlarge(ctx, o.DB, r.DBSize, nil); err != nil {
			return err
		}
	}
	return p.enlarge(ctx, o.Data, r.Size, changes)
}

// readOverhead returns the OSDs' sizes, and their used space without the clients' data.
func (p *pass) readOverhead(ctx context.Context) ([]commands.OSDUsage, error) {
	usage, err := commands.OSDDF(ctx, p.Ceph)
	if err != nil {
		return nil, err
	}
	stats, err := commands.OSDStats(ctx, p.Ceph)
	for _, s := range stats {
		if i := slices.IndexFunc(usage, func(u commands.OSDUsage) bool { return u.ID == s.ID }); i >= 0 {
			usage[i].UsedKB -= s.DataKB
		}
	}
	return usage, err
}

func (p *pass) raiseWeights(ctx context.Context, grown []*OSD) error {
	if len(grown) == 0 {
		return nil
	}
	p.task("the weights of %s are being raised", plural.Count(len(grown), "expanded OSD"))
	if busy, err := p.Planner.IsBusy(ctx); err != nil || busy {
		return err
	}
	var changes []*coordinatorv1.OSDChange
	for _, o := range grown {
		changes = append(changes, p.weightChange(o, o.resize().Total)...)
	}
	if changes != nil {
		return p.Planner.Start(ctx, changes)
	}
	for _, o := range grown {
		if err := p.storeResize(ctx, o, o.resize().ended()); err != nil {
			return err
		}
	}
	return nil
}
