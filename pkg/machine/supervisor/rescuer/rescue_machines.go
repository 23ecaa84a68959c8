package rescuer

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

const rejoinAdvice = "run `holdfast invite` there and `holdfast join` here, which takes this machine's OSDs back"

// machinesOfOSDs returns the last addresses of the cluster's OSDs, by machine. It returns nil for a cluster of one machine.
func (r *rescuer) machinesOfOSDs() map[string][]netip.AddrPort {
	machines := map[string][]netip.AddrPort{}
	for _, o := range r.members() {
		host := hostOf(r.tree, o.ID)
		for _, a := range o.Addresses.List {
			if address, err := netip.ParseAddrPort(a.Address); err == nil && host != "" {
				machines[host] = append(machines[host], address)
			}
		}
	}
	if len(machines) < 2 {
		return nil
	}
	return machines
}

// checkOtherMachinesAreOff looks for Ceph at the OSDs' last addresses, and at the port that a monitor has by default.
func (r *rescuer) checkOtherMachinesAreOff(ctx context.Context) error {
	var addresses []string
	owners := map[string]string{}
	for name, list := range r.machinesOfOSDs() {
		for _, a := range list {
			if !installation.IsAddressLost(a.Addr().String()) { // this machine's daemons were checked by their processes
				continue
			}
			for _, port := range []uint16{a.Port(), a.Port() / installation.PortBlock * installation.PortBlock} {
				address := netip.AddrPortFrom(a.Addr(), port).String()
				addresses, owners[address] = append(addresses, address), name
			}
		}
	}
	if at := members.FindCeph(ctx, slices.Compact(slices.Sorted(slices.Values(addresses)))); at != "" {
		return fault.New(fault.Precondition, "nothing was changed, because the cluster has several machines, and %s still runs it at %s. "+
			"A rescue would create a second cluster. Instead, %s. If no machine has a monitor left, stop them all first",
			owners[at], at, rejoinAdvice)
	}
	return nil
}

// otherMachinesWarning returns "" for a cluster of one machine.
func (r *rescuer) otherMachinesWarning() string {
	machines := r.machinesOfOSDs()
	if machines == nil {
		return ""
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(machines)) {
		names = append(names, fmt.Sprintf("%s (%s)", name, machines[name][0].Addr()))
	}
	return fmt.Sprintf("the cluster had several machines: %s. None of the others responds. If one can be started, do not rescue: %s. "+
		"After a rescue, never start the others again", strings.Join(names, ", "), rejoinAdvice)
}
