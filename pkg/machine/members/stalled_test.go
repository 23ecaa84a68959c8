package members

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func retransmitting(times uint8, local, remote string) socket {
	s := socket{Family: unix.AF_INET, Timer: retransmitTimer, Retransmissions: times}
	from, to := netip.MustParseAddrPort(local), netip.MustParseAddrPort(remote)
	copy(s.ID.Local[:], from.Addr().AsSlice())
	copy(s.ID.Remote[:], to.Addr().AsSlice())
	binary.BigEndian.PutUint16(s.ID.LocalPort[:], from.Port())
	binary.BigEndian.PutUint16(s.ID.RemotePort[:], to.Port())
	return s
}

func TestOnlyStalledMonitorConnectionsToRespondingMachinesAreReset(t *testing.T) {
	monitors := []daemon.Monitor{{Address: "10.0.0.1"}, {Address: "10.0.0.2", V2: 13600, V1: 13601}, {Address: "10.0.0.3"}}
	filter := newStallFilter(monitors, []string{"10.0.0.2"})
	idle := retransmitting(9, "10.0.0.1:3300", "10.0.0.2:40000")
	unrouted := idle
	idle.Timer, unrouted.Timer = 2, probeTimer // 2 is the keepalive timer
	for name, test := range map[string]struct {
		socket socket
		want   bool
	}{
		"from this machine's monitor":   {retransmitting(5, "10.0.0.1:3300", "10.0.0.2:40000"), true},
		"to the other monitor":          {retransmitting(9, "10.0.0.1:40000", "10.0.0.2:13601"), true},
		"without a route":               {unrouted, true},
		"a few lost packets":            {retransmitting(4, "10.0.0.1:3300", "10.0.0.2:40000"), false},
		"a machine that is still off":   {retransmitting(9, "10.0.0.1:40000", "10.0.0.3:3300"), false},
		"another program":               {retransmitting(9, "10.0.0.1:22", "10.0.0.2:40000"), false},
		"another cluster's monitor":     {retransmitting(9, "10.0.0.1:40000", "10.0.0.2:3300"), false},
		"a connection without any data": {idle, false},
	} {
		if got := filter.matches(test.socket); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// ownConnection connects to a listener of the test, and finds the connection in the kernel's list.
func ownConnection(t *testing.T, family uint8, address string) (net.Conn, socket) {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	sockets, err := establishedSockets(family)
	i := slices.IndexFunc(sockets, func(s socket) bool {
		return s.local().String() == c.LocalAddr().String() && s.remote().String() == c.RemoteAddr().String()
	})
	if i < 0 {
		t.Fatalf("%s is not among %d connections: %v", c.LocalAddr(), len(sockets), err)
	}
	return c, sockets[i]
}

func TestTheKernelListsAConnection(t *testing.T) {
	if _, s := ownConnection(t, unix.AF_INET, "127.0.0.1:0"); s.State != tcpEstablished || s.Retransmissions != 0 {
		t.Errorf("got %+v", s)
	}
}

func TestAResetEndsTheConnection(t *testing.T) {
	tier.SystemAsRoot(t)
	for family, address := range map[uint8]string{unix.AF_INET: "127.0.0.1:0", unix.AF_INET6: "[::1]:0"} {
		c, s := ownConnection(t, family, address)
		if err := errors.Join(s.reset(), s.reset()); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNABORTED) {
			t.Errorf("%s: got %v", address, err)
		}
	}
}
