package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/floatingip"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

// The address is announced in each pass during the first announceInterval of its servers, and then after each such interval.
const announceInterval = 20 * time.Second

// localServer runs the child on the holder.
type localServer struct {
	Config
	session              sharestore.Session
	passwords            passwordCache
	failing              shareserver.Streak // of the calls to the child
	listening, announced time.Time
	hasReplaced          bool // an outdated server was stopped; its successor may be as old, after a downgrade of the program
	isStopped            bool // it saves the search for the process
}

func (c Config) isServerRunning() bool {
	_, err := c.Children.Find(child.Shares, c.Server)
	return !errors.Is(err, fault.NotFound)
}

func (c Config) serverClient() *http.Client { return jsonrpc.NewUnixClient(socketOf(c.Dir)) }

func (l *localServer) stop(ctx context.Context) error {
	if l.isStopped {
		return nil
	}
	err := l.Children.Stop(ctx, child.Shares, l.Server)
	*l = localServer{Config: l.Config, isStopped: err == nil, hasReplaced: l.hasReplaced}
	return err
}

// serve takes the next steps of a holder. The report is empty while the child starts.
func (l *localServer) serve(ctx context.Context, now state, hasLease func() bool) (got shareserver.Report, err error) {
	if len(now.Protocols()) == 0 {
		if err := l.stop(ctx); err != nil {
			return got, err
		}
		return shareserver.Report{Revision: now.Revision}, l.store().RecordClients(ctx, l.Machine, nil)
	}
	if !l.isServerRunning() {
		// A startup may be waiting for an MDS that waits for these clients.
		if err := l.store().RecordClients(ctx, l.Machine, nil); err != nil || !l.IsUp() {
			return got, err
		}
	}
	l.isStopped = false
	if l.IsUp() { // the startup may stop the child of an earlier supervisor
		if _, err := l.Children.Supervise(child.Shares, l.Server); err != nil {
			return got, err
		}
	}
	spec, err := l.session.Spec(ctx, l.store(), now)
	spec.FSID, spec.Monitors = l.FSID, l.Monitors()
	if err == nil {
		spec.Hashes, err = l.passwords.get(ctx, now.Config, l.hashes)
	}
	if err != nil || !hasLease() { // a late NFS server would evict that of the next holder
		return got, err
	}
	if got, err = shareserver.Apply.Call(ctx, l.serverClient(), spec); err != nil {
		return got, l.handleFailure(ctx, err)
	}
	l.failing = shareserver.Streak{}
	if got.Generation < shareserver.Generation {
		if l.IsUp() && !l.hasReplaced {
			l.Log.Info("restarting the shares' servers, because an earlier version has started them")
			l.hasReplaced = true
			return shareserver.Report{}, l.stop(ctx)
		}
		got.Revision = 0 // it ignores some settings
	}
	if err := l.session.Record(ctx, l.store(), now, &got); err != nil || !hasLease() {
		return got, err
	}
	return got, l.announce(now.Address, got)
}

func (l *localServer) handleFailure(ctx context.Context, err error) error {
	switch {
	case l.failing.Extend():
		err = errors.Join(err, l.stop(context.WithoutCancel(ctx)))
	case l.failing.Length() < leaseTime && (errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ECONNREFUSED)):
		return nil
	}
	return fmt.Errorf("configure the shares' servers: %w", err)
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
	return floatingip.Announce(address)
}
