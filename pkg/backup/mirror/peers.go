package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/link"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

const (
	invitationLife = 24 * time.Hour
	// connectTimeout is how long `connect` waits for the other side to use the new key.
	connectTimeout = 30 * time.Second
)

// DefaultKeep returns the default rule for the snapshots of copies.
func DefaultKeep() retention.Rule { return retention.Rule{Hourly: 24, Daily: 7, Weekly: 4} }

// newPeer returns a peer with its settings. One that replaces another keeps its settings and its mirrors.
func (x *session) newPeer(ctx context.Context, request mirrorapi.PeerRequest, id string) (p peerState, err error) {
	if !isName(request.Name) || request.Name == mirrorapi.NoPeer {
		return p, fault.New(fault.Invalid, "%q is not a name for a peer: use letters, digits, '-', '_' and '.'", request.Name)
	}
	known, _, err := load[index](ctx, x.store, indexObject)
	if err != nil {
		return p, err
	}
	if old := known.peer(request.Name); old == nil {
		pools, err := x.volumes.Ceph.Pools(ctx)
		i := slices.IndexFunc(pools, func(p ceph.PoolInfo) bool { return p.Name == config.PoolRBD })
		if request.Space == nil && (i < 0 || pools[i].MaxAvail == 0) {
			return p, cmp.Or(err, fault.New(fault.Precondition, "the cluster's free space is unknown: set the peer's limit with --space"))
		}
		p = peerState{Name: request.Name, Keep: DefaultKeep()}
		if i >= 0 {
			p.Space = pools[i].MaxAvail / 2
		}
	} else if p = *old; !request.Replace && !p.isInvited() && p.Link != id {
		return p, fault.New(fault.Exists, "peer %s exists: choose another name, or add --replace to revoke its key and keep its mirrors", p.Name)
	}
	if p.Link != id { // the new link may lead to another cluster
		p.SendsKeys, p.SendsPasswords = false, false
	}
	p.Machine, p.Owner, p.Link, p.Listen, p.InvitedUntil = x.Machine, request.Owner, id, "", time.Time{}
	err = cmp.Or(x.checkSpace(ctx, p, request), p.apply(request))
	return p, err
}

// checkSpace refuses a new limit that the cluster could not hold if it were empty.
func (x *session) checkSpace(ctx context.Context, p peerState, request mirrorapi.PeerRequest) error {
	if request.Space == nil || *request.Space == p.Space {
		return nil
	}
	pools, err := x.volumes.Ceph.Pools(ctx)
	var stored, free storage.Bytes
	for _, pool := range pools {
		stored, free = stored+pool.Stored, max(free, pool.MaxAvail)
	}
	if free > 0 && *request.Space > stored+free { // a new cluster has no statistics yet
		return fault.New(fault.Invalid, "%s is %s, but this cluster can store only %s: choose less, or add disks first",
			x.advice("--space", "spec.space"), *request.Space, stored+free)
	}
	return err
}

func (p *peerState) apply(request mirrorapi.PeerRequest) error {
	if keep := request.Keep; keep != nil && (keep.IsZero() || keep.Total() > retention.MaxSnapshots) {
		return fault.New(fault.Invalid, "--keep must keep 1 to %d snapshots of each copy", retention.MaxSnapshots)
	}
	if request.Address != "" {
		if err := link.CheckAddress(request.Address); err != nil {
			return err
		}
		p.Addresses = []string{request.Address}
	}
	p.Space, p.Keep = *cmp.Or(request.Space, &p.Space), *cmp.Or(request.Keep, &p.Keep)
	p.BandwidthLimit, p.AcceptsVolumes = *cmp.Or(request.BandwidthLimit, &p.BandwidthLimit), p.AcceptsVolumes || request.Space != nil
	p.SendsKeys, p.SendsPasswords = *cmp.Or(request.SendsKeys, &p.SendsKeys), *cmp.Or(request.SendsPasswords, &p.SendsPasswords)
	return nil
}

