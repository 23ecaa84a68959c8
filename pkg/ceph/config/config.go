package config

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// Config is the configuration of one cluster's daemons.
type Config struct {
	Ceph     Version // the installed version
	FSID     string
	Paths    Paths
	Address  string // the IP that all daemons listen on
	Monitors []Monitor
	PortLow  int // the port range for all daemons except monitors
	PortHigh int
	OSDs     int
	OSDSize  storage.Bytes // size of a file-backed OSD
	NodeName string        // the name of the host bucket in CRUSH
	// Encrypted makes daemons accept only encrypted connections.
	Encrypted bool
	// Msgr2Only turns off the v1 protocol of daemons in containers. Encrypted implies it.
	Msgr2Only bool
	Gateway   Ref // the S3 gateway; zero for none
	// Machines is true if the cluster may span several machines. Monitors then lists those of all machines.
	Machines bool
}

// Monitor is a monitor's address, with one port for messenger v2 and one for v1, which kernels before 5.11 need.
type Monitor struct {
	Ref     Ref
	Address string // if empty, the address that all daemons share
	V2, V1  int
	// Former is an IP address at which the monitor also accepts v2 connections, from clients that know only that address.
	Former string
}

// Addresses returns the monitor's addresses as ceph.conf and monmaptool write them.
func (c Config) Addresses(m Monitor) string {
	address := cmp.Or(m.Address, c.Address)
	if c.Msgr2Only || c.Encrypted && !c.Machines { // v1 has no encryption; the monitors of members keep their ports when the setting changes
		return fmt.Sprintf("[v2:%s]", hostPort(address, m.V2))
	}
	if m.Former != "" { // last, because clients use the first address; only v2, because kernels refuse two addresses of their protocol
		return fmt.Sprintf("[v2:%s,v1:%s,v2:%s]", hostPort(address, m.V2), hostPort(address, m.V1), hostPort(m.Former, m.V2))
	}
	return fmt.Sprintf("[v2:%s,v1:%s]", hostPort(address, m.V2), hostPort(address, m.V1))
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// MonitorAddresses returns both addresses of every monitor, with protocol prefixes. On a non-default port a client cannot distinguish v1
// from v2, and trying the wrong one costs seconds.
func (c Config) MonitorAddresses() []string {
	var list []string
	for _, m := range c.Monitors {
		list = append(list, c.Addresses(m))
	}
	return list
}

// Copies returns the replication settings for new pools. The number of copies can be raised later, when OSDs or hosts are added (see
// placement.Raise).
func (c Config) Copies() placement.Copies { return placement.CopiesFor([]int{c.OSDs}) }

// CephConf renders ceph.conf.
func (c Config) CephConf() string {
	gateway := ""
	if g := c.Gateway; g != (Ref{}) {
		gateway = strings.NewReplacer("{dir}", c.Paths.Dir, "{entity}", g.Entity(), "{name}", g.Name()).Replace(gatewayTemplate)
	}
	var hosts, ids []string
	for _, m := range c.Monitors {
		hosts = append(hosts, c.Addresses(m))
		ids = append(ids, m.Ref.ID)
	}
	scale := oneMachine
	if c.Machines {
		scale = severalMachines
	}
	if c.Encrypted {
		scale.global += "# holdfast network encrypt\nms bind msgr1 = false\n" + secureModeConf
	}
	return strings.NewReplacer(
		"{fsid}", c.FSID,
		"{dir}", c.Paths.Dir,
		"{hosts}", strings.Join(hosts, ","),
		"{ids}", strings.Join(ids, ","),
		"{addr}", c.Address,
		"{low}", strconv.Itoa(c.PortLow),
		"{high}", strconv.Itoa(c.PortHigh),
		"{size}", strconv.Itoa(c.Copies().Size),
		"{minsize}", strconv.Itoa(c.Copies().MinSize),
		"{sizeone}", strconv.FormatBool(c.OSDs == 1),
		"{osdbytes}", strconv.FormatInt(int64(c.OSDSize), 10),
		"{node}", c.NodeName,
	).Replace(scale.template()) + gateway + c.monitorSections()
}

// monitorSections gives each monitor its ports. A monitor that is not in its own monitor map yet would take Ceph's default ports.
func (c Config) monitorSections() string {
	if !c.Machines {
		return ""
	}
	var text strings.Builder
	for _, m := range c.Monitors {
		fmt.Fprintf(&text, "\n[%s]\npublic addrv = %s\n", m.Ref.Name(), c.Addresses(m))
	}
	return text.String()
}
