package standalone

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/datadir"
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
		err = errors.Join(err, checkPort(to, m.V2), checkPort(to, m.V1))
	}
	for _, c := range s.Coordinators {
		err = errors.Join(err, checkPort(to, c.Port))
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
func (s *State) followAddress(listen string) string {
	if host, port, _ := net.SplitHostPort(listen); slices.Contains(s.FormerAddresses, host) && isAddressLost(host) {
		return net.JoinHostPort(s.Address, port)
	}
	return listen
}

// checkStopped returns an error unless the daemons are stopped and the volumes detached. Either would keep using the old address.
func (s *Supervisor) checkStopped() error {
	u, err := s.usage()
	if err == nil && (u.inUse() || slices.ContainsFunc(append(s.daemons(), s.agentOSDs()...), s.isRunning)) {
		return fault.New(fault.Busy, "the address cannot change while daemons run or volumes are mounted: run `%s`, then repeat this command",
			facts{dir: s.dir}.command("down"))
	}
	return err
}

// chooseAddress applies --ceph-addr to an existing cluster. An empty address keeps the current one.
func (s *Supervisor) chooseAddress(ctx context.Context, to string) error {
	if to != "" && to != s.state.Address {
		if err := s.checkStopped(); err != nil {
			return err
		}
		if err := s.state.checkNewAddress(to); err != nil {
			return err
		}
		// Once the move is recorded, the cluster cannot start without every monitor. Until then, a majority is enough.
		if err := cephd.CheckMonitorStores(ctx, s.tools.Runner, s.config); err != nil {
			return fault.New(fault.Precondition,
				"the address stays at %s, because a monitor's store cannot be read: %v; to repair the monitor and change the address, run `%s`",
				s.state.Address, err, facts{dir: s.dir}.command("rescue", "--ceph-addr", to))
		}
		s.state.setAddress(to)
		s.config.Address = to
	}
	if isAddressLost(s.state.Address) {
		return fault.New(fault.Precondition, "the cluster uses %s, which is not an address of this machine: %s",
			s.state.Address, facts{dir: s.dir}.lostAddressAction())
	}
	if !s.state.Moving {
		return nil
	}
	return s.moveListeners()
}

// moveListeners saves the move, with the new address for the listeners whose address is lost. It runs only during a move: at a later
// start, a missing address may belong to an interface that is merely late.
func (s *Supervisor) moveListeners() error {
	s.state.Listen = s.state.followAddress(s.state.Listen)
	if g := s.state.S3; g != nil {
		g.Listen = s.state.followAddress(g.Listen)
	}
	if err := s.state.save(s.dir); err != nil {
		return err
	}
	page, _ := s.uiSettings() // runUI reports unreadable settings
	if listen := s.state.followAddress(page.Listen); listen != page.Listen {
		page.Listen = listen
		return s.saveUISettings(page)
	}
	return nil
}
