package installation

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// IsAddressLost reports whether this machine does not have an IP address.
func IsAddressLost(address string) bool { return datadir.IsAddressMissing(address) }

// CheckNewAddress returns an error if the cluster's daemons cannot use an address in place of the current one.
func (s *State) CheckNewAddress(to string) error {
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

// SetAddress moves the cluster's settings to another IP address.
func (s *State) SetAddress(to string) {
	s.FormerAddresses = slices.DeleteFunc(append(slices.Clone(s.FormerAddresses), s.Address), func(a string) bool { return a == to })
	s.Address, s.Moving, s.Kept = to, true, KeptAddress{}
}

// FollowAddress returns a listener's HOST:PORT, with the cluster's address in place of a former one that the machine has lost. A
// listener on loopback therefore stays there.
func (s *State) FollowAddress(address string) string {
	if host, port, _ := net.SplitHostPort(address); slices.Contains(s.FormerAddresses, host) && IsAddressLost(host) {
		return net.JoinHostPort(s.Address, port)
	}
	return address
}
