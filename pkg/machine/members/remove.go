package members

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/hardware"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// This file has the two ways in which a machine stops being a member. The requests only change the roster; the leader does the work.

// Confirm gives a change its token, and reports whether the request has it.
func (s *Member) Confirm(change *machineapi.Change, request machineapi.ChangeRequest, identity ...string) (bool, error) {
	sum := sha256.Sum256([]byte(strings.Join(append(identity, s.FSID, change.Machine), "\n")))
	if change.Token = hex.EncodeToString(sum[:6]); request.Token != "" && request.Token != change.Token {
		return false, fault.New(fault.Denied, "the token %q does not match, or the situation has changed: repeat the command without --token",
			request.Token)
	}
	return request.Token != "", nil
}

const keysRemain = "%s keeps copies of the cluster's keys, with which root on it can still reach all data: run `holdfast keys rotate` " +
	"afterwards, or wipe its system disk and run `holdfast keys rotate --dismiss`"

// checkReplaceable returns an error unless another machine can run the monitors.
func checkReplaceable(r *roster.Roster, name string) error {
	if !slices.ContainsFunc(r.Members(), func(m roster.Machine) bool { return m.Name != name && m.Stage == "" && !m.NoMonitor }) {
		return fault.New(fault.Precondition, "the cluster has no other machine that could run a monitor: join one first")
	}
	return nil
}

// Leave starts or cancels the departure of this machine. checkUnused returns an error while its volumes or files are needed.
func (s *Member) Leave(
	ctx context.Context, request machineapi.ChangeRequest, checkUnused func() error,
) (change machineapi.Change, err error) {
	me := s.Self()
	change.Machine = me.Name
	if request.Cancel {
		return change, s.ChangeMachine(ctx, me.Name, me.Name+" stays", cancelDeparture)
	}
	if change.Started = me.Stage == roster.Leaving; change.Started {
		return change, nil
	}
	if err := s.checkMayLeave(ctx, me); err != nil {
		return change, err
	}
	if err := checkUnused(); err != nil {
		return change, err
	}
	c, err := s.cluster.Connect(ctx)
	if err != nil {
		return change, err
	}
	departure, err := admin.PlanDeparture(ctx, c, me.Name, s.ClusterVersion().Version > clusterversion.Oldest)
	if err != nil {
		return change, err
	}
	change.Warnings = departure.Reductions()
	if len(departure.OSDs) > 0 {
		bytes, _, err := admin.BytesToEvacuate(ctx, c, me.Name, departure.Layouts())
		if err != nil {
			return change, err
		}
		change.Steps = append(change.Steps,
			fmt.Sprintf("move the data of %s to the other machines; Ceph copies about %s", OSDNames(departure.OSDs), bytes))
	}
	change.Steps = append(change.Steps, "move this machine's monitor, coordinator, manager and MDS, if it has them",
		"revoke its certificates, stop it, and delete its OSDs from the cluster",
		"delete its data directory, with its copies of the cluster's keys")
	if confirmed, err := s.Confirm(&change, request, append(departure.Reductions(), "leave", me.Key)...); !confirmed {
		return change, err
	}
	change.Started = true
	return change, s.ChangeMachine(ctx, me.Name, me.Name+" leaves", func(r *roster.Roster, m *roster.Machine) error {
		m.Stage, m.Layouts = roster.Leaving, departure.Layouts()
		return checkReplaceable(r, m.Name)
	})
}

func cancelDeparture(_ *roster.Roster, m *roster.Machine) error {
	if m.Stage == roster.Leaving {
		m.Stage, m.Stays = "", true
	}
	return nil
}

func (s *Member) checkMayLeave(ctx context.Context, me roster.Machine) error {
	if err := checkReplaceable(s.Roster(), me.Name); err != nil {
		return err
	}
	for _, m := range s.Roster().Members() {
		if m.InMaintenance() || m.Stage == roster.Leaving {
			return fault.New(fault.Busy, "%s is leaving or in maintenance: wait until that has finished", m.Name)
		}
	}
	if err := s.AskPeers(ctx, false); err != nil {
		return fmt.Errorf("every other machine must be up, or else removed with `holdfast nodes remove`: %w", err)
	}
	return nil
}

// OSDNames lists OSDs for messages.
func OSDNames(ids []int) string {
	var names []string
	for _, id := range ids {
		names = append(names, config.OSDRef(id).Name())
	}
	return strings.Join(names, ", ")
}

