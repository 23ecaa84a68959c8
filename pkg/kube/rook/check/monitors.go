package check

import (
	"maps"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func (c *check) checkMonitors() {
	quorum, listed := c.ceph.quorum, c.endpoints()
	monitors := quorum.Map.Monitors
	if quorum.Map.Stretched {
		c.refuse(Unsupported, "the monitors", copyInstead, "they are in stretch mode")
	}
	if !slices.Contains([]int{1, 3, 5}, len(monitors)) {
		c.refuse(Preparation, "the monitors", "set spec.mon.count of Rook's CephCluster to 3 or 5, and wait for Rook", "there are %d",
			len(monitors))
	}
	effect := "clients may pause for a few seconds"
	if len(monitors) == 1 {
		effect = "it is the only monitor, so no client can connect until it is back"
	}
	for _, m := range monitors {
		name := "mon." + m.ID
		d, found := c.daemon("mon", m.ID)
		switch ip, _, _ := net.SplitHostPort(listed[m.ID]); {
		case !slices.Contains(quorum.Members, m.ID):
			c.refuse(Unhealthy, name, letRookWork, "it is not in the quorum")
		case !found:
			c.refuse(Unsupported, name, copyInstead, "it has no Deployment, so it runs outside of Rook")
		case ip != m.Addresses.IP():
			c.refuse(Unrecognized, name, letRookWork, "its address %s is not the one in the ConfigMap %s", m.Addresses.IP(), endpointsName)
		}
		if found {
			c.Restarts = append(c.Restarts, Restart{name, c.checkMonitor(m, d), effect})
		}
		delete(listed, m.ID)
	}
	for _, d := range c.daemons("mon") {
		if !slices.ContainsFunc(monitors, func(m commands.Monitor) bool { return m.ID == d.daemonID() }) {
			listed[d.daemonID()] = ""
		}
	}
	for _, id := range slices.Sorted(maps.Keys(listed)) {
		c.refuse(Unhealthy, "mon."+id, letRookWork, "Rook has this monitor, and Ceph does not")
	}
}

// checkMonitor returns the monitor's node.
func (c *check) checkMonitor(m commands.Monitor, d deployment) string {
	name := "mon." + m.ID
	if d.usesClaim() {
		c.refuse(Unsupported, name, copyInstead, "its store is on a PersistentVolumeClaim")
		return ""
	}
	if !strings.HasSuffix(storeOf(d), "/mon-"+m.ID+"/data") {
		c.refuse(Unrecognized, name, copyInstead, "its store is not in the node's directory mon-%s/data", m.ID)
	}
	for _, a := range m.Addresses.List {
		if _, port, _ := net.SplitHostPort(a.Address); port != map[string]string{"v1": "6789", "v2": "3300"}[a.Protocol] {
			c.refuse(Unrecognized, name, copyInstead, "it listens on %s:%s, which is not Ceph's usual port", a.Protocol, a.Address)
		}
	}
	hasAddress := func(s service) bool {
		return s.Metadata.Name == "rook-ceph-mon-"+m.ID && s.Spec.ClusterIP == m.Addresses.IP()
	}
	if !d.pod().HostNetwork && c.services != nil && !slices.ContainsFunc(c.services, hasAddress) {
		c.refuse(Unrecognized, name, letRookWork, "its address %s is not that of the Service rook-ceph-mon-%s", m.Addresses.IP(), m.ID)
	}
	if onHost := c.rookCluster().onHostNetwork(); d.pod().HostNetwork != onHost {
		c.refuse(Unhealthy, name, "let Rook replace the monitors, as it does after a change of spec.network",
			"it is not on the network that the CephCluster names")
	}
	return c.nodeOf(d)
}

// storeOf returns the directory of a monitor's store on its node, or "".
func storeOf(d deployment) string {
	for _, v := range d.pod().Volumes {
		if v.Name == "ceph-daemon-data" && v.HostPath != nil {
			return path.Clean(v.HostPath.Path)
		}
	}
	return ""
}
