package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/share/floatingip"
)

// This file turns a cluster of one machine into one that other machines can join.

// enableJoining writes the roster and the new state, and restarts the supervisor. If the address changes, the next startup moves the
// daemons.
func (s *Supervisor) enableJoining(ctx context.Context, request machineapi.EnableJoiningRequest) (
	result machineapi.AddressChange, err error,
) {
	result = machineapi.AddressChange{From: s.state.Address, To: cmp.Or(request.Address, s.state.Address)}
	onLoopback := isLoopback(result.From)
	switch {
	case result.To != result.From && !onLoopback:
		return result, fault.New(fault.Precondition, "the cluster already listens on %s: omit --ceph-addr, or first change the address with "+
			"`holdfast down` and `holdfast up --ceph-addr`", result.From)
	case s.isMember():
		return result, nil
	case !s.life.isUp():
		return result, fault.New(fault.Unavailable, "the cluster is not up yet: `holdfast up` shows its progress")
	case request.Address != "" && isLoopback(request.Address):
		return result, fault.New(fault.Invalid, "--ceph-addr %s: other machines cannot reach a loopback address", request.Address)
	case onLoopback && request.Address == "":
		if result.To, result.Interface, err = networkAddress(strings.Contains(result.From, ":")); err != nil {
			return result, err
		}
	}
	if err := s.checkNoneLocked(); err != nil {
		return result, err
	}
	s.mu.Lock()
	next := *s.state
	s.mu.Unlock()
	if err := roster.CheckName(next.NodeName); err != nil {
		return result, fmt.Errorf("this cluster cannot grow, because it was created under an unsuitable host name: %w", err)
	}
	if result.To != result.From {
		if err := s.planLiveMove(&next, result.To); err != nil {
			return result, err
		}
	}
	if request.DryRun {
		return result, nil
	}
	if err := s.checkLeader(ctx); err != nil {
		return result, err
	}
	return result, s.becomeMember(&next)
}

func isLoopback(address string) bool { return net.ParseIP(address).IsLoopback() }

// planLiveMove records a move away from loopback, during which volumes stay mounted.
//
// The monitor keeps listening on the old address for their sake, because ceph-fuse does not always follow the monitor map. That does not
// work for the kernel's clients, which refuse a monitor with two addresses for their protocol.
func (s *Supervisor) planLiveMove(next *State, to string) error {
	if err := next.checkNewAddress(to); err != nil {
		return err
	}
	if err := s.processes.findStrayFiles(func(string) bool { return true }).refusal(); err != nil { // the move restarts the OSDs
		return err
	}
	u, err := s.attachments.mountHost().Usage()
	if err != nil {
		return err
	}
	if len(u.Mapped) > 0 || u.KernelCephFS {
		return fault.New(fault.Busy, "volumes that the kernel has attached cannot follow the cluster to %s. Unmount them with "+
			"`holdfast volume umount NAME`, repeat this command, and mount them again:\n  %s", to, strings.Join(u.Visible(), "\n  "))
	}
	next.setAddress(to)
	if len(u.Helpers) > 0 {
		next.Kept = KeptAddress{Address: s.state.Address, Since: time.Now()}
	}
	return nil
}

func (s *Supervisor) becomeMember(next *State) error {
	_, request, err := pki.Request(s.coordinatorDir(memberDir))
	if err != nil {
		return err
	}
	key, err := pki.KeyHash(request)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	port := next.PortHigh
	for port > next.PortLow && errors.Join(listen.CheckPort(next.Address, port), listen.CheckPort(s.state.Address, port)) != nil {
		port--
	}
	if port == next.PortHigh {
		next.PortHigh--
	}
	next.Version, next.Member, next.OSDs, next.S3 = memberStateVersion, next.NodeName, s.state.OSDs, s.state.S3
	if err := members.WriteRoster(s.dir, next.firstRoster(key, port)); err != nil {
		return err
	}
	if err := next.save(s.dir); err != nil { // last, because the roster counts only once the state names a member
		return err
	}
	s.state.replaced = true
	s.life.restartSupervisor(s.tools.RestartSignal)
	return nil
}

