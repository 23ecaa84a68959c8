package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// This file has both sides of the join of a reinstalled machine, which takes back its name and its OSDs.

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
	ctx, cancel := context.WithTimeout(ctx, 2*observeTimeout)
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
func returningOSDs(found []foundOSD, disks []string, offer joinOffer) (returning []OSDState, others []string, err error) {
	others = slices.Clone(disks)
	for _, o := range found {
		placed, listed := offer.OSDs[o.UUID]
		named := func(disk string) bool { return leadsTo(disk, o.path) }
		switch {
		case o.FSID != offer.FSID:
		case listed && offer.Returns != "" && placed.Machine == offer.Returns:
			if slices.ContainsFunc(returning, func(twin OSDState) bool { return twin.UUID == o.UUID }) {
				return nil, nil, fault.New(fault.Precondition, "two disks contain osd.%d, one of them %s: disconnect the older copy",
					placed.ID, o.name())
			}
			returning = append(returning, OSDState{
				ID: placed.ID, UUID: o.UUID, Disk: o.stable, DiskID: identity(o.disk), Taken: true, HandedOver: true, Returned: true,
			})
			others = slices.DeleteFunc(others, named)
		case !slices.ContainsFunc(disks, named):
		case listed:
			return nil, nil, fault.New(fault.Precondition, "%s contains osd.%d of machine %s in this cluster, and nothing was changed. If this "+
				"machine was %[3]s, join with --name %s. If only the disk was moved, join without it, and run `holdfast osd adopt`",
				o.name(), placed.ID, placed.Machine, shell.Quote(placed.Machine))
		case offer.OSDs == nil:
			return nil, nil, fault.New(fault.Precondition, "%s contains an OSD of this cluster, and nothing was changed. To take it back, upgrade "+
				"Holdfast on the machine that created the token", o.name())
		}
	}
	return returning, others, nil
}

// describeReturn describes the name and the OSDs that a returning machine gets back.
func describeReturn(returning []OSDState, offer joinOffer) string {
	var ids, missing []int
	for uuid, placed := range offer.OSDs {
		if slices.ContainsFunc(returning, func(o OSDState) bool { return o.UUID == uuid }) {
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

// laterStart leaves the start of an OSD to its owner, which waits for the comparison of its history.
type laterStart struct{}

func (laterStart) Start(context.Context, int) error { return nil }
func (laterStart) Stop(context.Context, int) error  { return nil }

// restoreOSDDirectories recreates the directories and keys of the returning OSDs from their disks. It does not write to the disks.
func (s *startup) restoreOSDDirectories(ctx context.Context) error {
	s.mu.Lock()
	returning := slices.DeleteFunc(slices.Clone(s.state.OSDs), func(o OSDState) bool { return !o.Returned })
	names := s.state.disks()
	s.mu.Unlock()
	scanner, err := osdScanner(s.dir, s.state.FSID, names)
	if err != nil {
		return err
	}
	found, err := scanOSDs(ctx, scanner, names)
	if err != nil {
		return err
	}
	c, err := s.access.connect(ctx)
	if err != nil {
		return err
	}
	node := &osd.Node{Cluster: c, Daemons: laterStart{}, Run: s.tools.Runner, Disks: scanner, FSID: s.state.FSID, Paths: s.paths}
	for _, o := range returning {
		if !s.isCreated(config.OSDRef(o.ID)) {
			err = errors.Join(err, restoreOSDDirectory(ctx, node, o, found))
		}
	}
	return err
}

func restoreOSDDirectory(ctx context.Context, node *osd.Node, o OSDState, found []foundOSD) error {
	i := slices.IndexFunc(found, func(f foundOSD) bool { return f.UUID == o.UUID })
	if i < 0 {
		return fault.New(fault.NotFound, "the disk of osd.%d is no longer connected: connect it", o.ID)
	}
	if err := osdhold.Set(node.Paths.Data(config.OSDRef(o.ID)), osdhold.Hold{State: osdhold.Unverified}); err != nil {
		return err
	}
	if err := node.Start(ctx, osd.Adoption{ID: o.ID, UUID: o.UUID, Disk: found[i].disk.ID}); err != nil {
		return fmt.Errorf("take back osd.%d: %w", o.ID, err)
	}
	if !found[i].isPlainDisk() { // the agent starts it
		return nil
	}
	return finishOnDisk(node.Paths, o)
}

func (s *State) hasReturnedOSDs() bool {
	return slices.ContainsFunc(s.OSDs, func(o OSDState) bool { return o.Returned })
}
