package osd

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// balancingNote is part of what the user approves, so the coordinators look for it. Plans store it, so it must never change.
const balancingNote = "afterwards, the coordinators balance the data over all OSDs, without a further approval"

// IncludesBalancing reports whether the approval of a plan covers the balancing that follows it.
func IncludesBalancing(p plan.Plan) bool { return slices.Contains(p.Notes, balancingNote) }

// includeBalancing predicts the cluster's capacity with a further OSD. It leaves the plan unchanged if the manager does not respond, on
// Kubernetes, where the operator places the data, and where the OSD may allow more copies, because raising them comes first.
func (d *draft) includeBalancing(ctx context.Context, r Request, size storage.Bytes) {
	host, err := d.node.crushHost()
	if err != nil || d.node.Host != "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, forecastTimeout)
	defer cancel()
	now, err := survey.ReadMaps(ctx, d.node.Cluster)
	if err != nil || now.Crush.BucketNamed(host) == nil || now.Crush.BucketNamed(host).Weight == 0 {
		return
	}
	const mostCopies = 3
	if survey.ReadPGs(ctx, d.node.Cluster, &now) != nil || len(now.Disks) < mostCopies {
		return
	}
	editor := now.Edit(r.Class)
	if editor.AddOSD(host, size) != nil {
		return
	}
	after, err := editor.Cluster()
	if err != nil {
		return
	}
	if change, err := placement.PlanChange(now, after, placement.PreferBytes); err == nil && change.CapacityAfter > 0 {
		d.Before, d.After, d.Notes = change.CapacityBefore, change.CapacityAfter, append(d.Notes, balancingNote)
	}
}

// NewDiskSize returns the size of the disk that a plan makes an OSD of.
func NewDiskSize(p plan.Plan) (size storage.Bytes) {
	for _, r := range Prepared(p) {
		if i := slices.IndexFunc(p.Disks, func(d plan.Disk) bool { return string(d.ID) == string(r.Disk) }); i >= 0 {
			size = p.Disks[i].Size
		}
	}
	return size
}

// DescribeCancelled says what is in effect after the first steps of a plan, and what the user can do.
func DescribeCancelled(p plan.Plan, done int) string {
	finish := ": to finish, run `holdfast plan resume " + shell.Quote(string(p.ID)) + "`"
	undo := "; to undo it, run `holdfast plan abandon " + shell.Quote(string(p.ID)) + "`, and then "
	if done == 0 {
		return "nothing was changed"
	}
	for _, step := range slices.Backward(p.Steps[:min(done, len(p.Steps))]) {
		switch step.Kind {
		case kindMkfs:
			return "the OSD exists, and runs and takes data once it has started" + finish + undo + "`holdfast osd remove` with its ID"
		case "osd-register":
			return "the OSD is registered, but cannot take data" + finish + undo + "`holdfast osd remove` with its ID"
		case kindPurge:
			return "the old OSD is removed, which cannot be undone" + finish
		case "osd-out":
			return "the OSD is marked out, so its data keeps moving to the others" + finish + undo +
				"`ceph osd in " + shell.Quote(strings.TrimPrefix(p.Subject, Subject+" ")) + "`"
		}
	}
	return "the finished steps stay in effect" + finish
}
