package listen

import (
	"net"
	"net/netip"
	"os"
	"testing"
)

func TestOnlyTheOwnEstablishedConnectionsOfAProcessCount(t *testing.T) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	port := int(netip.MustParseAddrPort(listener.Addr().String()).Port())
	check := func(what string, pid int, want bool) {
		t.Helper()
		if got, err := HasConnection(pid, []int{1, port}); got != want || err != nil {
			t.Errorf("%s: %v, %v, want %v", what, got, err, want)
		}
	}
	check("a listener", os.Getpid(), false)
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	check("a connection", os.Getpid(), true)
	check("another process", os.Getppid(), false)
	conn.Close()
	check("a closed connection", os.Getpid(), false)
}