// evacuate moves the data off a machine that leaves, and removes the machine once nothing depends on it.
func (p *pass) evacuate(ctx context.Context, m roster.Machine) (err error) {
	var waits string
	if p.ClusterVersion().Version > clusterversion.Oldest {
		waits, err = hardware.Departure{Host: m.Name, Layouts: m.Layouts}.Advance(ctx, p.ceph, p.api)
	} else {
		waits, _, err = admin.Evacuate(ctx, p.ceph, m.Name, m.Layouts)
	}
	r := p.Roster()
	switch {
	case errors.Is(err, hardware.ErrStays):
		return p.ChangeMachine(ctx, m.Name, m.Name+" stays", cancelDeparture)
	case err != nil:
		return fmt.Errorf("%s cannot leave: %w", m.Name, err)
	case waits != "":
		return busy("%s is leaving: %s", m.Name, waits)
	case len(DaemonsOf(r, m))+len(r.CoordinatorsOn(m)) > 0:
		return busy("%s is leaving: its daemons are moving", m.Name)
	}
	isSilent := p.StateOf(ctx, m).Err != nil
	return p.ChangeMachine(ctx, m.Name, m.Name+" has left", func(r *roster.Roster, m *roster.Machine) error {
		recordDeparture(r, m, isSilent)
		return nil
	})
}

// recordDeparture removes a machine whose data has moved. A silent machine does not learn that, and so keeps its keys.
func recordDeparture(r *roster.Roster, m *roster.Machine, isSilent bool) {
	if m.Stage != roster.Leaving {
		return
	}
	r.Left = append(r.Left, m.Key)
	if isSilent {
		r.Exposed = append(r.Exposed, roster.Exposure{Name: m.Name, Key: m.Key})
	}
	r.Remove(m)
}

// HasLeft reports whether the cluster has confirmed that the machine with this key has finished its departure, and holds no unique data.
// A machine that was removed by force in the middle of one has not.
func (s *Member) HasLeft(key string) bool {
	return s.hasLeft.Load() || slices.Contains(s.Roster().Left, key)
}

// undoEvacuation follows a cancelled departure. It runs in the leader's pass, so that no evacuation starts meanwhile.
func (p *pass) undoEvacuation(ctx context.Context, m roster.Machine) error {
	if err := hardware.Stay(ctx, p.api, m.Name); errors.Is(err, fault.Busy) {
		return busy("%s stays: its plan is stopping", m.Name)
	} else if err != nil {
		return err
	}
	if err := admin.UndoEvacuation(ctx, p.ceph, m.Name); err != nil {
		return fmt.Errorf("offer the OSDs of %s to the pools again: %w", m.Name, err)
	}
	return p.ChangeMachine(ctx, m.Name, "", func(_ *roster.Roster, m *roster.Machine) error {
		m.Stays = false
		return nil
	})
}

// Remove removes a machine without its help.
func (s *Member) Remove(ctx context.Context, request machineapi.ChangeRequest) (change machineapi.Change, err error) {
	_ = s.AskPeers(ctx, false) // the machine is expected to be silent
	m := s.Roster().Machine(request.Machine)
	change.Machine = request.Machine
	switch {
	case m == nil:
		return change, UnknownMachine(request.Machine)
	case m.Stage == roster.Removed:
		change.Started = true
		return change, nil
	case m.Name == s.Name || m.Stage != roster.Joining && s.StateOf(ctx, *m).Err == nil:
		return change, fault.New(fault.Precondition, "%s is running: run `holdfast leave` there, which moves its data first", m.Name)
	}
	if err := checkReplaceable(s.Roster(), m.Name); err != nil {
		return change, err
	}
	err = wait.Within(ctx, RosterTimeout, "", "", func(ctx context.Context) (bool, error) { // the others elect for a while after a failure
		return s.cluster.CheckQuorum(ctx) == nil, nil
	})
	if err != nil {
		return change, fault.New(fault.Unavailable, "the monitors have no quorum. If the missing machines are lost, run `%s` first",
			datadir.Command(s.Dir, "rescue"))
	}
	c, err := s.cluster.Connect(ctx)
	if err != nil {
		return change, err
	}
	loss, err := admin.CheckHostLoss(ctx, c, m.Name)
	if err != nil {
		return change, err
	}
	change.Steps = []string{"revoke the certificates of " + m.Name, "remove its monitor and coordinator, if it has them",
		"detach its volumes, so that other machines can mount them (if no machine with CSI services is up, they will need --take)"}
	if len(loss.OSDs) > 0 {
		change.Steps = append(change.Steps, fmt.Sprintf("delete %s from the cluster; their disks cannot be used again without being wiped",
			OSDNames(loss.OSDs)))
	}
	risk := loss.Warning(datadir.Command(s.Dir, "rescue"))
	if risk != "" {
		change.Warnings = []string{risk}
	}
	change.Warnings = append(change.Warnings, fmt.Sprintf(keysRemain, m.Name))
	if confirmed, err := s.Confirm(&change, request, "remove", m.Key, strconv.FormatBool(risk == "")); !confirmed {
		return change, err
	}
	change.Started = true
	return change, s.ChangeMachine(ctx, m.Name, "removed machine "+m.Name, func(r *roster.Roster, m *roster.Machine) error {
		if m.Stage != roster.Removed {
			r.Exposed = append(r.Exposed, roster.Exposure{Name: m.Name, Key: m.Key})
		}
		r.Remove(m)
		return nil
	})
}

