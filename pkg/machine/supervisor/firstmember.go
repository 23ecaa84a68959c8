package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// This file turns a cluster of one machine into one that other machines can join.

// enableJoining writes the roster and the new state, and restarts the supervisor. If the address changes, the next startup moves the
// daemons.
func (s *Supervisor) enableJoining(ctx context.Context, request machineapi.EnableJoiningRequest) (
	result machineapi.AddressChange, err error,
) {
	result = machineapi.AddressChange{From: s.in.State.Address, To: cmp.Or(request.Address, s.in.State.Address)}
	onLoopback := installation.IsLoopback(result.From)
	switch {
	case result.To != result.From && !onLoopback:
		return result, fault.New(fault.Precondition, "the cluster already listens on %s: omit --ceph-addr, or first change the address with "+
			"`holdfast down` and `holdfast up --ceph-addr`", result.From)
	case s.in.IsMember():
		return result, nil
	case !s.life.IsUp():
		return result, fault.New(fault.Unavailable, "the cluster is not up yet: `holdfast up` shows its progress")
	case request.Address != "" && installation.IsLoopback(request.Address):
		return result, fault.New(fault.Invalid, "--ceph-addr %s: other machines cannot reach a loopback address", request.Address)
	case onLoopback && request.Address == "":
		if result.To, result.Interface, err = installation.NetworkAddress(strings.Contains(result.From, ":")); err != nil {
			return result, err
		}
	}
	if err := s.checkNoneLocked(); err != nil {
		return result, err
	}
	next := s.in.Load()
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
	if err := s.in.CheckLeader(ctx); err != nil {
		return result, err
	}
	return result, s.becomeMember(&next)
}

// planLiveMove records a move away from loopback, during which volumes stay mounted.
//
// The monitor keeps listening on the old address for their sake, because ceph-fuse does not always follow the monitor map. That does not
// work for the kernel's clients, which refuse a monitor with two addresses for their protocol.
func (s *Supervisor) planLiveMove(next *installation.State, to string) error {
	if err := next.CheckNewAddress(to); err != nil {
		return err
	}
	if err := s.processes.FindStrayFiles(func(string) bool { return true }).Refusal(); err != nil { // the move restarts the OSDs
		return err
	}
	u, err := s.attachments.MountHost().Usage()
	if err != nil {
		return err
	}
	if len(u.Mapped) > 0 || u.KernelCephFS {
		return fault.New(fault.Busy, "volumes that the kernel has attached cannot follow the cluster to %s. Unmount them with "+
			"`holdfast volume umount NAME`, repeat this command, and mount them again:\n  %s", to, strings.Join(u.Visible(), "\n  "))
	}
	next.SetAddress(to)
	if len(u.Helpers) > 0 {
		next.Kept = installation.KeptAddress{Address: s.in.State.Address, Since: time.Now()}
	}
	return nil
}

func (s *Supervisor) becomeMember(next *installation.State) error {
	_, request, err := pki.Request(s.in.CoordinatorDir(installation.MemberDir))
	if err != nil {
		return err
	}
	key, err := pki.KeyHash(request)
	if err != nil {
		return err
	}
	return s.in.Update(func(now *installation.State) error {
		port := next.PortHigh
		for port > next.PortLow && errors.Join(listen.CheckPort(next.Address, port), listen.CheckPort(now.Address, port)) != nil {
			port--
		}
		if port == next.PortHigh {
			next.PortHigh--
		}
		next.Version, next.Member, next.OSDs, next.S3 = int(clusterversion.Current), next.NodeName, now.OSDs, now.S3
		if err := members.WriteRoster(s.in.Dir, next.FirstRoster(key, port)); err != nil {
			return err
		}
		if err := next.Save(s.in.Dir); err != nil { // last, because the roster counts only once the state names a member
			return err
		}
		now.Replaced = true
		s.life.RestartSupervisor(s.in.Tools.RestartSignal)
		return nil
	})
}

// dropLoopback returns true once the monitor has only its current address, and is in the quorum with it. With Ceph 16, a monitor can stay
// out after `mon set-addrs`. It is then restarted. If that does not help either, the leader replaces it like any failed monitor.
func (ob *observer) dropLoopback(ctx context.Context, c commands.Conn, m daemon.Monitor) (bool, error) {
	ref := m.Daemon().Ref
	if !ob.moved.IsZero() && time.Since(ob.moved) > installation.MonTimeout && daemon.Ready(ctx, ob.in.Paths, ref) != nil {
		ob.moved = time.Time{}
		return false, ob.restartDaemons(ctx, []config.Ref{ref})
	}
	isChanged, err := admin.EnsureMonitorAddresses(ctx, c, m.ID, ob.in.Config.Addresses(m.Daemon()))
	if isChanged {
		ob.moved = time.Now()
	}
	return err == nil && !isChanged, err
}

// releaseKeptAddress stops the monitors from listening on loopback, once the last attacher that knew only that address has exited.
func (ob *observer) releaseKeptAddress(ctx context.Context) error {
	kept := ob.in.Load().Kept
	if kept.Address == "" || !ob.life.IsUp() {
		return nil
	}
	u, err := ob.attachments.MountHost().Usage()
	if err != nil || kept.IsNeededBy(u.Helpers) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, installation.MonTimeout)
	defer cancel()
	c, err := ob.access.Connect(ctx)
	if err != nil {
		return err
	}
	for _, m := range ob.in.Roster().MonitorsOn(ob.in.Self()) {
		if isDone, err := ob.dropLoopback(ctx, c, m); !isDone {
			return err
		}
	}
	return ob.in.Update(func(state *installation.State) error { state.Kept = installation.KeptAddress{}; return nil })
}
