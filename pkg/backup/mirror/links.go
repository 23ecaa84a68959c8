package mirror

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/link"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// links has this machine's connections to its peers.
type links struct {
	keys       Keys
	handlerFor func(peerState) http.Handler
	connected  func()
	updating   sync.Mutex
	routines   sync.WaitGroup
	missed     sync.Map // by peer, the time at which await has last given up

	mu        sync.Mutex
	lifetime  context.Context //nolint:containedctx // the connections outlive the command that adds a peer
	peers     map[string]*peerLink
	listeners map[string]context.CancelFunc // by address
}

// peerLink is replaced when the peer's key or address changes.
type peerLink struct {
	peerState

	as      link.Credentials
	ctx     context.Context //nolint:containedctx // it ends all connections of the link
	stop    context.CancelFunc
	limiter *rate.Limiter
	// These are guarded by links.mu.
	client  *http.Client
	conns   map[link.Direction]*link.Conn
	problem error
}

const (
	redialPause = 5 * time.Second
	// burst is the most that is sent at once under a bandwidth limit.
	burst = 64 << 10
)

func newLinks(keys Keys, handlerFor func(peerState) http.Handler, connected func()) *links {
	return &links{
		keys: keys, handlerFor: handlerFor, connected: connected,
		peers: map[string]*peerLink{}, listeners: map[string]context.CancelFunc{},
	}
}

// start returns a function that waits for all connections, after ctx is done.
func (l *links) start(ctx context.Context) func() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lifetime = ctx
	return func() {
		l.mu.Lock()
		l.lifetime = nil
		l.mu.Unlock()
		l.routines.Wait()
	}
}

var errKeyLost = fault.New(fault.Precondition, "the link's key is lost: replace the link, with a new invitation")

func (l *links) readKey(id string) (link.Key, error) {
	text, err := l.keys.Read(id)
	if errors.Is(err, fault.NotFound) {
		err = errKeyLost
	}
	if err != nil {
		return link.Key{}, err
	}
	return link.ParseKey(text.Reveal())
}

func (l *links) writeKey(id string, key link.Key) error {
	return l.keys.Write(id, storage.NewSecret(key.Reveal()))
}

// update starts and stops links and listeners.
func (l *links) update(wanted []peerState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lifetime == nil {
		return
	}
	for name, p := range l.peers {
		now := (&index{Peers: wanted}).peer(name)
		if !isSameLink(now, p.peerState) || now.Listen != p.Listen || !slices.Equal(now.Addresses, p.Addresses) || p.as.Other == nil {
			p.stop()
			delete(l.peers, name)
			l.missed.Delete(name)
		}
	}
	for address, stop := range l.listeners {
		if !slices.ContainsFunc(wanted, func(p peerState) bool { return p.Listen == address }) {
			stop()
			delete(l.listeners, address)
		}
	}
	for _, state := range wanted {
		p := l.peers[state.Name]
		if p == nil {
			p = l.add(state)
		}
		p.limiter.SetLimit(cmp.Or(rate.Limit(state.BandwidthLimit), rate.Inf))
		if state.Listen != "" && p.as.Other != nil {
			p.problem = l.listen(state.Listen)
		}
	}
}

func (l *links) add(state peerState) *peerLink {
	p := &peerLink{peerState: state, limiter: rate.NewLimiter(rate.Inf, burst), conns: map[link.Direction]*link.Conn{}}
	p.ctx, p.stop = context.WithCancel(l.lifetime)
	l.peers[state.Name] = p
	if p.as.Own, p.problem = l.readKey(state.Link); p.problem != nil {
		return p
	}
	p.as.Other = state.Key
	if state.Listen == "" {
		l.routines.Go(func() { l.keepDialing(p, link.FromDialer) })
		l.routines.Go(func() { l.keepDialing(p, link.FromListener) })
	}
	return p
}

func (l *links) listen(address string) error {
	if l.listeners[address] != nil {
		return nil
	}
	listener, err := new(net.ListenConfig).Listen(l.lifetime, "tcp", address)
	if err != nil {
		return fault.New(fault.Precondition, "%v", err)
	}
	ctx, stop := context.WithCancel(l.lifetime)
	l.listeners[address] = func() {
		stop()
		_ = listener.Close() // at once, because the next listener may need the port
	}
	find := func(id string) (as link.Credentials, known bool) {
		if p := l.byID(address, id); p != nil {
			return p.as, true
		}
		return as, false
	}
	l.routines.Go(func() {
		link.Accept(ctx, listener, find, func(c *link.Conn) {
			if p := l.byID(address, c.ID); p != nil && slices.Equal(p.Key, c.Other) {
				l.use(p, c, c.Direction == link.FromListener)
			}
		})
	})
	return nil
}

func (l *links) byID(address, id string) *peerLink {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.peers {
		if p.Listen == address && p.Link == id && p.as.Other != nil {
			return p
		}
	}
	return nil
}

func (l *links) keepDialing(p *peerLink, d link.Direction) {
	for pause := time.Duration(0); wait.For(p.ctx, pause); pause = redialPause {
		c, err := link.Dial(p.ctx, p.Addresses, p.as, d)
		l.mu.Lock()
		p.problem = err
		l.mu.Unlock()
		if err == nil {
			l.use(p, c, d == link.FromDialer)
		}
	}
}

// use returns when a connection has closed. It replaces the link's earlier connection of that direction.
func (l *links) use(p *peerLink, c *link.Conn, isForOwnCalls bool) {
	defer func() { _ = c.Close() }()
	l.mu.Lock()
	old := p.conns[c.Direction]
	p.conns[c.Direction] = c
	l.mu.Unlock()
	if old != nil {
		_ = old.Close()
	}
	if !isForOwnCalls {
		c.Serve(p.ctx, l.handlerFor(p.peerState))
		return
	}
	client, err := c.Client(p.ctx)
	if err != nil {
		return
	}
	setClient := func(client *http.Client) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if p.conns[c.Direction] == c {
			p.client = client
		}
	}
	setClient(client)
	defer setClient(nil)
	l.connected()
	select {
	case <-c.Closed():
	case <-p.ctx.Done():
	}
}

var errNotConnected = errors.New("not connected")

// client returns fault.Unavailable while a link is down.
func (l *links) client(name string) (*http.Client, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch p := l.peers[name]; {
	case p != nil && p.client != nil:
		return p.client, nil
	case p != nil && p.problem != nil:
		return nil, fault.New(fault.Unavailable, "%w: %w", errNotConnected, p.problem)
	}
	return nil, fault.New(fault.Unavailable, "%w", errNotConnected)
}

// await gives a link the time to return, and leaves it to the caller to report that it has not. Commands that follow each other at once,
// as those of --all do, wait only once.
func (l *links) await(ctx context.Context, name string) {
	stored, _ := l.missed.LoadAndDelete(name)
	limit := 2 * redialPause
	if last, _ := stored.(time.Time); time.Since(last) < time.Second {
		limit = time.Nanosecond // one attempt
	}
	if retryFor(ctx, limit, func(context.Context) error { _, err := l.client(name); return err }) != nil {
		l.missed.Store(name, time.Now())
	}
}

// limiter returns the limiter that all transfers to a peer share.
func (l *links) limiter(name string) *rate.Limiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.peers[name]; p != nil {
		return p.limiter
	}
	return rate.NewLimiter(rate.Inf, burst)
}