// storePeer adds or replaces a peer, and starts its link.
func (x *session) storePeer(ctx context.Context, p peerState) (view, error) {
	var replaced string
	_, err := update(ctx, x.store, indexObject, func(i *index) error {
		if old := i.peer(p.Name); old != nil {
			replaced, *old = old.Link, p
		} else {
			i.Peers = append(i.Peers, p)
		}
		return nil
	})
	if err != nil {
		return view{}, err
	}
	if replaced != "" && replaced != p.Link {
		x.Keys.Remove(replaced)
	}
	return x.updateLinks(ctx)
}

func (x *session) invite(ctx context.Context, request mirrorapi.PeerRequest) (result mirrorapi.Invitation, err error) {
	own, invited := link.NewKey(), link.NewKey()
	p, err := x.newPeer(ctx, request, link.IDOf(own.Public()))
	if err != nil {
		return result, err
	}
	p.Key, p.Listen, p.AcceptsVolumes, p.InvitedUntil = invited.Public(), request.Listen, true, x.Now().Add(invitationLife).UTC()
	reachable, err := addressesOf(p.Listen)
	if request.Address == "" {
		p.Addresses = reachable
	}
	if err == nil && len(p.Addresses) == 0 {
		err = fault.New(fault.Precondition, "this machine has no address that others can reach: set one with --address")
	}
	if err == nil {
		err = x.checkPort(ctx, p.Listen)
	}
	if err == nil {
		err = x.links.writeKey(p.Link, own)
	}
	if err != nil {
		return result, err
	}
	v, err := x.storePeer(ctx, p)
	token := link.Token{Cluster: x.FSID, Addresses: p.Addresses, Credentials: link.Credentials{Own: invited, Other: own.Public()}}
	return mirrorapi.Invitation{Peer: x.describePeer(v, p), Token: token.Reveal()}, err
}

// checkPort refuses an address on which the link could not listen.
func (x *session) checkPort(ctx context.Context, address string) error {
	x.links.mu.Lock()
	defer x.links.mu.Unlock()
	if x.links.listeners[address] != nil {
		return nil
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return fault.New(fault.Precondition, "%v: choose another address with --listen", err)
	}
	return l.Close()
}

// addressesOf returns the addresses at which other machines reach a listener.
func addressesOf(listen string) (addresses []string, err error) {
	host, port, err := net.SplitHostPort(listen)
	if err != nil || port == "" || strings.Trim(port, "0") == "" {
		return nil, fault.New(fault.Invalid, "%q is not an address to listen on, such as 0.0.0.0:%s", listen, mirrorapi.DefaultPort)
	}
	if ip, err := netip.ParseAddr(host); host != "" && (err != nil || !ip.IsUnspecified()) {
		return []string{listen}, nil
	}
	own, err := net.InterfaceAddrs()
	for _, a := range own {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			addresses = append(addresses, net.JoinHostPort(prefix.Addr().String(), port))
		}
	}
	return addresses, err
}

func (x *session) connect(ctx context.Context, request mirrorapi.PeerRequest) (none mirrorapi.Peer, err error) {
	token, err := link.ParseToken(string(request.Token))
	if err != nil {
		return none, err
	}
	if token.Cluster == x.FSID {
		return none, fault.New(fault.Invalid, "this cluster has created the token: run the command in the other one")
	}
	p, err := x.newPeer(ctx, request, link.IDOf(token.Other))
	if err != nil {
		return none, err
	}
	p.Key = token.Other
	if request.Address == "" {
		p.Addresses = token.Addresses
	}
	if known, _, _ := load[index](ctx, x.store, indexObject); slices.ContainsFunc(known.Peers, func(other peerState) bool {
		return other.Link == p.Link && other.Name != p.Name
	}) {
		return none, fault.New(fault.Exists, "this token has already been used for another peer")
	}
	if err := x.register(ctx, p, token); err != nil {
		return none, peerError{err, p.Name}
	}
	v, err := x.storePeer(ctx, p)
	if err == nil {
		err = retryFor(ctx, connectTimeout, func(ctx context.Context) error {
			_, err := call(ctx, x.shared, p.Name, callHello, true)
			return err
		})
	}
	return x.describePeer(v, p), err
}

