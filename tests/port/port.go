// Package port finds ports for servers that tests start, stop and start again.
package port

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
)

// Outgoing connections use ports from 32768 up, and clusters started by `holdfast up` use ports from 10000 up. Tests use lower ports, so
// that nothing takes a server's port while the server is down.
const from, to = 2000, 10000

// given records the ports that this process has handed out, so that a temporarily stopped server keeps its port.
var given sync.Map

// Free returns a loopback address with an unused port.
func Free(t testing.TB) string {
	t.Helper()
	for range 100 {
		port := from + rand.IntN(to-from)
		if _, taken := given.LoadOrStore(port, true); taken {
			continue
		}
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", address)
		if err != nil {
			continue
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		return address
	}
	t.Fatalf("none of 100 ports between %d and %d is free", from, to)
	return ""
}
