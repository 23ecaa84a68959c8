package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// host is one machine of the cluster's network.
type host struct {
	name              string
	namespace         string // its network namespace
	address           string
	pods              string // the network of its pods
	tainted, readOnly bool
}

// Names of the nodes. A smaller cluster has the first ones.
const (
	NodeA = "node-a"
	NodeB = "node-b"
	NodeC = "node-c"
	NodeD = "node-d"
	// LongNode does not fit a label.
	LongNode = NodeC + ".storage.production.frankfurt.datacenter.holdfast.example.internal"
)

// control runs the control plane, Ceph, and the bridge that connects all hosts. It is not a node, so that tests can kill any node.
var control = host{name: "control", namespace: "hfk-control", address: "10.199.0.254"}

// allNodes lists the possible nodes. A two-node cluster uses the first two.
var allNodes = []host{
	{name: NodeA, namespace: "hfk-a", address: "10.199.0.1", pods: "10.244.1.0/24"},
	{name: NodeB, namespace: "hfk-b", address: "10.199.0.2", pods: "10.244.2.0/24"},
	{name: NodeC, namespace: "hfk-c", address: "10.199.0.3", pods: "10.244.3.0/24"},
	{name: NodeD, namespace: "hfk-d", address: "10.199.0.4", pods: "10.244.4.0/24"},
}

const fewestNodes = 2

// taintKey is the key of a tainted node's NoSchedule taint.
const taintKey = "dedicated"

func (c *Cluster) nodes() []host {
	state, nodes := c.state.snapshot(), slices.Clone(allNodes)
	if state.Unlike {
		nodes[0].tainted, nodes[1].readOnly, nodes[2].name = true, true, LongNode
	}
	for i, n := range nodes {
		nodes[i].address, nodes[i].pods = c.inFamily(n.address), c.inFamily(n.pods)
	}
	return nodes[:state.Nodes]
}

// inFamily returns an IPv4 address or CIDR, or its counterpart in an IPv6 cluster: 10.244.1.0/24 becomes fd10:244::1:0/112.
func (c *Cluster) inFamily(ipv4 string) string {
	if !c.state.snapshot().IPv6 {
		return ipv4
	}
	address, bits, isCIDR := strings.Cut(ipv4, "/")
	b := netip.MustParseAddr(address).As4()
	address = netip.MustParseAddr(fmt.Sprintf("fd%02d:%d::%d:%d", b[0], b[1], b[2], b[3])).String()
	if isCIDR {
		return address + map[string]string{"16": "/108", "24": "/112"}[bits]
	}
	return address
}

// NodeNames returns the names of the nodes that the cluster was started with.
func (c *Cluster) NodeNames() []string {
	var names []string
	for _, n := range c.nodes() {
		names = append(names, n.name)
	}
	return names
}

func (c *Cluster) node(name string) (host, error) {
	nodes := c.nodes()
	i := slices.IndexFunc(nodes, func(n host) bool { return n.name == name })
	if i < 0 {
		return host{}, fmt.Errorf("the cluster has no node %q; it has %v", name, c.NodeNames())
	}
	return nodes[i], nil
}

// shortName is the first part of the host's name, which fits a host name, a label and the name of a network interface.
func (h host) shortName() string {
	short, _, _ := strings.Cut(h.name, ".")
	return short
}

// anywhere returns the CIDR of the default route.
func (c *Cluster) anywhere() string {
	if c.state.snapshot().IPv6 {
		return "::/0"
	}
	return "0.0.0.0/0"
}
