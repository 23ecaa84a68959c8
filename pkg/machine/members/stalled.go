package members

import (
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// stalledAfter is the number of retransmissions in a row after which a connection counts as stalled. On a LAN, they take 6 seconds.
const stalledAfter = 5

// ResetStalledConnections resets this machine's connections from or to a monitor that have stalled, if the machine at their other end
// responds. It returns their remote addresses.
//
// TCP doubles its pause after each retransmission, up to two minutes. For that long, a monitor does not notice that a machine is back
// after a power cut or a network failure. It also takes the new connections of a restarted monitor for stale ones
// (ProtocolV2::handle_existing_connection). If only one of two monitors is in that state, each election forms a different quorum, and the
// monitors serve no clients. After a reset, monitors continue their session, and their clients open a new one.
func ResetStalledConnections(monitors []daemon.Monitor, responding []string) (reset []netip.AddrPort, err error) {
	filter := newStallFilter(monitors, responding)
	for _, family := range filter.families() {
		sockets, listErr := establishedSockets(family)
		err = errors.Join(err, listErr)
		for _, s := range sockets {
			if !filter.matches(s) {
				continue
			}
			if failure := s.reset(); failure != nil {
				err = errors.Join(err, failure)
			} else {
				reset = append(reset, s.remote())
			}
		}
	}
	return reset, err
}

type stallFilter struct {
	monitors   []netip.AddrPort
	responding []netip.Addr
}

func newStallFilter(monitors []daemon.Monitor, responding []string) (f stallFilter) {
	for _, m := range monitors {
		if ip, err := netip.ParseAddr(m.Address); err == nil {
			d := m.Daemon()
			f.monitors = append(f.monitors, netip.AddrPortFrom(ip, uint16(d.V2)), netip.AddrPortFrom(ip, uint16(d.V1)))
		}
	}
	for _, address := range responding {
		if ip, err := netip.ParseAddr(address); err == nil {
			f.responding = append(f.responding, ip)
		}
	}
	return f
}

func (f stallFilter) families() (list []uint8) {
	if slices.ContainsFunc(f.responding, netip.Addr.Is4) {
		list = append(list, unix.AF_INET)
	}
	if slices.ContainsFunc(f.responding, netip.Addr.Is6) {
		list = append(list, unix.AF_INET6)
	}
	return list
}

func (f stallFilter) matches(s socket) bool {
	isWaiting := s.Timer == retransmitTimer || s.Timer == probeTimer // TCP probes if it could not send at all, as without a route
	return isWaiting && s.Retransmissions >= stalledAfter && slices.Contains(f.responding, s.remote().Addr()) &&
		(slices.Contains(f.monitors, s.local()) || slices.Contains(f.monitors, s.remote()))
}
