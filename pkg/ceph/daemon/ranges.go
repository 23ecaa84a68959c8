package daemon

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Ranges are the address ranges of one of Ceph's networks, in order of preference.
type Ranges []netip.Prefix

// ParseRanges parses CIDRs, such as 10.1.0.0/24.
func ParseRanges(cidrs []string) (ranges Ranges, err error) {
	for _, text := range cidrs {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fault.New(fault.Invalid, "%q is not a CIDR: want an address and a prefix length, such as 10.1.0.0/24", text)
		}
		ranges = append(ranges, prefix)
	}
	return ranges, nil
}

func (r Ranges) String() string {
	list := make([]string, len(r))
	for i, prefix := range r {
		list[i] = prefix.String()
	}
	return strings.Join(list, ",")
}

// Pick returns the first address in the first range that contains one, or "".
func (r Ranges) Pick(addresses ...string) string {
	for _, prefix := range r {
		if i := slices.IndexFunc(addresses, func(text string) bool {
			address, err := netip.ParseAddr(text)
			return err == nil && prefix.Contains(address)
		}); i >= 0 {
			return addresses[i]
		}
	}
	return ""
}

// Local returns this machine's address in the ranges, or primary if there are no ranges. Within a range it prefers primary. An address
// with a full-length mask comes last, because load balancers move such addresses between machines.
func (r Ranges) Local(primary string) (string, error) {
	if len(r) == 0 {
		return primary, nil
	}
	assigned, err := net.InterfaceAddrs()
	if err != nil {
		return "", fmt.Errorf("list the addresses of this machine: %w", err)
	}
	addresses, floating := []string{primary}, []string{}
	for _, a := range assigned {
		switch prefix, err := netip.ParsePrefix(a.String()); {
		case err != nil:
		case prefix.IsSingleIP():
			floating = append(floating, prefix.Addr().String())
		default:
			addresses = append(addresses, prefix.Addr().String())
		}
	}
	if address := r.Pick(append(addresses, floating...)...); address != "" {
		return address, nil
	}
	return "", fault.New(fault.Precondition, "this node has no address in %s: add one, or change spec.network.addressRanges", r)
}
