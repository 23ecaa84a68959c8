package preflight

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// ParsePeer reads the address of another machine.
func ParsePeer(text string) (netip.Addr, error) {
	peer, err := netip.ParseAddr(text)
	if err != nil || peer.IsUnspecified() || peer.IsMulticast() || peer == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
		return netip.Addr{}, fault.New(fault.Invalid, "%q is not the IP address of a machine", text)
	}
	return peer.Unmap(), nil
}

// route holds the result of probing the network path to a peer.
type route struct {
	mtu            int  // the MTU of the outgoing interface
	largestPassed  int  // size of the largest packet that got a reply; 0: none
	tooBigReported bool // a router reported that larger packets do not fit
}

func judgeRoute(peer netip.Addr, r route) Finding {
	check := "mtu to " + peer.String()
	found := fmt.Sprintf("the local MTU is %d bytes, but only packets of up to %d bytes reach the peer", r.mtu, r.largestPassed)
	switch {
	case r.largestPassed == 0:
		return Finding{check, Unknown, "no response to pings", "check the address, and that firewalls let ICMP through"}
	case r.largestPassed >= r.mtu:
		return Finding{check, OK, fmt.Sprintf("full-size packets of %d bytes reach the peer", r.mtu), ""}
	case r.tooBigReported:
		return Finding{
			check, Warning, found, fmt.Sprintf("set the MTU of both machines to %d; until then each connection has to discover the path MTU",
				r.largestPassed),
		}
	}
	return Finding{
		check, Blocker, found,
		"set the same MTU on both machines and all switches between them: larger packets are silently dropped, and connections can hang",
	}
}

const (
	minPacketSize = 68 // in bytes; every network carries a packet of this size
	vlanTag       = 4  // in bytes; with an MTU of 1500, machines accept 1504 bytes
)

// measure determines the largest packet that reaches the peer unfragmented, by sending pings with fragmentation disabled.
func measure(ctx context.Context, peer netip.Addr) (route, error) {
	mtu, err := mtuTowards(ctx, peer)
	if err != nil {
		return route{}, err
	}
	p, err := newPinger(peer)
	if err != nil {
		return route{}, err
	}
	defer unix.Close(p.fd)
	r := route{mtu: mtu}
	start := time.Now()
	if !p.reaches(ctx, minPacketSize) {
		return r, ctx.Err()
	}
	p.timeout = min(max(10*time.Since(start), 200*time.Millisecond), p.timeout)
	if p.reaches(ctx, mtu) {
		r.largestPassed = mtu
		return r, nil
	}
	low, high := minPacketSize, mtu // a packet of size low arrives; one of size high does not
	for high-low > 1 && ctx.Err() == nil {
		if middle := (low + high) / 2; p.reaches(ctx, middle) {
			low = middle
		} else {
			high = middle
		}
	}
	r.largestPassed, r.tooBigReported = low, p.tooBigReported
	if !r.tooBigReported && low%10 == vlanTag {
		r.largestPassed -= vlanTag
	}
	return r, ctx.Err()
}

// mtuTowards returns the MTU of the interface that leads to the peer. Connecting a UDP socket sends nothing.
func mtuTowards(ctx context.Context, peer netip.Addr) (int, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "udp", netip.AddrPortFrom(peer, 9).String())
	if err != nil {
		return 0, fmt.Errorf("find a route to %s: %w", peer, err)
	}
	defer conn.Close()
	from := conn.LocalAddr().(*net.UDPAddr).IP
	interfaces, err := net.Interfaces()
	if err != nil {
		return 0, fmt.Errorf("list network interfaces: %w", err)
	}
	for _, i := range interfaces {
		addresses, _ := i.Addrs() // the interface may have disappeared meanwhile
		if slices.ContainsFunc(addresses, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(from) }) {
			return i.MTU, nil
		}
	}
	return 0, fault.New(fault.NotFound, "no interface has the address %s, the source address for packets to %s", from, peer)
}

// pinger sends ICMP echo requests that no machine on the way may fragment.
type pinger struct {
	fd             int
	request        icmp.Type
	reply          icmp.Type
	header         int // bytes of the IP and ICMP headers
	raw            bool
	id, seq        int
	timeout        time.Duration
	tooBigReported bool
}

