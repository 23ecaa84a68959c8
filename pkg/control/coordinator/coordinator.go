// Package coordinator serves the coordinators' API: plans, leases, nodes, policies and raft members.
//
// Invariant: every decision that package fsm can make is left to package fsm. A member serves the current state only as the leader, after a
// majority has confirmed its leadership.
//
// The package must not import hashicorp/raft or the planners.
package coordinator

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
)

// Log is the replicated raft log and its state.
type Log interface {
	// Apply commits a command and returns its result. After fault.Unavailable the command may or may not have been applied.
	Apply(ctx context.Context, c fsm.Command) (fsm.Answer, error)
	// Current returns once View reflects every command that was committed before the call.
	Current(ctx context.Context) error
	View(f func(*fsm.State))
	// Changed returns a channel that is closed at the next change of the state.
	Changed() <-chan struct{}
	Leads() (term uint64, ok bool)
}

// Members reads and changes the raft configuration.
type Members interface {
	Name() string
	Members() ([]raftnode.Member, error)
	Leader() raftnode.Member
	Term() uint64
	CommitIndex() uint64
	AppliedIndex() uint64
	// State is leader, candidate, follower or shutdown.
	State() string
	LastContact() time.Time
	Add(ctx context.Context, m raftnode.Member) error
	Remove(ctx context.Context, name string) error
	Transfer(ctx context.Context, to string) error
	Restore(ctx context.Context, backup []byte, who string) error
}

var (
	_ Log     = (*raftnode.Node)(nil)
	_ Members = (*raftnode.Node)(nil)
)

// Planner computes plans from the current state of the Ceph cluster.
type Planner interface {
	// Rebalance returns a plan and the subject's state from which the plan was computed. Each wave of the plan moves at most the given
	// number of shards to or from one OSD.
	Rebalance(ctx context.Context, r *coordinatorv1.PlanRebalanceRequest, backfills int) (plan.Plan, json.RawMessage, error)
	// Balancer returns the last observed state of the manager's balancer: "on", "off", or "" if unknown.
	Balancer() string
	// Balance returns the usable fraction of the raw space, the best possible fraction, and the time of the measurement. The time is zero
	// if nothing has been measured yet.
	Balance() (usable, bound float64, at time.Time)
}

// Server serves the API.
type Server struct {
	coordinatorv1.UnimplementedCoordinatorServer

	// CA signs the certificates of joining agents and coordinators. It is nil if this member has no CA key.
	CA *pki.Pair
	// Watch connects to Ceph for the leader's metrics. It is nil without a Ceph cluster.
	Watch *survey.Watcher

	ceph    cephWatch
	log     Log
	members Members
	certs   *pki.Store
	planner Planner
	pools   Pools
	limits  limiter
	now     func() time.Time
	logger  *slog.Logger

	versions versionWatch
}

// New creates a server. The planner and pools arguments are nil if there is no Ceph cluster.
func New(log Log, members Members, store *pki.Store, planner Planner, pools Pools, logger *slog.Logger) *Server {
	return &Server{
		log: log, members: members, certs: store, planner: planner, pools: pools, limits: limiter{callers: map[string]*bucket{}}, now: time.Now,
		logger: logger, versions: versionWatch{since: time.Now()},
	}
}

// commit commits a command on behalf of the caller, and decodes the result into v unless v is nil.
func (s *Server) commit(ctx context.Context, key string, b fsm.Body, v any) error {
	if key != "" { // the same key from two different callers identifies two requests
		key = caller(ctx).String() + " " + key
	}
	response, err := s.log.Apply(ctx, fsm.NewCommand(caller(ctx).String(), key, s.now(), b))
	if err != nil {
		return err
	}
	if v == nil {
		return response.Err()
	}
	return response.Read(v)
}

// read passes the current state to f, which must not retain any part of it.
func (s *Server) read(ctx context.Context, f func(*fsm.State) error) error {
	if err := s.log.Current(ctx); err != nil {
		return err
	}
	var err error
	s.log.View(func(state *fsm.State) { err = f(state) })
	return err
}