// register uses a token up. The key is stored first, so that the command can be repeated after any interruption.
func (x *session) register(ctx context.Context, p peerState, token link.Token) error {
	own, err := x.links.readKey(p.Link)
	if errors.Is(err, errKeyLost) {
		own = link.NewKey()
		err = x.links.writeKey(p.Link, own)
	}
	if err != nil {
		return err
	}
	attempt := func(ctx context.Context, key link.Key, isPairing bool) error {
		ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
		defer cancel()
		c, err := link.Dial(ctx, p.Addresses, link.Credentials{Own: key, Other: token.Other}, link.FromDialer)
		if err != nil {
			return fmt.Errorf("%w. Check the firewall, or set another %s", err, x.advice("--address", "spec.address"))
		}
		defer func() { _ = c.Close() }()
		client, err := c.Client(ctx)
		if err == nil && isPairing {
			_, err = callPair.Call(ctx, client, own.Public())
		} else if err == nil {
			_, err = callHello.Call(ctx, client, false)
		}
		if errors.Is(err, fault.Unavailable) { // TLS 1.3 refuses a client's key after the handshake
			return fault.New(fault.Denied, "the token was not accepted (%v): it works once, so create another invitation", err)
		}
		return err
	}
	refusal := attempt(ctx, token.Own, true)
	if errors.Is(refusal, fault.Unavailable) {
		return refusal
	}
	patience := connectTimeout // the other side may close the connection before its response
	if refusal != nil {
		patience = 3 * time.Second
	}
	if err := retryFor(ctx, patience, func(ctx context.Context) error { return attempt(ctx, own, false) }); err != nil {
		return cmp.Or(refusal, err)
	}
	return nil
}

// retryFor returns the error of the last attempt.
func retryFor(ctx context.Context, limit time.Duration, attempt func(context.Context) error) error {
	return wait.Retry(ctx, 200*time.Millisecond, limit, func() error {
		ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
		defer cancel()
		return attempt(ctx)
	}, func(error) bool { return true })
}

func (x *access) errNoPeer(name string) error {
	return fault.New(fault.NotFound, "peer %q does not exist: `%s` lists the peers", name,
		x.advice(x.Command("mirror", "status"), "kubectl get mirrorpeers --all-namespaces"))
}

func (x *session) setPeer(ctx context.Context, request mirrorapi.PeerRequest) (result mirrorapi.Change, err error) {
	var next peerState
	_, err = update(ctx, x.store, indexObject, func(i *index) error {
		p := i.peer(request.Name)
		if p == nil {
			return x.errNoPeer(request.Name)
		}
		if request.Address != "" && p.Listen != "" {
			return fault.New(fault.Invalid, "peer %s connects to this cluster: set the address there", p.Name)
		}
		next = *p
		err := cmp.Or(x.checkSpace(ctx, next, request), next.apply(request))
		result.KeepsLess = !next.Keep.Covers(p.Keep)
		if !request.DryRun {
			*p = next
		}
		return err
	})
	if err != nil {
		return mirrorapi.Change{}, err
	}
	v, err := x.updateLinks(ctx)
	result.Peer = x.describePeer(v, next)
	return result, err
}

// removePeer revokes a peer's key. The next pass drops the mirrors to it. Its copies stay.
func (x *session) removePeer(ctx context.Context, request mirrorapi.PeerRequest) (removed mirrorapi.Overview, err error) {
	v, err := x.view(ctx)
	p := v.peer(request.Name)
	if err != nil || p == nil {
		return removed, cmp.Or(err, x.errNoPeer(request.Name))
	}
	removed = x.overview(view{index{Peers: []peerState{*p}}, v.mirrorsOf(p.Name)})
	if request.DryRun {
		return removed, nil
	}
	_, err = update(ctx, x.store, indexObject, func(i *index) error {
		i.Peers = slices.DeleteFunc(i.Peers, func(other peerState) bool { return other.Name == p.Name })
		return nil
	})
	if err == nil {
		x.Keys.Remove(p.Link)
		_, err = x.updateLinks(ctx)
	}
	return removed, err
}
