package members

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Constants of linux/tcp_states.h and linux/inet_diag.h. See sock_diag(7).
const tcpEstablished, retransmitTimer, probeTimer = 1, 1, 4

// socketID is struct inet_diag_sockid. Ports and addresses are in network byte order.
type socketID struct {
	LocalPort, RemotePort [2]byte
	Local, Remote         [16]byte
	Interface             uint32
	Cookie                [2]uint32 // distinguishes the socket from a later one with the same addresses
}

// socketRequest is struct inet_diag_req_v2.
type socketRequest struct {
	Family, Protocol, _, _ uint8
	States                 uint32
	ID                     socketID
}

// socket is struct inet_diag_msg. With the probe timer, Retransmissions counts the probes without a
// response.
type socket struct {
	Family, State, Timer, Retransmissions uint8
	ID                                    socketID
	_                                     [4]uint32 // the timer's expiry, both queues and the owner's user
	Inode                                 uint32
}

func (s socket) local() netip.AddrPort  { return s.endpoint(s.ID.Local, s.ID.LocalPort) }
func (s socket) remote() netip.AddrPort { return s.endpoint(s.ID.Remote, s.ID.RemotePort) }

func (s socket) endpoint(address [16]byte, port [2]byte) netip.AddrPort {
	ip := netip.AddrFrom16(address).Unmap()
	if s.Family == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(address[:4]))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port[:]))
}

// establishedSockets returns the TCP connections of this network namespace in one address family.
func establishedSockets(family uint8) ([]socket, error) {
	request := socketRequest{Family: family, Protocol: unix.IPPROTO_TCP, States: 1 << tcpEstablished}
	replies, err := request.send(unix.SOCK_DIAG_BY_FAMILY, netlink.Dump)
	if err != nil {
		return nil, fmt.Errorf("list the TCP connections: %w", err)
	}
	list := make([]socket, len(replies))
	for i, reply := range replies {
		if _, err := binary.Decode(reply.Data, binary.NativeEndian, &list[i]); err != nil {
			return nil, fmt.Errorf("decode a TCP connection: %w", err)
		}
	}
	return list, nil
}

// reset closes the connection, as `ss --kill` does. The program that owns it gets ECONNABORTED.
func (s socket) reset() error {
	_, err := socketRequest{Family: s.Family, Protocol: unix.IPPROTO_TCP, ID: s.ID}.send(unix.SOCK_DESTROY, netlink.Acknowledge)
	switch {
	case err == nil, errors.Is(err, unix.ENOENT), errors.Is(err, unix.ESTALE): // it has closed meanwhile
		return nil
	case errors.Is(err, unix.EOPNOTSUPP):
		return fmt.Errorf("reset the connection to %s: the kernel lacks CONFIG_INET_DIAG_DESTROY: %w", s.remote(), err)
	}
	return fmt.Errorf("reset the connection to %s: %w", s.remote(), err)
}

func (r socketRequest) send(kind netlink.HeaderType, flags netlink.HeaderFlags) ([]netlink.Message, error) {
	data, err := binary.Append(nil, binary.NativeEndian, r)
	if err != nil {
		return nil, err
	}
	c, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	return c.Execute(netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: data})
}
