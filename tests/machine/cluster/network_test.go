package cluster

import (
	"fmt"
	"os/exec"
	"strings"
)

// ip runs commands of ip(8) in the holder's network namespace.
func (h *holder) ip(commands ...string) error {
	cmd := exec.Command("nsenter", "--target", h.pid(), "--net", "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}

func (l *lab) ip(h *holder, commands ...string) {
	l.t.Helper()
	l.must(h.ip(commands...))
}

// connect sets up the network of a machine that has just booted. The MAC address is fixed, so the peers' ARP caches stay valid.
func (m *machine) connect() {
	m.lab.t.Helper()
	m.lab.ip(m.lab.network, fmt.Sprintf("link add name %s up master bridge type veth peer name eth0 address %s netns %s",
		m.name, m.mac(), m.boot.pid()))
	m.lab.ip(m.boot, "link set lo up", "link set eth0 up", "address add "+m.address+"/24 dev eth0",
		"rule add pref 100 lookup local", "rule delete pref 0") // the rules of block must precede local delivery
	for port := range m.blocked {
		m.lab.ip(m.boot, "rule add "+blockRule(port))
	}
}

func (m *machine) mac() string { return fmt.Sprintf("02:00:00:00:00:%02x", m.number) }

// cut disconnects the machine at the switch. The machine keeps its link and its address.
func (m *machine) cut() {
	m.lab.t.Helper()
	m.lab.wasCut = true
	m.setPort("nomaster")
}

// mend reverses cut.
func (m *machine) mend() { m.lab.t.Helper(); m.setPort("master bridge") }

func (m *machine) setPort(setting string) {
	m.lab.t.Helper()
	if m.boot != nil {
		m.lab.ip(m.lab.network, "link set "+m.name+" "+setting)
	}
}

// setAddress replaces the machine's address with another one, in a /24 network. The machine may be off.
func (m *machine) setAddress(ip string) {
	m.lab.t.Helper()
	if m.boot != nil {
		m.lab.wasCut = true
		m.lab.ip(m.boot, "address delete "+m.address+"/24 dev eth0", "address add "+ip+"/24 dev eth0")
	}
	m.address = ip
}

// block drops the packets that other machines send to a TCP port, as a firewall does: new connections time out, and established ones
// stall. The machine itself still reaches the port.
func (m *machine) block(port int) {
	m.lab.t.Helper()
	if m.boot != nil && !m.blocked[port] {
		m.lab.ip(m.boot, "rule add "+blockRule(port))
	}
	m.blocked[port] = true
}

func (m *machine) unblock(port int) {
	m.lab.t.Helper()
	if m.boot != nil && m.blocked[port] {
		m.lab.ip(m.boot, "rule delete "+blockRule(port))
	}
	delete(m.blocked, port)
}

func blockRule(port int) string {
	return fmt.Sprintf("pref 10 iif eth0 ipproto tcp dport %d blackhole", port)
}
