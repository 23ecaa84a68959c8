package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// bridge connects the hosts; it is in control's namespace.
const bridge = "hosts"

// networkUp creates a network namespace for each host and connects them.
func (c *Cluster) networkUp(ctx context.Context) error {
	if err := c.clearNamespaces(ctx); err != nil {
		return err
	}
	if err := c.addNamespace(ctx, control); err != nil {
		return err
	}
	if err := c.ip(ctx, control,
		"link add "+bridge+" type bridge",
		addAddress(c.inFamily(control.address), bridge),
		"link set "+bridge+" up"); err != nil {
		return err
	}
	for _, n := range c.nodes() {
		if err := c.connect(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// connect creates a node's network namespace and its veth link to the bridge.
func (c *Cluster) connect(ctx context.Context, n host) error {
	if err := c.addNamespace(ctx, n); err != nil {
		return err
	}
	if err := c.ip(ctx, control,
		"link add "+n.shortName()+" type veth peer name eth0 address "+hardwareAddress(n)+" netns "+n.namespace,
		"link set "+n.shortName()+" master "+bridge+" up",
		"route replace "+n.pods+" via "+n.address); err != nil {
		return err
	}
	steps := []string{
		addAddress(n.address, "eth0"),
		"link set eth0 up",
		// A route must exist before a Service address can be translated. This route serves no other purpose.
		"route add " + c.anywhere() + " dev eth0",
	}
	for _, other := range c.nodes() {
		if other != n {
			steps = append(steps, "route add "+other.pods+" via "+other.address)
		}
	}
	if err := c.ip(ctx, n, steps...); err != nil {
		return err
	}
	forward := "net.ipv4.ip_forward=1"
	if c.state.snapshot().IPv6 {
		forward = "net.ipv6.conf.all.forwarding=1"
	}
	if _, err := c.inNamespace(ctx, n.namespace, "sysctl", "-qw", forward); err != nil {
		return fmt.Errorf("forward packets in %s: %w", n.namespace, err)
	}
	return nil
}

// addAddress returns the command of ip(8) that gives a link a host's address.
func addAddress(address, link string) string {
	if strings.Contains(address, ":") {
		return "address add " + address + "/112 dev " + link + " nodad"
	}
	return "address add " + address + "/24 dev " + link
}

// AddNetwork connects a node to a further bridge, which it creates if necessary. The node's address is the prefix, such as "10.198.0.",
// and the last byte of its primary address. The link is lost when the node is killed.
func (c *Cluster) AddNetwork(ctx context.Context, node, name, prefix string) (address string, err error) {
	n, err := c.node(node)
	if err != nil {
		return "", err
	}
	address = prefix + n.address[strings.LastIndexByte(n.address, '.')+1:]
	link := name + "-" + strings.TrimPrefix(n.shortName(), "node-")
	if c.ip(ctx, control, "link show "+name) != nil {
		err = c.ip(ctx, control, "link add "+name+" up type bridge")
	}
	if err != nil {
		return "", err
	}
	_ = c.ip(ctx, control, "link delete "+link) // the kernel removes the link of a killed node only after a while
	if err := c.ip(ctx, control,
		"link add "+link+" type veth peer name "+name+" address "+hardwareAddress(n)+" netns "+n.namespace,
		"link set "+link+" master "+name+" up"); err != nil {
		return "", err
	}
	return address, c.ip(ctx, n, "address add "+address+"/24 dev "+name, "link set "+name+" up")
}

// SetCable unplugs a running node's cable, or plugs it in.
func (c *Cluster) SetCable(ctx context.Context, node string, isPlugged bool) error {
	n, err := c.node(node)
	if err != nil {
		return err
	}
	return c.ip(ctx, control, "link set "+n.shortName()+map[bool]string{true: " master " + bridge, false: " nomaster"}[isPlugged])
}

// AddTap connects the device tap0 to the nodes' network, 10.199.0.0/24. It returns the path of the device's network namespace.
func (c *Cluster) AddTap(ctx context.Context) (string, error) {
	return "/run/netns/" + control.namespace, c.ip(ctx, control, "tuntap add tap0 mode tap", "link set tap0 up master "+bridge)
}

// disconnect removes a node's veth link and network namespace.
func (c *Cluster) disconnect(ctx context.Context, n host) error {
	if err := c.ip(ctx, control, "link delete "+n.shortName()); err != nil {
		return err
	}
	return c.removeNamespace(ctx, n.namespace)
}

// hardwareAddress returns a MAC address that is stable across restarts, because the node's neighbours cache it.
func hardwareAddress(n host) string {
	a := netip.MustParseAddr(n.address).As16()
	return fmt.Sprintf("02:00:%02x:%02x:%02x:%02x", a[12], a[13], a[14], a[15])
}

// ip runs commands of ip(8) in a host's network.
func (c *Cluster) ip(ctx context.Context, in host, steps ...string) error {
	for _, step := range steps {
		if _, err := c.Runner.Run(ctx, command.Cmd{Name: "ip", Args: append([]string{"-n", in.namespace}, strings.Fields(step)...)}); err != nil {
			return fmt.Errorf("set up the network of %s: %w", in.name, err)
		}
	}
	return nil
}

func (c *Cluster) addNamespace(ctx context.Context, of host) error {
	if err := c.state.update(func(s *stateData) { s.Namespaces = append(s.Namespaces, of.namespace) }); err != nil {
		return err
	}
	if _, err := c.Runner.Run(ctx, command.Cmd{Name: "ip", Args: []string{"netns", "add", of.namespace}}); err != nil {
		return fmt.Errorf("make network namespace of %s: %w", of.name, err)
	}
	return c.ip(ctx, of, "link set lo up")
}

// networkDown removes the recorded namespaces, and with them their links.
func (c *Cluster) networkDown(ctx context.Context) error {
	for _, namespace := range c.state.snapshot().Namespaces {
		if err := c.removeNamespace(ctx, namespace); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) removeNamespace(ctx context.Context, namespace string) error {
	if _, err := os.Stat("/run/netns/" + namespace); err == nil {
		if _, err := c.Runner.Run(ctx, command.Cmd{Name: "ip", Args: []string{"netns", "delete", namespace}}); err != nil {
			return fmt.Errorf("remove network namespace: %w", err)
		}
	}
	return c.state.update(func(s *stateData) {
		s.Namespaces = slices.DeleteFunc(s.Namespaces, func(n string) bool { return n == namespace })
	})
}

// inNamespace runs a program in a network namespace. It avoids `ip netns exec`, which also creates a mount namespace that would pin mounts.
func (c *Cluster) inNamespace(ctx context.Context, namespace string, argv ...string) (command.Result, error) {
	return c.Runner.Run(ctx, command.Cmd{Name: "nsenter", Args: append([]string{"--net=/run/netns/" + namespace, "--"}, argv...)})
}
