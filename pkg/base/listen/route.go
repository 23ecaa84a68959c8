package listen

import "github.com/vishvananda/netlink"

// DefaultInterfaces returns the indexes of the interfaces that have a default route for IPv4. It returns none if the routes cannot be read.
func DefaultInterfaces() (indexes []int) {
	routes, _ := netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{}, netlink.RT_FILTER_DST) // no destination means the default
	for _, r := range routes {
		indexes = append(indexes, r.LinkIndex)
		for _, hop := range r.MultiPath {
			indexes = append(indexes, hop.LinkIndex)
		}
	}
	return indexes
}
