// Package port finds ports for servers that tests start, stop and start again.
package port

import (
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// Outgoing connections use ports from 32768 up, and clusters started by `holdfast up` use ports from 10000 up. Tests use lower ports, so
// that nothing takes a server's port while the server is down.
const from, to = 2000, 10000

// Free returns a loopback address with an unused port. No other test, in any process, gets the port until this test has finished.
func Free(t testing.TB) string {
	t.Helper()
	for range 100 {
		port := from + rand.IntN(to-from)
		if !reserve(t, port) {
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

// reserve binds an abstract Unix socket that is named after the port. Like a port, the name is unique in the network namespace, and the
// kernel releases it if the process is killed.
func reserve(t testing.TB, port int) bool {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "unix", "@holdfast-test-port-"+strconv.Itoa(port))
	if err == nil {
		t.Cleanup(func() { _ = l.Close() })
	}
	return err == nil
}
