package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// This file checks and records a change of the cluster's IP address. The startup step in address_move.go carries it out.

// isAddressLost reports whether this machine does not have an IP address.
func isAddressLost(address string) bool { return datadir.IsAddressMissing(address) }

// lostAddressAction tells the user how to continue without the cluster's address.
func (f facts) lostAddressAction() string {
	return fmt.Sprintf("give the machine that address again, or move the cluster: run `%s`, then `%s`",
		f.command("down"), f.command("up", "--ceph-addr", "NEWADDRESS"))
}

// checkNewAddress returns an error if the cluster's daemons cannot use an address in place of the current one.
func (s *State) checkNewAddress(to string) error {
	ip, err := netip.ParseAddr(to)
	switch {
	case err != nil || ip.Zone() != "" || ip.Is4In6():
		return fault.New(fault.Invalid, "--ceph-addr %s is not an IP address", to)
	case ip.String() != to: // monitor maps are compared as text
		return fault.New(fault.Invalid, "--ceph-addr %s: write the address as %s", to, ip)
	case ip.Is6() != strings.Contains(s.Address, ":"):
		return fault.New(fault.Unsupported, "--ceph-addr %s: the cluster uses %s, and cannot change between IPv4 and IPv6", to, s.Address)
	}
	// A bind would also succeed for 0.0.0.0, and for broadcast and multicast addresses.
	own, err := net.InterfaceAddrs()
	if err != nil {
		return fmt.Errorf("list this machine's addresses: %w", err)
	}
	if !ip.IsLoopback() && !slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), ip.String()+"/") }) {
		return fault.New(fault.Invalid, "--ceph-addr %s is not an address of this machine: `ip -brief address` lists them", to)
	}
	for _, m := range s.Mons {
		err = errors.Join(err, listen.CheckPort(to, m.V2), listen.CheckPort(to, m.V1))
	}
	for _, c := range s.Coordinators {
		err = errors.Join(err, listen.CheckPort(to, c.Port))
	}
	if err != nil {
		return fmt.Errorf("--ceph-addr %s: %w; stop the process that uses the port, because the cluster needs the same ports at the new "+
			"address", to, err)
	}
	return nil
}

func (s *State) setAddress(to string) {
	s.FormerAddresses = slices.DeleteFunc(append(slices.Clone(s.FormerAddresses), s.Address), func(a string) bool { return a == to })
	s.Address, s.Moving, s.Kept = to, true, KeptAddress{}
}

// followAddress returns a listener's HOST:PORT, with the cluster's address in place of a former one that the machine has lost. A
// listener on loopback therefore stays there.
func (s *State) followAddress(address string) string {
	if host, port, _ := net.SplitHostPort(address); slices.Contains(s.FormerAddresses, host) && isAddressLost(host) {
		return net.JoinHostPort(s.Address, port)
	}
	return address
}

// checkStopped returns an error unless the daemons are stopped and the volumes detached. Either would keep using the old address.
func (l *loader) checkStopped() error {
	u, err := l.attachments.mountHost().Usage()
	if err == nil && (u.InUse() || slices.ContainsFunc(append(l.daemons(), l.agentOSDs()...), l.processes.isRunning)) {
		return fault.New(fault.Busy, "the address cannot change while daemons run or volumes are mounted: run `%s`, then repeat this command",
			datadir.Command(l.dir, "down"))
	}
	return err
}

// chooseAddress applies --ceph-addr to an existing cluster. An empty address keeps the current one.
func (l *loader) chooseAddress(ctx context.Context, to string) error {
	if to != "" && to != l.state.Address {
		if err := l.checkStopped(); err != nil {
			return err
		}
		if err := l.state.checkNewAddress(to); err != nil {
			return err
		}
		// Once the move is recorded, the cluster cannot start without every monitor. Until then, a majority is enough.
		if err := daemon.CheckMonitorStores(ctx, l.tools.Runner, l.config); err != nil {
			return fault.New(fault.Precondition,
				"the address stays at %s, because a monitor's store cannot be read: %v; to repair the monitor and change the address, run `%s`",
				l.state.Address, err, datadir.Command(l.dir, "rescue", "--ceph-addr", to))
		}
		l.state.setAddress(to)
		l.config.Address = to
	}
	if isAddressLost(l.state.Address) {
		return fault.New(fault.Precondition, "the cluster uses %s, which is not an address of this machine: %s",
			l.state.Address, facts{dir: l.dir}.lostAddressAction())
	}
	if !l.state.Moving {
		return nil
	}
	return l.moveListeners()
}

// moveListeners saves the move, with the new address for the listeners whose address is lost. It runs only during a move: at a later
// start, a missing address may belong to an interface that is merely late.
func (l *loader) moveListeners() error {
	l.state.Listen = l.state.followAddress(l.state.Listen)
	if g := l.state.S3; g != nil {
		g.Listen = l.state.followAddress(g.Listen)
	}
	if err := l.state.save(l.dir); err != nil {
		return err
	}
	ui, _ := model.ReadPageSettings(l.dir) // the page reports unreadable settings
	if address := l.state.followAddress(ui.Listen); address != ui.Listen {
		ui.Listen = address
		return webpage.SaveSettings(l.dir, ui)
	}
	return nil
}
