// Package shares is the part of the supervisor that stores the SMB and NFS shares, chooses the machine that serves them, and runs
// package shareserver there. That machine is the holder.
//
// Invariants: at most one machine has the shares' address. A new holder fences the Ceph clients of earlier servers before it starts its
// own. A volume is published to share.Node for as long as any server can write to it.
//
// It must not import the supervisor.
package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/share/floatingip"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

// Config describes the machine.
type Config struct {
	Dir, FSID, Machine string
	Server             command.Cmd // see Command
	Children           *child.Table
	Connect            func(context.Context) (ceph.Cluster, error)
	Monitors           func() []string
	Members            Members       // nil unless the machine is a member
	IsUp               func() bool   // whether the startup has come far enough for the shares
	Host               func() string // the machine's own address for clients
	// CheckComplete refuses a volume whose restore has not finished, because it is deleted if the restore fails.
	CheckComplete func(context.Context, csiclient.Volume) error
	IsRestored    func(csiclient.Volume) bool // whether a restore has created the volume
	Log           *slog.Logger
}

// Members is a member's view of the other machines.
type Members interface {
	Roster() *roster.Roster
	Others() []roster.Machine
	ClientOf(m roster.Machine) *http.Client
}

type state = sharestore.State

func (c Config) store() sharestore.Store { return sharestore.Store{Connect: c.Connect} }

func socketOf(dir string) string { return filepath.Join(config.Paths{Dir: dir}.Run(), "shares.sock") }

// Command returns the command line of the child that runs the servers.
func Command(executable, dir string) command.Cmd {
	return command.Cmd{Name: executable, Args: []string{"shares", "--socket", socketOf(dir)}}
}

const (
	passInterval = 2 * time.Second
	idleInterval = 15 * time.Second // replaces passInterval while no share exists
	callTimeout  = 30 * time.Second
)

// Service is one machine's part in the shares.
type Service struct {
	Config
	isPaused atomic.Bool
	// The lease must be renewed while a server is slow, so there are two loops. Each has a channel that wakes it, and a lock for a pass.
	wakeLease, wakeServer chan struct{}
	leasing, serving      sync.Mutex
	election              election    // guarded by leasing
	address               netip.Addr  // guarded by leasing
	local                 localServer // guarded by serving

	mu   sync.Mutex
	view view
}

// New returns a Service, which does nothing until Run is called.
func New(c Config) *Service {
	return &Service{
		Config: c, wakeLease: make(chan struct{}, 1), wakeServer: make(chan struct{}, 1),
		election: election{machine: c.Machine}, local: localServer{Config: c},
	}
}

func wake(loop chan<- struct{}) {
	select {
	case loop <- struct{}{}:
	default:
	}
}

func (s *Service) current() view {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view
}

func (s *Service) record(change func(*view)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.view)
}

// Run does this machine's part until ctx is done. The servers keep running then.
func (s *Service) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { s.repeat(ctx, s.wakeLease, &s.leasing, s.renewLease) })
	loops.Go(func() { s.repeat(ctx, s.wakeServer, &s.serving, s.followLease) })
	loops.Go(func() { s.endAbandonedPauses(ctx) })
	loops.Wait()
}

func (s *Service) repeat(ctx context.Context, woken <-chan struct{}, lock *sync.Mutex, pass func(context.Context) error) {
	var last error
	for ctx.Err() == nil {
		var err error
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		lock.Lock()
		if !s.isPaused.Load() {
			err = pass(limited)
		}
		lock.Unlock()
		cancel()
		v, interval := s.current(), passInterval
		switch {
		case len(v.Shares)+len(v.Paused) == 0 && !v.read.IsZero():
			interval = idleInterval
		case len(v.Shares) > 0 && err != nil && ctx.Err() == nil && err.Error() != fmt.Sprint(last):
			s.Log.Warn("could not update the shares; will retry", logging.KeyError, err)
		}
		select {
		case <-ctx.Done():
		case <-woken:
		case <-time.After(interval):
		}
		last = err
	}
}

// renewLease reads the state, takes part in the election, and adds or removes the address.
func (s *Service) renewLease(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaseTime)
	defer cancel()
	started, before := time.Now(), s.current()
	now, err := s.store().Read(ctx)
	if err == nil && len(now.Protocols()) > 0 {
		_, isMember := s.other(now.Holder)
		now, err = s.election.step(ctx, s.store(), now, candidate{
			canServe: func() bool { return s.canServe(now.Config) }, suspectsHolder: before.hasFault(), isHolderGone: !isMember,
		})
	}
	if err != nil {
		s.record(func(v *view) { v.unreadable = err })
		return err
	}
	if now.Holder != before.Holder && now.Holder != "" {
		s.Log.Info("the shares have a new holder", logging.KeyNode, now.Holder)
	}
	var address netip.Prefix
	if isHeldBy(now, s.Machine) && len(now.Protocols()) > 0 {
		address = now.Address
	}
	lifetime := floatingip.Forever // no other machine can take over
	if s.Members != nil {
		lifetime = leaseTime - time.Since(started)
	}
	err = s.setAddress(address, lifetime)
	s.record(func(v *view) {
		if v.Holder != now.Holder {
			v.report, v.silence = report{}, nil
		}
		v.state, v.read, v.unreadable, v.noAddress = now, started, nil, err
	})
	wake(s.wakeServer)
	return err
}

// followLease runs the servers on the holder. Another machine stops its servers, and queries the holder for the status.
func (s *Service) followLease(ctx context.Context) (err error) {
	v := s.current()
	if time.Since(v.read) > leaseTime { // Ceph does not respond, so the servers' clients wait anyway
		return nil
	}
	var got report
	var silence error
	if isHeldBy(v.state, s.Machine) {
		got.Report, err = s.local.serve(ctx, v.state, func() bool { return s.current().hasLease(s.Machine) })
		got.Host = s.Host()
		if cmp.Or(v.noAddress, err) != nil {
			got.Problem = cmp.Or(v.noAddress, err).Error()
		}
		s.record(func(v *view) { v.failures.observe(got) })
		got.IsUnfit = got.hasFault() && !s.canServe(v.Config)
	} else {
		err = s.local.stop(ctx)
		if len(v.Shares) > 0 {
			got, silence = s.queryHolder(ctx, v.state, false)
		}
	}
	s.record(func(now *view) {
		if now.Holder == v.Holder {
			now.report, now.reported, now.silence = got, time.Now(), silence
		}
	})
	return err
}

// Pause stops the servers and hands the shares to another machine, until Resume.
func (s *Service) Pause(ctx context.Context) error {
	s.isPaused.Store(true)
	s.leasing.Lock()
	defer s.leasing.Unlock()
	s.serving.Lock()
	defer s.serving.Unlock()
	wasServing := s.Children.HasRecord(child.Shares) || s.isServerRunning()
	if err := errors.Join(s.Children.Stop(ctx, child.Shares, s.Server), s.setAddress(netip.Prefix{}, 0)); err != nil || !wasServing {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaseTime)
	defer cancel()
	err := s.store().RecordClients(ctx, s.Machine, nil) // the next MDS would wait 45 seconds for them
	if err == nil {
		_, err = s.store().Update(ctx, func(now *state) error { return release(now, s.Machine) })
	}
	if err != nil { // the next holder does both
		s.Log.Warn("could not hand over the shares", logging.KeyError, err)
	}
	return nil
}

// Resume reverses Pause.
func (s *Service) Resume() { s.isPaused.Store(false) }
