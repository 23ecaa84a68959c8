package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// NotLeader means that the request must go to another member. Its class is fault.Unavailable.
type NotLeader struct {
	Leader Member // the zero value if there is no leader
}

func (e *NotLeader) Error() string {
	if e.Leader.Name == "" {
		return "no coordinator is the leader: check that a majority of the coordinators is running"
	}
	return fmt.Sprintf("the leader is coordinator %s at %s", e.Leader.Name, e.Leader.Address)
}

// Unwrap returns the error's class.
func (*NotLeader) Unwrap() error { return fault.Unavailable }

// Apply appends a command to the log and returns its result. If the state machine refuses the command, the refusal is in the result, not in
// the returned error. The log gets the command in the cluster version.
func (n *Node) Apply(ctx context.Context, c fsm.Command) (fsm.Answer, error) {
	n.View(func(s *fsm.State) { c = c.For(s) })
	data, err := c.Encode()
	if err != nil {
		return fsm.Answer{}, err
	}
	if _, err := fsm.Decode(data); err != nil { // a command that no member can decode must not enter the log
		return fsm.Answer{}, err
	}
	future := n.raft.Apply(data, enqueueTimeout(ctx))
	if err := n.wait(ctx, future); err != nil {
		return fsm.Answer{}, err
	}
	response, ok := future.Response().(fsm.Answer)
	if !ok {
		return fsm.Answer{}, fmt.Errorf("command %s returned a result of the unexpected type %T", c.Kind, future.Response())
	}
	return response, nil
}

// enqueueTimeout returns how long a command may wait to be enqueued.
func enqueueTimeout(ctx context.Context) time.Duration {
	if until, ok := ctx.Deadline(); ok {
		return max(time.Until(until), time.Millisecond)
	}
	return 30 * time.Second
}

// wait waits for a future or for ctx. With a hung disk, a future never completes.
func (n *Node) wait(ctx context.Context, future raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- future.Error() }()
	select {
	case <-ctx.Done():
		return fault.As(fault.Unavailable, fmt.Errorf("wait for a majority of the coordinators: %w", ctx.Err()))
	case err := <-done:
		return n.classifyError(err)
	}
}

// classifyError maps raft's errors to error classes.
func (n *Node) classifyError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return &NotLeader{n.Leader()}
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown), errors.Is(err, raft.ErrAbortedByRestore),
		errors.Is(err, raft.ErrEnqueueTimeout):
		return fault.As(fault.Unavailable, fmt.Errorf("the coordinator is no longer the leader; try again: %w", err))
	default:
		return err
	}
}

// Current returns once View reflects every command that was committed before the call. It only succeeds on the leader.
func (n *Node) Current(ctx context.Context) error {
	r := n.reads.join(func() error { return n.raft.Barrier(0).Error() })
	select {
	case <-ctx.Done():
		return fault.As(fault.Unavailable, fmt.Errorf("wait for a majority of the coordinators: %w", ctx.Err()))
	case <-r.done:
		return n.classifyError(r.err)
	}
}

// Leads reports whether this member is the leader, and its term. A later leader has a larger term.
func (n *Node) Leads() (term uint64, ok bool) {
	term = n.raft.CurrentTerm()
	return term, n.raft.State() == raft.Leader && n.ready.Load() == term
}

// Leader returns the leader that this member knows, or the zero value.
func (n *Node) Leader() Member {
	address, name := n.raft.LeaderWithID()
	return Member{string(name), string(address)}
}