func newPinger(peer netip.Addr) (*pinger, error) {
	p := &pinger{request: ipv4.ICMPTypeEcho, reply: ipv4.ICMPTypeEchoReply, header: 20 + 8, id: unix.Getpid() & 0xffff, timeout: time.Second}
	family, protocol := unix.AF_INET, unix.IPPROTO_ICMP
	level, option, value := unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE // never fragment, and ignore the cached path MTU
	var address unix.Sockaddr = &unix.SockaddrInet4{Addr: [4]byte(peer.AsSlice())}
	if peer.Is6() {
		p.request, p.reply, p.header = ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply, 40+8
		family, protocol = unix.AF_INET6, unix.IPPROTO_ICMPV6
		level, option, value = unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE
		address = &unix.SockaddrInet6{Addr: peer.As16(), ZoneId: zone(peer)}
	}
	var err error
	p.fd, err = unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, protocol) // for groups in net.ipv4.ping_group_range
	if errors.Is(err, unix.EACCES) {
		p.raw = true
		p.fd, err = unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC, protocol)
	}
	if err != nil {
		return nil, fmt.Errorf("open a socket for pings: %w", err)
	}
	if err = unix.SetsockoptInt(p.fd, level, option, value); err == nil && peer.Is6() {
		err = unix.SetsockoptInt(p.fd, level, unix.IPV6_RECVERR, 1) // only IPv6 needs this to receive routers' errors
	}
	if err == nil {
		err = unix.Connect(p.fd, address)
	}
	if err != nil {
		unix.Close(p.fd)
		return nil, fmt.Errorf("prepare pings to %s: %w", peer, err)
	}
	return p, nil
}

func zone(peer netip.Addr) uint32 {
	i, err := net.InterfaceByName(peer.Zone())
	if err != nil {
		return 0
	}
	return uint32(i.Index)
}

// reaches reports whether a packet of this size gets a reply. It tries twice, because packets get lost.
func (p *pinger) reaches(ctx context.Context, size int) bool {
	for range 2 {
		if ctx.Err() == nil && p.ping(size) {
			return true
		}
	}
	return false
}

func (p *pinger) ping(size int) bool {
	p.seq++
	message := icmp.Message{Type: p.request, Body: &icmp.Echo{ID: p.id, Seq: p.seq, Data: make([]byte, size-p.header)}}
	packet, err := message.Marshal(nil)
	if err != nil {
		return false
	}
	if _, err := unix.Write(p.fd, packet); err != nil {
		p.recordTooBig(err)
		return false
	}
	buffer := make([]byte, 1<<16)
	for deadline := time.Now().Add(p.timeout); ; {
		left := time.Until(deadline)
		if left <= 0 {
			return false
		}
		wait := unix.NsecToTimeval(max(left, time.Millisecond).Nanoseconds())
		if err := unix.SetsockoptTimeval(p.fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &wait); err != nil {
			return false
		}
		n, err := unix.Read(p.fd, buffer)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			p.recordTooBig(err)
			return false
		}
		if p.isReply(buffer[:n]) {
			return true
		}
	}
}

// recordTooBig records a router's report that a packet is too large.
func (p *pinger) recordTooBig(err error) {
	p.tooBigReported = p.tooBigReported || errors.Is(err, unix.EMSGSIZE)
}

// isReply reports whether a packet is the reply to the last request. Raw IPv4 sockets also receive the IP header, and replies that are
// meant for other programs.
func (p *pinger) isReply(packet []byte) bool {
	protocol := unix.IPPROTO_ICMPV6
	if p.reply == ipv4.ICMPTypeEchoReply {
		protocol = unix.IPPROTO_ICMP
		if p.raw {
			header, err := ipv4.ParseHeader(packet)
			if err != nil || header.Len > len(packet) {
				return false
			}
			packet = packet[header.Len:]
		}
	}
	message, err := icmp.ParseMessage(protocol, packet)
	if err != nil || message.Type != p.reply {
		return false
	}
	echo, ok := message.Body.(*icmp.Echo)
	return ok && echo.Seq == p.seq&0xffff && (!p.raw || echo.ID == p.id)
}
