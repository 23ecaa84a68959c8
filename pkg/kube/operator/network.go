package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// checkSameNetwork refuses network settings that differ from those of the existing cluster. The API server cannot check that if the
// CephCluster was deleted and created again.
func checkSameNetwork(known daemon.Cluster, network v1alpha1.Network) error {
	const fixed = "spec.network.connections.%s: the cluster was created with %v, which cannot be changed: restore the previous value"
	switch {
	case known.Encrypted != network.Connections.Encryption.IsEnabledOr(known.Encrypted):
		return fault.New(fault.Precondition, "spec.network.connections.encryption.enabled: the cluster was created with %v, which cannot be "+
			"changed: remove the field", known.Encrypted)
	case known.Msgr2Only != network.Connections.RequireMsgr2 && !known.Encrypted:
		return fault.New(fault.Precondition, fixed, "requireMsgr2", known.Msgr2Only)
	case known.HostNetwork != (network.Provider == v1alpha1.HostNetwork):
		return fault.New(fault.Precondition, "spec.network.provider: the monitors' addresses are on a different network, "+
			"and the network cannot be changed: restore the previous value")
	}
	return nil
}

// checkRanges refuses an invalid address range before a daemon is restarted with it.
func checkRanges(ranges v1alpha1.AddressRanges) error {
	_, public := daemon.ParseRanges(ranges.Public)
	_, cluster := daemon.ParseRanges(ranges.Cluster)
	if err := cmp.Or(public, cluster); err != nil {
		return fmt.Errorf("spec.network.addressRanges: %w", err)
	}
	return nil
}

// familyOf returns the IP family of an address or a CIDR.
func familyOf(address string) string {
	if strings.Contains(address, ":") {
		return "IPv6"
	}
	return "IPv4"
}

// checkFamily refuses settings that contradict the IP family of the daemons. That is the family of the monitors. In a new cluster, it is
// the family of the public range, or else of the nodes' primary addresses, which pods and Services share.
func checkFamily(network v1alpha1.Network, monitors []daemon.Monitor, nodes []decide.Node) error {
	var family, source string
	ranges := network.Ranges()
	switch i := slices.IndexFunc(nodes, func(n decide.Node) bool { return n.Address != "" }); {
	case len(monitors) > 0:
		family, source = familyOf(monitors[0].Address), "the monitors' addresses, which cannot be changed"
	case len(ranges.Public) > 0:
		family, source = familyOf(ranges.Public[0]), "addressRanges.public"
	case i >= 0:
		family, source = familyOf(nodes[i].Address),
			"the nodes' primary addresses (to use the other IP family, set provider: host and addressRanges)"
	default:
		return nil
	}
	if network.IPFamily != "" && network.IPFamily != family {
		return fault.New(fault.Precondition, "spec.network.ipFamily is %s, but the daemons use %s, which is determined by %s",
			network.IPFamily, family, source)
	}
	for _, cidr := range slices.Concat(ranges.Public, ranges.Cluster) {
		if familyOf(cidr) != family {
			return fault.New(fault.Precondition, "spec.network.addressRanges has %s, but the daemons use %s, which is determined by %s",
				cidr, family, source)
		}
	}
	return nil
}

// monitorsOutsideRanges warns of the monitors that were created before the public network was set.
func monitorsOutsideRanges(ranges v1alpha1.AddressRanges, monitors []daemon.Monitor) (warnings []string) {
	public, _ := daemon.ParseRanges(ranges.Public) // checkRanges reports the error
	for _, m := range monitors {
		if len(public) > 0 && public.Pick(m.Address) == "" {
			warnings = append(warnings, fmt.Sprintf("spec.network.addressRanges.public: mon.%s keeps its address %s until it is replaced, "+
				"so clients must also reach that address", m.ID, m.Address))
		}
	}
	return warnings
}
