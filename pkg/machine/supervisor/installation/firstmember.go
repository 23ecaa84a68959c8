package installation

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/share/floatingip"
)

// IsLoopback reports whether only this machine can reach an IP address.
func IsLoopback(address string) bool { return net.ParseIP(address).IsLoopback() }

// FirstRoster describes a cluster of one machine.
func (s *State) FirstRoster(key string, supervisorPort int) *roster.Roster {
	me := roster.Machine{Name: s.NodeName, Address: s.Address, Key: key, First: true, Ports: roster.Ports{
		Supervisor: supervisorPort, Coordinator: s.Coordinators[0].Port, MonitorV2: s.Mons[0].V2, MonitorV1: s.Mons[0].V1,
		Low: s.PortLow, High: s.PortHigh,
	}}
	r := &roster.Roster{
		Format: roster.Format, Version: roster.Version{Revision: 1}, Ceph: daemon.Cluster{FSID: s.FSID, Formed: true},
		Machines: []roster.Machine{me}, Managers: []string{me.Name}, MetadataServers: []string{me.Name},
	}
	r.SetEncrypted(s.Encrypted)
	for _, m := range s.Mons {
		r.Ceph.Monitors = append(r.Ceph.Monitors, daemon.Monitor{ID: m.ID, Node: me.Name, Address: me.Address, V2: m.V2, V1: m.V1})
		r.Ceph.Last = m.ID
	}
	for i, c := range s.Coordinators {
		one := roster.Coordinator{Name: c.Name, Machine: me.Name, Address: me.At(c.Port)}
		if i < len(s.Mons) {
			one.Monitor = s.Mons[i].ID
		}
		r.Coordinators = append(r.Coordinators, one)
	}
	return r
}

// NetworkAddress returns the address of the interface with the default route, or else the machine's only address.
func NetworkAddress(v6 bool) (address, name string, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return "", "", fmt.Errorf("list this machine's interfaces: %w", err)
	}
	routed := listen.DefaultInterfaces()
	var found []string
	for _, i := range interfaces {
		addresses, _ := i.Addrs() // the interface may be gone
		for _, a := range addresses {
			prefix, err := netip.ParsePrefix(a.String())
			if ip := prefix.Addr(); err != nil || i.Flags&net.FlagUp == 0 || !ip.IsGlobalUnicast() || ip.Is6() != v6 {
				continue
			}
			if floatingip.IsOneOf(prefix, addresses) {
				continue
			}
			address, name = prefix.Addr().String(), i.Name
			if slices.Contains(routed, i.Index) {
				return address, name, nil
			}
			found = append(found, address+" ("+name+")")
		}
	}
	switch len(found) {
	case 0:
		return "", "", fault.New(fault.Precondition, "this machine has no network address that other machines could reach")
	case 1:
		return address, name, nil
	}
	return "", "", fault.New(fault.Precondition, "this machine has several addresses, so choose one with --ceph-addr: %s",
		strings.Join(found, ", "))
}

// IsNeededBy reports whether a volume was attached before the cluster moved.
func (k KeptAddress) IsNeededBy(attachers []process.Process) bool {
	return slices.ContainsFunc(attachers, func(p process.Process) bool { return p.Age() > time.Since(k.Since)-time.Second })
}