// deleteRemains deletes what Ceph still has of a removed machine, and then frees its name.
func (p *pass) deleteRemains(ctx context.Context, m roster.Machine) error {
	failed := func(err error) error { return fmt.Errorf("%s is being removed: %w", m.Name, err) }
	if err := hardware.Stay(ctx, p.api, m.Name); err != nil { // it may have died while it was leaving
		return failed(err)
	}
	stopping, cancel := context.WithTimeout(ctx, LeadTimeout/4)
	defer cancel()
	admin.AwaitHostDown(stopping, p.ceph, m.Name)
	if err := admin.RemoveHost(ctx, p.ceph, m.Name, m.Manager(), m.MetadataServer()); err != nil {
		return failed(err)
	}
	if slices.ContainsFunc(p.Roster().Ceph.Monitors, func(mon daemon.Monitor) bool { return mon.Node == m.Name }) {
		return busy("%s is being removed: waiting for its monitor to be replaced", m.Name)
	}
	if err := p.detachVolumesOf(ctx, m.Name); err != nil {
		return failed(err)
	}
	return p.ChangeRoster(ctx, "deleted the remains of machine "+m.Name, func(r *roster.Roster) error {
		r.Machines = slices.DeleteFunc(r.Machines, func(other roster.Machine) bool { return other.Key == m.Key })
		return nil
	})
}

// detachVolumesOf fences a machine from all volumes that it had attached. It uses the CSI services of any machine that responds.
func (s *Member) detachVolumesOf(ctx context.Context, machine string) error {
	ctx, cancel := context.WithTimeout(ctx, LeadTimeout/4)
	defer cancel()
	if s.HasCSI {
		return s.unpublishFrom(ctx, machine)
	}
	silent := s.SilentMachines(ctx)
	for _, m := range s.Others() {
		if slices.Contains(silent, m.Name) {
			continue
		}
		if _, err := callDetach.Call(ctx, s.ClientOf(m), machine); !errors.Is(err, fault.Unsupported) {
			return err
		}
	}
	s.Log.Warn("no running machine has CSI services, so the volumes of the removed machine need `holdfast volume mount --take`",
		logging.KeyName, machine)
	return nil
}

// detachOnRequest serves a leader that has no CSI services.
func (s *Member) detachOnRequest(ctx context.Context, machine string) (jsonrpc.None, error) {
	if !s.HasCSI {
		return jsonrpc.None{}, fault.New(fault.Unsupported, "%s has no CSI services", s.Name)
	}
	if m := s.Roster().Machine(machine); m == nil || m.Stage != roster.Removed {
		return jsonrpc.None{}, busy("%s does not list %s as removed", s.Name, machine)
	}
	return jsonrpc.None{}, s.unpublishFrom(ctx, machine)
}

func (s *Member) unpublishFrom(ctx context.Context, machine string) error {
	volumes := volumeapi.NewClient(volumeapi.Socket(s.Dir))
	inventory, err := volumes.Records(ctx)
	if err != nil {
		return fmt.Errorf("list its volumes: %w", err)
	}
	for _, v := range inventory.Records {
		for _, n := range v.Nodes {
			if n.ID != fence.NodePrefix+machine {
				continue
			}
			if err := volumes.Unpublish(ctx, volumeapi.UnpublishRequest{ID: v.ID, Driver: v.Driver, Node: storage.NodeID(n.ID)}); err != nil {
				return fmt.Errorf("detach volume %q: %w", v.Name, err)
			}
		}
	}
	if len(inventory.Problems) > 0 {
		return fmt.Errorf("not all volumes could be listed: %s", strings.Join(inventory.Problems, "; "))
	}
	return nil
}
