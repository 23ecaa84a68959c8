package membership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// admission is the cluster's decision on a request to join.
type admission struct {
	request   joinRequest
	returns   bool // the machine replaces the member of its name
	placement members.Placement
}

// decideAdmission does no other work for a request without a valid secret.
func decideAdmission(ctx context.Context, r *roster.Roster, connect mounts.Connector, request joinRequest) (a admission, err error) {
	a = admission{request: request, placement: members.Placement{}}
	if _, err := r.CheckInvitation(storage.NewSecret(request.Secret), request.Machine.Key, time.Now()); err != nil {
		return a, err
	}
	if request.ClusterVersion < clusterversion.Current {
		return a, fault.New(fault.Precondition, "this machine runs an older Holdfast than the one that created the token, and nothing was "+
			"changed: upgrade it, and repeat the command with the same token")
	}
	if len(request.OSDs) > 0 {
		if a.placement, err = readPlacement(ctx, connect); err != nil {
			return a, fmt.Errorf("check whether the machine has OSDs of this cluster: %w", err)
		}
	}
	a.returns, err = a.placement.Returns(r, members.Applicant{Name: request.Machine.Name, Named: request.Named, OSDs: request.OSDs})
	if a.returns {
		err = a.placement.CheckReplaceable(ctx, *r.Machine(request.Machine.Name))
	}
	if err != nil {
		return a, err
	}
	return a, a.apply(r.Clone())
}

func readPlacement(ctx context.Context, connect mounts.Connector) (members.Placement, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*installation.ObserveTimeout)
	defer cancel()
	c, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return nil, err
	}
	hosts, err := admin.OSDHosts(ctx, c)
	return members.PlacementOf(m, hosts), err
}

func (a admission) apply(r *roster.Roster) error {
	if a.returns {
		return r.Readmit(storage.NewSecret(a.request.Secret), a.request.Machine, time.Now())
	}
	return r.Admit(storage.NewSecret(a.request.Secret), a.request.Machine, time.Now())
}

// removeFormerMonitors takes the monitors of a returning machine out of the monitor map, because their successor gets the same address.
func (a admission) removeFormerMonitors(ctx context.Context, r *roster.Roster, connect mounts.Connector) error {
	for _, m := range r.Ceph.Monitors {
		if !a.returns || m.Node != a.request.Machine.Name {
			continue
		}
		c, err := connect(ctx)
		if err == nil {
			err = commands.MonRemove(ctx, c, m.ID)
		}
		if err != nil {
			return fmt.Errorf("remove mon.%s, whose store was on the former system: %w", m.ID, err)
		}
	}
	return nil
}

// returningOSDs sorts the OSDs that a joining machine has found. It returns those that the machine takes back, and the given disks without
// them.
func returningOSDs(
	found []installation.FoundOSD, disks []string, offer joinOffer,
) (returning []installation.OSDState, others []string, err error) {
	others = slices.Clone(disks)
	for _, o := range found {
		placed, listed := offer.OSDs[o.UUID]
		named := func(disk string) bool { return installation.LeadsTo(disk, o.Path) }
		switch {
		case o.FSID != offer.FSID:
		case listed && offer.Returns != "" && placed.Machine == offer.Returns:
			if slices.ContainsFunc(returning, func(twin installation.OSDState) bool { return twin.UUID == o.UUID }) {
				return nil, nil, fault.New(fault.Precondition, "two disks contain osd.%d, one of them %s: disconnect the older copy",
					placed.ID, o.Name())
			}
			returning = append(returning, installation.OSDState{
				ID: placed.ID, UUID: o.UUID, Disk: o.Stable, DiskID: installation.Identity(o.Disk), Taken: true, HandedOver: true, Returned: true,
			})
			others = slices.DeleteFunc(others, named)
		case !slices.ContainsFunc(disks, named):
		case listed:
			return nil, nil, fault.New(fault.Precondition, "%s contains osd.%d of machine %s in this cluster, and nothing was changed. If this "+
				"machine was %[3]s, join with --name %s. If only the disk was moved, join without it, and run `holdfast osd adopt`",
				o.Name(), placed.ID, placed.Machine, shell.Quote(placed.Machine))
		}
	}
	return returning, others, nil
}

// describeReturn describes the name and the OSDs that a returning machine gets back.
func describeReturn(returning []installation.OSDState, offer joinOffer) string {
	var ids, missing []int
	for uuid, placed := range offer.OSDs {
		if slices.ContainsFunc(returning, func(o installation.OSDState) bool { return o.UUID == uuid }) {
			ids = append(ids, placed.ID)
		} else if placed.Machine == offer.Returns {
			missing = append(missing, placed.ID)
		}
	}
	slices.Sort(ids)
	slices.Sort(missing)
	text := fmt.Sprintf("this machine was %s, and takes back %s. Set up its mounts, messages, web page and S3 gateway again",
		offer.Returns, members.OSDNames(ids))
	if len(missing) > 0 {
		text += fmt.Sprintf(". Not found: %s; connect the disks and run `holdfast osd adopt`, after `holdfast plan adopt` for a storage stack",
			members.OSDNames(missing))
	}
	return text
}
