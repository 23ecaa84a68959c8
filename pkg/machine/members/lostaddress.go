package members

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// ResetConnectionsOfLostAddresses resets the connections of some processes whose local address the machine no longer has, and returns
// their number. TCP would retransmit on them for 15 minutes, but Ceph's clients connect again after a reset. pids is called only if
// there is such a connection.
func ResetConnectionsOfLostAddresses(isLost func(address string) bool, pids func() ([]int, error)) (reset int, err error) {
	v4, err := establishedSockets(unix.AF_INET)
	v6, _ := establishedSockets(unix.AF_INET6) // the kernel may lack IPv6
	lost, byLink := map[netip.Addr]bool{}, map[string]socket{}
	for _, s := range append(v4, v6...) {
		ip := s.local().Addr()
		if _, isKnown := lost[ip]; !isKnown {
			lost[ip] = !ip.IsLinkLocalUnicast() && isLost(ip.String())
		}
		if lost[ip] {
			byLink[fmt.Sprintf("socket:[%d]", s.Inode)] = s
		}
	}
	if len(byLink) == 0 {
		return 0, err
	}
	owners, err := pids()
	for _, pid := range owners {
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // fails only for a bad pattern
		for _, path := range descriptors {
			link, _ := os.Readlink(path) // it may have been closed
			if s, isLost := byLink[link]; isLost {
				reset, err = reset+1, errors.Join(err, s.reset())
			}
		}
	}
	return reset, err
}