// firstRoster describes a cluster of one machine.
func (s *State) firstRoster(key string, supervisorPort int) *roster.Roster {
	me := roster.Machine{Name: s.NodeName, Address: s.Address, Key: key, First: true, Ports: roster.Ports{
		Supervisor: supervisorPort, Coordinator: s.Coordinators[0].Port, MonitorV2: s.Mons[0].V2, MonitorV1: s.Mons[0].V1,
		Low: s.PortLow, High: s.PortHigh,
	}}
	r := &roster.Roster{
		Format: roster.Format, Version: roster.Version{Revision: 1}, Ceph: daemon.Cluster{FSID: s.FSID, Formed: true},
		Machines: []roster.Machine{me}, Managers: []string{me.Name}, MetadataServers: []string{me.Name},
	}
	r.SetEncrypted(s.Encrypted)
	for _, m := range s.Mons {
		r.Ceph.Monitors = append(r.Ceph.Monitors, daemon.Monitor{ID: m.ID, Node: me.Name, Address: me.Address, V2: m.V2, V1: m.V1})
		r.Ceph.Last = m.ID
	}
	for i, c := range s.Coordinators {
		one := roster.Coordinator{Name: c.Name, Machine: me.Name, Address: me.At(c.Port)}
		if i < len(s.Mons) {
			one.Monitor = s.Mons[i].ID
		}
		r.Coordinators = append(r.Coordinators, one)
	}
	return r
}

// networkAddress returns the address of the interface with the default route, or else the machine's only address.
func networkAddress(v6 bool) (address, name string, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return "", "", fmt.Errorf("list this machine's interfaces: %w", err)
	}
	routed := listen.DefaultInterfaces()
	var found []string
	for _, i := range interfaces {
		addresses, _ := i.Addrs() // the interface may be gone
		for _, a := range addresses {
			prefix, err := netip.ParsePrefix(a.String())
			if ip := prefix.Addr(); err != nil || i.Flags&net.FlagUp == 0 || !ip.IsGlobalUnicast() || ip.Is6() != v6 {
				continue
			}
			if floatingip.IsOneOf(prefix, addresses) {
				continue
			}
			address, name = prefix.Addr().String(), i.Name
			if slices.Contains(routed, i.Index) {
				return address, name, nil
			}
			found = append(found, address+" ("+name+")")
		}
	}
	switch len(found) {
	case 0:
		return "", "", fault.New(fault.Precondition, "this machine has no network address that other machines could reach")
	case 1:
		return address, name, nil
	}
	return "", "", fault.New(fault.Precondition, "this machine has several addresses, so choose one with --ceph-addr: %s",
		strings.Join(found, ", "))
}

func (k KeptAddress) isNeededBy(attachers []process.Process) bool {
	return slices.ContainsFunc(attachers, func(p process.Process) bool { return p.Age() > time.Since(k.Since)-time.Second })
}

// dropLoopback returns true once the monitor has only its current address, and is in the quorum with it. With Ceph 16, a monitor can stay
// out after `mon set-addrs`. It is then restarted. If that does not help either, the leader replaces it like any failed monitor.
func (ob *observer) dropLoopback(ctx context.Context, c commands.Conn, m daemon.Monitor) (bool, error) {
	ref := m.Daemon().Ref
	if !ob.moved.IsZero() && time.Since(ob.moved) > monTimeout && daemon.Ready(ctx, ob.paths, ref) != nil {
		ob.moved = time.Time{}
		return false, ob.restartDaemons(ctx, []config.Ref{ref})
	}
	isChanged, err := admin.EnsureMonitorAddresses(ctx, c, m.ID, ob.config.Addresses(m.Daemon()))
	if isChanged {
		ob.moved = time.Now()
	}
	return err == nil && !isChanged, err
}

// releaseKeptAddress stops the monitors from listening on loopback, once the last attacher that knew only that address has exited.
func (ob *observer) releaseKeptAddress(ctx context.Context) error {
	ob.mu.Lock()
	kept := ob.state.Kept
	ob.mu.Unlock()
	if kept.Address == "" || !ob.life.isUp() {
		return nil
	}
	u, err := ob.attachments.mountHost().Usage()
	if err != nil || kept.isNeededBy(u.Helpers) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	c, err := ob.access.connect(ctx)
	if err != nil {
		return err
	}
	for _, m := range ob.roster().MonitorsOn(ob.self()) {
		if isDone, err := ob.dropLoopback(ctx, c, m); !isDone {
			return err
		}
	}
	ob.mu.Lock()
	defer ob.mu.Unlock()
	ob.state.Kept = KeptAddress{}
	return ob.state.save(ob.dir)
}
