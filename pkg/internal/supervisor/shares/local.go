package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/floating"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/shareserver"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/child"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/mounts"
	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// hangTimeout is how long the child may fail to respond before it is restarted.
const hangTimeout = 2 * time.Minute

// The address is announced in each pass during the first announceInterval of its servers, and then after each such interval.
const announceInterval = 20 * time.Second

// localServer runs the child on the holder.
type localServer struct {
	Config
	spec                 shareserver.Spec // without Keys, the secrets must be read
	failing              time.Time        // since when the child has not responded
	listening, announced time.Time
	secretsRead          time.Time
	isStopped            bool // it saves the search for the process
}

func (c Config) isServerRunning() bool {
	_, err := c.Children.Find(child.Shares, c.Server)
	return !errors.Is(err, fault.NotFound)
}

func (c Config) serverClient() *http.Client { return unixhttp.NewClient(socketOf(c.Dir)) }

func (l *localServer) stop(ctx context.Context) error {
	if l.isStopped {
		return nil
	}
	err := l.Children.Stop(ctx, child.Shares, l.Server)
	*l = localServer{Config: l.Config, isStopped: err == nil}
	return err
}

// serve takes the next steps of a holder. The report is empty while the child starts.
func (l *localServer) serve(ctx context.Context, now state, hasLease func() bool) (got shareserver.Report, err error) {
	if len(now.Protocols()) == 0 {
		if err := l.stop(ctx); err != nil {
			return got, err
		}
		return shareserver.Report{Revision: now.Revision}, l.recordClients(ctx, nil)
	}
	if !l.isServerRunning() {
		if err := l.recordClients(ctx, nil); err != nil || !l.IsUp() { // a startup may be waiting for an MDS that waits for these clients
			return got, err
		}
	}
	if l.isStopped = false; l.IsUp() { // the startup may stop the child of an earlier supervisor
		if _, err := l.Children.Supervise(child.Shares, l.Server); err != nil {
			return got, err
		}
	}
	if err := l.updateSpec(ctx, now); err != nil || !hasLease() { // a late NFS server would evict that of the next holder
		return got, err
	}
	if got, err = shareserver.Apply.Call(ctx, l.serverClient(), l.spec); err != nil {
		return got, l.handleFailure(ctx, err)
	}
	if l.failing = (time.Time{}); got.Count(share.Unavailable, share.Starting) > 0 && time.Since(l.secretsRead) > time.Minute {
		l.spec.Keys = nil // a user may have been removed from Ceph
	}
	if err := l.recordClients(ctx, got.Clients); err != nil || !hasLease() {
		return got, err
	}
	return got, l.announce(now.Address, got)
}

func (l *localServer) handleFailure(ctx context.Context, err error) error {
	switch l.failing = cmp.Or(l.failing, time.Now()); {
	case time.Since(l.failing) > hangTimeout:
		err = errors.Join(err, l.stop(context.WithoutCancel(ctx)))
	case time.Since(l.failing) < leaseTime && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ECONNREFUSED)):
		return nil
	}
	return fmt.Errorf("configure the shares' servers: %w", err)
}

func (l *localServer) updateSpec(ctx context.Context, now state) (err error) {
	next := shareserver.Spec{
		Config: now.Config, FSID: l.FSID, Monitors: l.Monitors(), Keys: l.spec.Keys, Hashes: l.spec.Hashes,
		Recorded: slices.Collect(maps.Keys(now.Clients)),
	}
	if next.Keys == nil || now.Revision != l.spec.Revision {
		if next.Hashes, err = l.store().hashes(ctx, now.Users); err != nil {
			return err
		}
		if next.Keys, err = l.store().ensureCephUsers(ctx, now.Config); err != nil {
			return err
		}
		// The servers confirm a new or renamed file at once. Only their Ceph client could repeat that change, and it may die with the MDS.
		if err := mounts.TurnOffEarlyReplies(ctx, l.Connect); err != nil {
			return err
		}
		l.secretsRead = time.Now()
	}
	l.spec = next
	return nil
}

// recordClients replaces the recorded clients by those of the child, after it has fenced the others.
func (l *localServer) recordClients(ctx context.Context, own map[ceph.ClientAddress]share.ID) error {
	next := map[ceph.ClientAddress]cephClient{}
	for address, id := range own {
		next[address] = cephClient{Machine: l.Machine, Share: id}
	}
	_, err := l.store().update(ctx, func(now *state) error {
		if now.Holder != l.Machine || maps.Equal(now.Clients, next) {
			return errUnchanged
		}
		earlier := now.Clients
		maps.DeleteFunc(earlier, func(address ceph.ClientAddress, _ cephClient) bool { return own[address] != 0 })
		now.Clients = next
		return l.store().fence(ctx, earlier, l.Machine)
	})
	return err
}

// announce waits until a server listens, because a refused connection makes a client wait longer.
func (l *localServer) announce(address netip.Prefix, got shareserver.Report) error {
	if !address.IsValid() || got.Count(share.Available, share.Recovering) == 0 {
		l.listening = time.Time{}
		return nil
	}
	l.listening = cmp.Or(l.listening, time.Now())
	if time.Since(l.listening) > announceInterval && time.Since(l.announced) < announceInterval {
		return nil
	}
	l.announced = time.Now()
	return floating.Announce(address)
}
