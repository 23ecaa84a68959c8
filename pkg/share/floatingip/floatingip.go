// Package floatingip manages an IPv4 address that moves between machines.
//
// Invariant: the address has the prefix length 32 on its interface. The kernel therefore never chooses it as the source of a connection,
// and Ceph's traffic does not depend on it.
//
// It must not import the supervisor.
package floatingip

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/arp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Interface returns the interface that has an address of its own in the network of a floating address.
func Interface(address netip.Prefix) (*net.Interface, error) {
	all, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	if err != nil {
		return nil, fmt.Errorf("list the machine's addresses: %w", err)
	}
	var found *net.Interface
	for _, a := range all {
		own, _ := netip.ParsePrefix(a.IPNet.String()) // the kernel's addresses are valid
		if own.Addr() == address.Addr() && !own.IsSingleIP() {
			return nil, fault.New(fault.Precondition, "%s is the machine's own address: choose an unused one", address.Addr())
		}
		if own.Masked() != address.Masked() || found != nil {
			continue
		}
		if i, err := net.InterfaceByIndex(a.LinkIndex); err == nil && i.Flags&net.FlagRunning != 0 {
			found = i
		}
	}
	if found == nil {
		return nil, fault.New(fault.Precondition, "no connected interface is in the network %s: `ip address` shows the networks",
			address.Masked())
	}
	return found, nil
}

// Forever is the lifetime of an address that does not expire.
const Forever = math.MaxUint32 * time.Second

// Hold adds or renews the address. The kernel removes it within about a second after its lifetime.
func Hold(address netip.Prefix, lifetime time.Duration) error {
	i, err := Interface(address)
	if err != nil {
		return err
	}
	seconds := int(lifetime / time.Second)
	if seconds < 1 { // zero would mean forever
		return fault.New(fault.Aborted, "the lease on %s has expired", address.Addr())
	}
	a := &netlink.Addr{IPNet: netlink.NewIPNet(address.Addr().AsSlice()), LinkIndex: i.Index, ValidLft: seconds, PreferedLft: seconds}
	if err := netlink.AddrReplace(nil, a); err != nil {
		return fmt.Errorf("add %s to %s: %w", address.Addr(), i.Name, err)
	}
	return nil
}

// Drop removes the address from any interface that has it.
func Drop(address netip.Addr) error {
	all, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	for _, a := range all {
		if a.IPNet.String() == address.String()+"/32" {
			err = errors.Join(err, netlink.AddrDel(nil, &a))
		}
	}
	if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) { // it has just expired
		return fmt.Errorf("remove the address %s: %w", address, err)
	}
	return nil
}

func dialARP(address netip.Prefix) (*arp.Client, error) {
	i, err := Interface(address)
	if err != nil {
		return nil, err
	}
	c, err := arp.Dial(i)
	if err != nil {
		return nil, fmt.Errorf("use ARP on %s: %w", i.Name, err)
	}
	return c, nil
}

// Announce updates the ARP caches of the other machines in the network (RFC 5227, 2.3).
func Announce(address netip.Prefix) error {
	c, err := dialARP(address)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // nothing is buffered
	broadcast := net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	p, err := arp.NewPacket(arp.OperationRequest, c.HardwareAddr(), address.Addr(), make(net.HardwareAddr, len(broadcast)), address.Addr())
	if err == nil {
		err = c.WriteTo(p, broadcast)
	}
	if err != nil {
		return fmt.Errorf("announce %s: %w", address.Addr(), err)
	}
	return nil
}

// CheckUnused returns fault.Busy if this machine or another device has the address.
func CheckUnused(address netip.Prefix) error {
	c, err := dialARP(address)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // nothing is buffered
	if routes, err := netlink.RouteGet(address.Addr().AsSlice()); err == nil && len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL {
		return fault.New(fault.Busy, "%s is the machine's own address: choose an unused one", address.Addr())
	}
	for range 3 {
		if err := c.SetDeadline(time.Now().Add(time.Second / 2)); err != nil {
			return err
		}
		if device, err := c.Resolve(address.Addr()); err == nil {
			return fault.New(fault.Busy, "%s is in use by the device %s: choose an address outside of your DHCP range", address.Addr(), device)
		} else if !errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("check whether %s is in use: %w", address.Addr(), err)
		}
	}
	return nil
}

// IsOneOf reports whether an address has the form of a floating one among the addresses of its interface.
func IsOneOf(address netip.Prefix, all []net.Addr) bool {
	return address.Addr().Is4() && address.IsSingleIP() && slices.ContainsFunc(all, func(a net.Addr) bool {
		other, err := netip.ParsePrefix(a.String())
		return err == nil && !other.IsSingleIP() && other.Contains(address.Addr())
	})
}
