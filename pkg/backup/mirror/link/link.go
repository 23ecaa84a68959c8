package link

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Direction says which side makes the calls on a connection. It is the application protocol of TLS.
type Direction string

// The directions.
const (
	FromDialer   Direction = "holdfast-mirror-1"
	FromListener Direction = "holdfast-mirror-1-back"
)

const (
	handshakeTimeout = 10 * time.Second
	maxConnections   = 256
	// maxCalls limits the memory that the other side can occupy. It must exceed the number of calls that one side makes at once.
	maxCalls = 16
)

// Conn is an authenticated connection.
type Conn struct {
	net.Conn

	Direction Direction
	// ID and Other identify the link and the other side's key.
	ID    string
	Other []byte

	once   sync.Once
	closed chan struct{}
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// Closed is closed with the connection. HTTP/2 closes it when the other side no longer responds.
func (c *Conn) Closed() <-chan struct{} { return c.closed }

// Dial connects to the first address that has the other side's key.
func Dial(ctx context.Context, addresses []string, as Credentials, d Direction) (*Conn, error) {
	config, err := as.config(string(d))
	if err != nil {
		return nil, err
	}
	var failures []string
	for _, address := range addresses {
		dialer := tls.Dialer{Config: config, NetDialer: &net.Dialer{Timeout: handshakeTimeout}}
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err == nil {
			return &Conn{Conn: conn, Direction: d, ID: IDOf(as.Other), Other: as.Other, closed: make(chan struct{})}, nil
		}
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" || errors.Is(err, errOtherKey) {
			failures = append(failures, address+" does not know this link, because the peer was removed or replaced there")
		} else {
			failures = append(failures, err.Error())
		}
	}
	return nil, fault.New(fault.Unavailable, "%s", strings.Join(failures, "; "))
}

// Accept passes each authenticated connection to handle, concurrently. It closes the listener when ctx is done, and returns when all calls
// of handle have.
func Accept(ctx context.Context, l net.Listener, find func(id string) (Credentials, bool), handle func(*Conn)) {
	l = netutil.LimitListener(l, maxConnections)
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	var handlers sync.WaitGroup
	defer handlers.Wait()
	for ctx.Err() == nil {
		raw, err := l.Accept()
		if err != nil { // the process may be out of file descriptors
			wait.For(ctx, time.Second)
			continue
		}
		handlers.Go(func() {
			defer raw.Close()
			if conn := authenticate(ctx, raw, find); conn != nil {
				handle(conn)
			}
		})
	}
}

func authenticate(ctx context.Context, raw net.Conn, find func(id string) (Credentials, bool)) *Conn {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn := &Conn{closed: make(chan struct{})}
	secure := tls.Server(raw, &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		as, known := find(h.ServerName)
		if !known {
			return nil, errOtherKey
		}
		conn.ID, conn.Other = h.ServerName, as.Other
		return as.config(string(FromDialer), string(FromListener))
	}})
	if secure.HandshakeContext(ctx) != nil || secure.ConnectionState().NegotiatedProtocol == "" {
		return nil
	}
	conn.Conn, conn.Direction = secure, Direction(secure.ConnectionState().NegotiatedProtocol)
	return conn
}

// http2 returns the settings of both sides. The connection is already encrypted.
func http2() (*http.Protocols, *http.HTTP2Config) {
	const window = 4<<20 - 1 // the most that net/http accepts
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return &protocols, &http.HTTP2Config{
		MaxConcurrentStreams: maxCalls, MaxReadFrameSize: 1 << 20, MaxReceiveBufferPerConnection: window, MaxReceiveBufferPerStream: window / 2,
		SendPingTimeout: 15 * time.Second, PingTimeout: time.Minute,
	}
}

// Serve serves the other side's calls until the connection closes or ctx is done, and waits for them.
func (c *Conn) Serve(ctx context.Context, handler http.Handler) {
	var calls sync.RWMutex
	server := &http.Server{
		ReadHeaderTimeout: time.Minute, MaxHeaderBytes: 64 << 10, ErrorLog: log.New(io.Discard, "", 0),
		BaseContext: func(net.Listener) context.Context { return ctx },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if calls.TryRLock() {
				defer calls.RUnlock()
				handler.ServeHTTP(w, r)
			}
		}),
	}
	server.Protocols, server.HTTP2 = http2()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_ = server.Serve(&oneConnection{Conn: c})
	calls.Lock()
}

type oneConnection struct {
	*Conn

	accepted bool
}

func (l *oneConnection) Accept() (net.Conn, error) {
	if l.accepted {
		<-l.closed
		return nil, net.ErrClosed
	}
	l.accepted = true
	return l.Conn, nil
}

func (l *oneConnection) Addr() net.Addr { return l.LocalAddr() }

// Client returns a client for calls to the other side. It works until the connection closes.
func (c *Conn) Client(ctx context.Context) (*http.Client, error) {
	transport := &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return c, nil }, MaxResponseHeaderBytes: 64 << 10,
		DisableCompression: true,
	}
	transport.Protocols, transport.HTTP2 = http2()
	conn, err := transport.NewClientConn(ctx, "http", "holdfast:80")
	if err != nil {
		return nil, fault.New(fault.Unavailable, "start HTTP/2: %v", err)
	}
	return &http.Client{Transport: conn, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}, nil
}
