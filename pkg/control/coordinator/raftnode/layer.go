package raftnode

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

// layer implements raft's stream layer. It carries raft's connections between coordinators over mutual TLS. It can
// close all of them at once.
type layer struct {
	net.Listener

	certs   *pki.Store
	address address
	moved   map[string]string // see Config.Moved
	history string            // see Config.History
	// refuses reports whether the peer with a name and a key must be disconnected now.
	refuses func(name, key string) bool

	mu           sync.Mutex
	disconnected bool
	conns        map[net.Conn]struct{}
}

var _ raft.StreamLayer = (*layer)(nil)

// address is the advertised address, which may differ from the listening address.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

func newLayer(cfg Config, refuses func(name, key string) bool) *layer {
	return &layer{
		Listener: cfg.Listener, certs: cfg.Certs, address: address(cfg.Address), moved: cfg.Moved, history: cfg.History,
		refuses: refuses, conns: map[net.Conn]struct{}{},
	}
}

// Addr returns the advertised address.
func (l *layer) Addr() net.Addr { return l.address }

// Accept accepts a connection.
func (l *layer) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err //nolint:wrapcheck // raft inspects the error
		}
		if !hasOtherHistory(c, l.history) {
			return l.track(c)
		}
		_ = c.Close()
	}
}

// Dial connects to another member.
func (l *layer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if now, ok := l.moved[string(to)]; ok {
		to = raft.ServerAddress(now)
	}
	config := announceHistory(l.certs.Client(pki.Raft, pki.Coordinator, ""), l.history)
	c, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", string(to))
	if err != nil {
		return nil, fmt.Errorf("connect to the coordinator at %s: %w", to, err)
	}
	return l.track(c)
}

// handshakeTimeout is the timeout for a member's TLS handshake. It is short because removing a dead member waits for it, and the client's
// call times out after three seconds.
const handshakeTimeout = time.Second

// probe checks that a member responds at its address and presents the expected name.
func (l *layer) probe(ctx context.Context, m Member) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	c, err := (&tls.Dialer{Config: l.certs.Client(pki.Raft, pki.Coordinator, m.Name)}).DialContext(ctx, "tcp", m.Address)
	if err != nil {
		return fmt.Errorf("reach it: %w", err)
	}
	_ = c.Close()
	return nil
}

// trackedConn is a connection that the layer can close.
type trackedConn struct {
	net.Conn

	raw   net.Conn // the key in layer.conns
	layer *layer
}

// Close closes the connection.
func (k *trackedConn) Close() error {
	k.layer.mu.Lock()
	delete(k.layer.conns, k.raw)
	k.layer.mu.Unlock()
	return k.Conn.Close() //nolint:wrapcheck // implements net.Conn, so the error is passed on unchanged
}

func (l *layer) track(c net.Conn) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.disconnected {
		_ = c.Close()
		return nil, fault.New(fault.Unavailable, "this coordinator has stopped participating in the quorum")
	}
	l.conns[c] = struct{}{}
	name := peerName(c)
	return &trackedConn{pki.RevokedKeys(func(key string) bool { return l.refuses(name, key) }).Conn(c), c, l}, nil
}

// peerName returns "" if the peer has no identity.
func peerName(c net.Conn) string {
	t, ok := c.(*tls.Conn)
	if !ok || len(t.ConnectionState().PeerCertificates) == 0 {
		return ""
	}
	id, _ := pki.IdentityOf(t.ConnectionState().PeerCertificates[0]) // the handshake has checked it
	return id.Name
}

// disconnectAll closes all connections and refuses new ones.
func (l *layer) disconnectAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.disconnected = true
	_ = l.Listener.Close()
	for c := range l.conns {
		if t, ok := c.(*tls.Conn); ok { // tls.Conn.Close may wait for a blocked write
			_ = t.NetConn().Close()
		}
	}
}
