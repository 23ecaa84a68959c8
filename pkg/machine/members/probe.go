package members

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

const probeTimeout = 3 * time.Second

// SupervisorResponds reports whether a supervisor with the machine's key runs at the machine's address. It needs no certificate.
func SupervisorResponds(ctx context.Context, m roster.Machine) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// The handshake proves that the server has the key, and nothing is sent.
	config := &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{string(pki.Join)}, InsecureSkipVerify: true} //nolint:gosec // see above
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", m.At(m.Ports.Supervisor))
	if err != nil {
		return false
	}
	defer conn.Close()
	secured, ok := conn.(*tls.Conn)
	return ok && m.HasKey(pki.KeyHashOf(secured.ConnectionState().PeerCertificates[0]))
}

// cephBanner starts the greeting of both of Ceph's protocols.
const cephBanner = "ceph v"

// FindCeph returns the first of the addresses at which a Ceph daemon listens, or "".
func FindCeph(ctx context.Context, addresses []string) string {
	found := make([]bool, len(addresses))
	var probes sync.WaitGroup
	for i, address := range addresses {
		probes.Go(func() { found[i] = greetsAsCeph(ctx, address) })
	}
	probes.Wait()
	for i, is := range found {
		if is {
			return addresses[i]
		}
	}
	return ""
}

func greetsAsCeph(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	banner := make([]byte, len(cephBanner))
	if err = conn.SetReadDeadline(time.Now().Add(probeTimeout)); err == nil {
		_, err = io.ReadFull(conn, banner)
	}
	return err == nil && string(banner) == cephBanner
}
