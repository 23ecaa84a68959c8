package pki

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/net/netutil"
)

// Protocol is the ALPN name of a connection's protocol.
type Protocol string

// The protocols that share one port.
const (
	GRPC Protocol = "h2"
	Raft Protocol = "holdfast-raft"
	// HTTP is also the default for a client that names no protocol.
	HTTP Protocol = "http/1.1"
	// Join is the only protocol for clients that have no certificate yet.
	Join Protocol = "holdfast-join"
)

// acceptRetryDelay is the pause after a failed Accept.
const acceptRetryDelay = 100 * time.Millisecond

// handshakeTimeout is the timeout of the TLS handshake.
const handshakeTimeout = 10 * time.Second

// Listener accepts connections on one port, authenticates them, and passes each to the listener of its protocol.
type Listener struct {
	net.Listener

	config     *tls.Config
	byProtocol map[Protocol]*protocolListener
	once       sync.Once
	done       chan struct{}
	work       sync.WaitGroup
}

// Listen listens on address. The map specifies which roles may use each protocol.
func (s *Store) Listen(ctx context.Context, address string, allowed map[Protocol][]Role) (*Listener, error) {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for cluster connections: %w", err)
	}
	mux := &Listener{Listener: l, config: s.Server(allowed), byProtocol: map[Protocol]*protocolListener{}, done: make(chan struct{})}
	for p := range allowed {
		mux.byProtocol[p] = &protocolListener{mux: mux, conns: make(chan net.Conn), closed: make(chan struct{})}
	}
	mux.work.Go(mux.accept)
	return mux, nil
}

// For returns the listener for one protocol. Closing that listener leaves the port open for the other protocols.
func (l *Listener) For(p Protocol) net.Listener { return l.byProtocol[p] }

// Close closes the port. Accepted connections stay open.
func (l *Listener) Close() error {
	l.once.Do(func() {
		close(l.done)
		_ = l.Listener.Close()
	})
	l.work.Wait()
	return nil
}

func (l *Listener) accept() {
	for {
		c, err := l.Listener.Accept()
		if err == nil {
			l.work.Go(func() { l.admit(c) })
			continue
		}
		select { // out of descriptors or memory: wait until other connections close
		case <-l.done:
			return
		case <-time.After(acceptRetryDelay):
		}
	}
}

// admit performs the TLS handshake and passes the connection to the listener of its protocol.
func (l *Listener) admit(c net.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	conn := tls.Server(c, l.config)
	err := conn.HandshakeContext(ctx)
	stop()
	to := l.byProtocol[Protocol(conn.ConnectionState().NegotiatedProtocol)]
	if err != nil || to == nil {
		_ = c.Close()
		return
	}
	select {
	case to.conns <- conn:
	case <-ctx.Done(): // the server is at its connection limit
		_ = c.Close()
	case <-l.done:
		_ = c.Close()
	}
}

// protocolListener is the listener of one protocol.
type protocolListener struct {
	mux    *Listener
	conns  chan net.Conn
	once   sync.Once
	closed chan struct{}
}

// Accept returns the next connection.
func (d *protocolListener) Accept() (net.Conn, error) {
	select {
	case c := <-d.conns:
		return c, nil
	case <-d.closed:
	case <-d.mux.done:
	}
	return nil, net.ErrClosed
}

// Close makes Accept return.
func (d *protocolListener) Close() error {
	d.once.Do(func() { close(d.closed) })
	return nil
}

// Addr returns the address of the shared port.
func (d *protocolListener) Addr() net.Addr { return d.mux.Addr() }

// maxJoinConns limits the concurrent connections of clients without a certificate.
const maxJoinConns = 64

// Plain prepares the listener of the Join protocol for net/http. It limits the number of connections, and hides their TLS type, because
// net/http would reject an unknown ALPN protocol.
func Plain(l net.Listener) net.Listener { return plain{netutil.LimitListener(l, maxJoinConns)} }

type plain struct{ net.Listener }

// Accept takes the next connection.
func (p plain) Accept() (net.Conn, error) {
	c, err := p.Listener.Accept()
	return struct{ net.Conn }{c}, err //nolint:wrapcheck // net/http inspects the error
}
