package coordinatorapi

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// DNSPrefix marks an address that is a DNS name whose SRV records list the coordinators: "srv:_coordinator._tcp.holdfast.example.org".
const DNSPrefix = "srv:"

// Named describes a coordinator that was found in an SRV record.
type Named struct {
	Name    string // the first label of the record's target, as in a StatefulSet
	Address string // host:port
}

// Lookup returns the SRV records of a name, sorted by coordinator. It returns fault.Unavailable if DNS does not respond or has no records.
func Lookup(ctx context.Context, resolver *net.Resolver, name string) ([]Named, error) {
	_, records, err := resolver.LookupSRV(ctx, "", "", name)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "look up coordinators: %w", err)
	}
	var list []Named
	for _, r := range records {
		host := strings.TrimSuffix(r.Target, ".")
		label, _, _ := strings.Cut(host, ".")
		list = append(list, Named{Name: label, Address: net.JoinHostPort(host, strconv.Itoa(int(r.Port)))})
	}
	slices.SortFunc(list, func(a, b Named) int { return strings.Compare(a.Name, b.Name) })
	return list, nil
}
