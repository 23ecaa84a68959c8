// Package fsm is the coordinators' replicated state machine: State, Command and Apply.
//
// Invariant: Apply is pure. The same commands in the same order give the same state, byte for byte, on every member and after every
// restart. Time, names and random values are part of the command. A refused command changes only the clock, the version and the stored
// results.
//
// It must not import raft, files, the network or the clock.
package fsm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// State is the replicated state. The zero value is not usable: call New.
type State struct {
	// Version is the highest version of any applied command, and so the cluster version. A program that does not support it must not load
	// the state, because it would drop the parts that it does not know.
	Version int `json:"version"`
	// Clock is the latest time of any command. It never goes back, even if a leader's clock does.
	Clock time.Time `json:"clock"`
	// Term is the counter from which the leases of all plans get their terms. A later lease has a larger term.
	Term     uint64                  `json:"term"`
	Nodes    map[storage.NodeID]Node `json:"nodes"`
	Subjects map[string]Subject      `json:"subjects"` // the objects that plans change, such as "stack media on n1"
	Policies map[string]Policy       `json:"policies"`
	Plans    map[plan.ID]*Entry      `json:"plans"`
	Throttle Throttle                `json:"throttle"`
	Tokens   map[string]Token        `json:"tokens,omitempty"` // join tokens, by the hashes of their secrets
	Roster   *Roster                 `json:"roster,omitempty"`
	History  []Event                 `json:"history"` // the newest last
	Answers  Answers                 `json:"answers"`
}

// New returns the state before the first command.
func New() *State {
	return &State{
		Version: 1, Nodes: map[storage.NodeID]Node{}, Subjects: map[string]Subject{}, Policies: map[string]Policy{},
		Plans: map[plan.ID]*Entry{}, Answers: Answers{Of: map[string]Answer{}},
	}
}

// Node is the last report of a node's agent.
type Node struct {
	// Generation increases with each change of the inventory. It restarts whenever Boot changes.
	Generation  uint64          `json:"generation"`
	Boot        string          `json:"boot"`
	Inventory   json.RawMessage `json:"inventory,omitempty"`
	Reported    time.Time       `json:"reported"`
	Maintenance string          `json:"maintenance,omitempty"` // why the node gets no work; empty if it is not in maintenance
}

// Subject is an object that plans change, one plan at a time.
type Subject struct {
	State json.RawMessage `json:"state,omitempty"`
	Hash  string          `json:"hash"` // plan.Hash of State; plans for this subject use it as their Parent
}

// Policy is a named set of user settings. The planners read Spec, and this package reads Approves.
type Policy struct {
	Spec json.RawMessage `json:"spec,omitempty"`
	// Approves lists the kinds of steps that need no approval by a user. A plan is approved automatically if it has only such steps and
	// neither takes nor releases a disk. Only the cluster's policy may set this (since version 4).
	Approves []plan.Kind `json:"approves,omitempty"`
}

// Throttle limits the impact of plans on the cluster's clients.
type Throttle struct {
	// Backfills limits how many shards move to or from one OSD at a time. For new plans, it is also the limit per OSD in one wave. 0 means
	// the planner's default.
	Backfills int `json:"backfills_per_osd,omitempty"`
	// Bytes limits the data that moves per second. Latency is the OSD commit latency above which no more data is moved. 0 means no limit.
	Bytes   storage.Bytes `json:"bytes_per_second,omitempty"`
	Latency time.Duration `json:"commit_latency_ns,omitempty"`
}

// String describes the throttle for users.
func (t Throttle) String() string {
	text := fmt.Sprintf("at most %d backfills an OSD in a wave (0: the planner's own)", t.Backfills)
	if t.Bytes > 0 {
		text += fmt.Sprintf(", %s a second", t.Bytes)
	}
	if t.Latency > 0 {
		text += fmt.Sprintf(", while commits take up to %s", t.Latency)
	}
	return text
}

// Entry is a plan and its progress.
type Entry struct {
	Plan plan.Plan `json:"plan"`
	// Node runs the steps whose executor is "node".
	Node storage.NodeID `json:"node,omitempty"`
	// On holds the cluster-wide name of the plan's subject, or "" if that name is the same as Plan.Subject. Use the Subject method to read it.
	On string `json:"on,omitempty"`
	// Saw holds the subject's state from which the plan was computed. It is used to show how the subject has changed since.
	Saw      json.RawMessage `json:"saw,omitempty"`
	Phase    plan.Phase      `json:"phase"`
	By       string          `json:"by"` // who proposed the plan
	At       time.Time       `json:"at"`
	Approval *Approval       `json:"approval,omitempty"`
	Pause    *Pause          `json:"pause,omitempty"` // if set, no further step starts
	Cancel   bool            `json:"cancel,omitempty"`
	Lease    *Lease          `json:"lease,omitempty"`
	// Records holds the journal of the run. Only the last progress record is stored.
	Records []executor.Record `json:"records,omitempty"`
	// Tidy is set if the temporary changes of the run were cleaned up, and no step has started since.
	Tidy  bool      `json:"tidy,omitempty"`
	Ended time.Time `json:"ended,omitzero"`
	// Superseded is set if the plan was abandoned in favour of another.
	Superseded *Superseded `json:"superseded,omitempty"`
	// Trimmed means that the plan finished long ago and the arguments of its steps were dropped. Its ID is still the hash of the complete
	// plan.
	Trimmed bool `json:"trimmed,omitempty"`
}

// Approval records who approved a plan.
type Approval struct {
	By string    `json:"by"` // a user, or "policy NAME"
	At time.Time `json:"at"`
}

// Pause records who paused a plan, and why.
type Pause struct {
	By  string    `json:"by"`
	Why string    `json:"why"`
	At  time.Time `json:"at"`
}

// Superseded records which plan replaced this one, and why. The By field is empty if no work was left for a replacement.
type Superseded struct {
	By  plan.ID `json:"by,omitempty"`
	Why string  `json:"why"`
}

// Lease is the permission to work on a plan's current step. Reports with an older term are refused.
type Lease struct {
	Holder string    `json:"holder"`
	Term   uint64    `json:"term"`
	Until  time.Time `json:"until"`
}

// Subject returns the cluster-wide name of the object that the plan changes.
func (e *Entry) Subject() string { return cmp.Or(e.On, e.Plan.Subject) }

// Status returns the plan's progress.
func (e *Entry) Status() executor.Status { return executor.StatusOf(e.Plan, e.Records) }

// Held reports whether the plan blocks other plans for its subject, because it is approved or partly executed.
func (e *Entry) Held() bool {
	switch e.Phase {
	case plan.Approved, plan.Running, plan.Stopped:
		return true
	case plan.Cancelled:
		return executor.Touched(e.Records)
	default:
		return false
	}
}

// Over reports whether the plan has reached a final state.
func (e *Entry) Over() bool {
	return e.Phase == plan.Completed || e.Phase == plan.Abandoned || e.Phase == plan.Cancelled && !executor.Touched(e.Records)
}

// Coordinator is the name of the lease holder for the steps that a coordinator runs itself.
const Coordinator = "coordinator"

// Adviser is the author of the plans that the leading coordinator proposes automatically.
const Adviser = "adviser"

// Worker returns who runs the plan's current step: a node's name or Coordinator. It returns "" after the last step.
func (e *Entry) Worker() string {
	at := e.Status().Step
	if at >= len(e.Plan.Steps) {
		return ""
	}
	return e.workerOf(at)
}

func (e *Entry) workerOf(step int) string {
	if e.Plan.Steps[step].Executor == Coordinator {
		return Coordinator
	}
	return string(e.Node)
}
