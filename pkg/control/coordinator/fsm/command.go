package fsm

import (
	"encoding/json"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Command is one entry of the log. Its encoding never changes: every version replays the logs of all earlier versions.
type Command struct {
	Version int `json:"v"`
	// Key identifies the request. A command that arrives twice is applied once and gets the same result both times. An empty key disables
	// this deduplication.
	Key string `json:"key,omitempty"`
	// Who holds the name from the caller's certificate.
	Who string `json:"who"`
	// At holds the command's time, according to the leader's clock.
	At   time.Time `json:"at"`
	Kind Kind      `json:"kind"`
	Body Body      `json:"body"`
}

// Kind identifies the type of a command.
type Kind string

// Body is the part of a command that depends on its kind. It is one of the types below.
type Body interface {
	kind() Kind
	apply(s *State, c Command) (any, error)
}

// commandVersion is the newest version of commands. The program reads all versions up to this one.
//
// Version 2 adds throttling by bytes and latency, superseded plans and node reports.
//
// Version 3 lets the coordinator clean up its own cancelled step, and forbids exclusions in a node's plans. It also records cleanups and
// the number of attempts for each step.
//
// In version 4, only the cluster's policy can approve plans, and lease terms start at the current Unix time.
//
// Version 5 adds the roster, and version 6 the command that raises the version. All other kinds mean the same as in version 4.
const commandVersion = int(clusterversion.Current)

// firstReleased is the version of a log without a roster, until the cluster version rises. Kubernetes replaces the coordinators one at a
// time, so those of the first operators must be able to read the log meanwhile.
const firstReleased = 4

// firstVersion returns the oldest version in which a kind has its current meaning. A change of a kind's rules must raise it.
func firstVersion(kind Kind) int {
	switch kind {
	case "set-roster":
		return 5
	case "raise-version":
		return 6
	}
	return firstReleased
}

// bodies maps each kind to a function that creates an empty body.
var bodies = map[Kind]func() Body{
	"report-node": func() Body { return &ReportNode{} },
	"maintain":    func() Body { return &Maintain{} },
	"set-subject": func() Body { return &SetSubject{} },
	"set-policy":  func() Body { return &SetPolicy{} },
	"throttle":    func() Body { return &SetThrottle{} },
	"propose":     func() Body { return &Propose{} },
	"approve":     func() Body { return &Approve{} },
	"pause":       func() Body { return &PausePlan{} },
	"resume":      func() Body { return &Resume{} },
	"cancel":      func() Body { return &Cancel{} },
	"abandon":     func() Body { return &Abandon{} },
	"lease":       func() Body { return &TakeLease{} },
	"report-step": func() Body { return &ReportStep{} },
	"supersede":   func() Body { return &Supersede{} },
	"end-begun":   func() Body { return &EndBegun{} },
	"admit":       func() Body { return &Admit{} },
	"join":        func() Body { return &Join{} },
	"set-roster":  func() Body { return &SetRoster{} },

	"raise-version": func() Body { return &RaiseVersion{} },
}

// ReportNode reports a node's inventory.
type ReportNode struct {
	Node       storage.NodeID  `json:"node"`
	Boot       string          `json:"boot"`
	Generation uint64          `json:"generation"`
	Inventory  json.RawMessage `json:"inventory"`
}

// Maintain puts a node into maintenance, so that it gets no work. An empty Why stops the maintenance.
type Maintain struct {
	Node storage.NodeID `json:"node"`
	Why  string         `json:"why"`
}

// SetSubject reports the observed state of a subject.
type SetSubject struct {
	Subject string          `json:"subject"`
	State   json.RawMessage `json:"state"`
}

// SetPolicy writes a policy; a nil Policy removes it.
type SetPolicy struct {
	Name   string  `json:"name"`
	Policy *Policy `json:"policy"`
}

// SetThrottle limits the load that plans put on the cluster.
type SetThrottle struct {
	Throttle Throttle `json:"throttle"`
}

// Propose submits a plan. Node runs the steps whose executor is "node".
type Propose struct {
	Plan plan.Plan      `json:"plan"`
	Node storage.NodeID `json:"node,omitempty"`
	// Subject is the cluster-wide name of the plan's subject. It is empty if that name is the same as Plan.Subject (since version 2).
	Subject string `json:"subject,omitempty"`
}

// Approve approves a plan. Token must be the plan's token, which shows that a user has read the plan.
type Approve struct {
	Plan  plan.ID `json:"plan"`
	Token string  `json:"token"`
}

// PausePlan prevents a plan from starting another step.
type PausePlan struct {
	Plan plan.ID `json:"plan"`
	Why  string  `json:"why"`
}

// Resume continues a plan that was paused, stopped by an error or cancelled partway.
type Resume struct {
	Plan plan.ID `json:"plan"`
	// PausedBy, if set, resumes the plan only if this author paused it. If another author has paused the plan since, the command does
	// nothing.
	PausedBy string `json:"paused_by,omitempty"`
}

// Cancel stops a plan before its next step. If the coordinator is running a step, the leader interrupts that step and then sends a second
// Cancel as confirmation (since version 3).
type Cancel struct {
	Plan plan.ID `json:"plan"`
	// Own restricts the command to withdrawing the caller's own proposal (since version 2).
	Own bool `json:"own,omitempty"`
}

// Abandon gives up a partly executed plan. Other plans may use its subject once the subject's state has been reported again.
type Abandon struct {
	Plan plan.ID `json:"plan"`
}

// Supersede abandons a coordinator plan whose subject has changed, and proposes a replacement unless By is nil. The leader sends it after
// it has stopped its own work on the plan.
type Supersede struct {
	Plan  plan.ID         `json:"plan"`
	Why   string          `json:"why"`
	State json.RawMessage `json:"state"` // the current state of the subject
	By    *plan.Plan      `json:"by,omitempty"`
}

// EndBegun records that the temporary settings of a run have been cleaned up. If the same settings appear later, a user must have set them,
// so they are not cleaned up again. The leader sends this command (since version 3).
type EndBegun struct {
	Plan plan.ID `json:"plan"`
}

// TakeLease requests a lease on the current step of a plan. The result is a Work.
type TakeLease struct {
	Plan   plan.ID       `json:"plan"`
	Holder string        `json:"holder"`
	For    time.Duration `json:"for_ns"`
}

// Work holds a lease and the data that its holder needs to continue the plan.
type Work struct {
	Lease   Lease             `json:"lease"`
	Plan    plan.Plan         `json:"plan"`
	Records []executor.Record `json:"records,omitempty"`
}

// ReportStep reports the progress of a step and renews the lease.
type ReportStep struct {
	Plan   plan.ID         `json:"plan"`
	Holder string          `json:"holder"`
	Term   uint64          `json:"term"`
	Record executor.Record `json:"record"`
	For    time.Duration   `json:"for_ns,omitempty"`
}

func (*ReportNode) kind() Kind  { return "report-node" }
func (*Maintain) kind() Kind    { return "maintain" }
func (*SetSubject) kind() Kind  { return "set-subject" }
func (*SetPolicy) kind() Kind   { return "set-policy" }
func (*SetThrottle) kind() Kind { return "throttle" }
func (*Propose) kind() Kind     { return "propose" }
func (*Approve) kind() Kind     { return "approve" }
func (*PausePlan) kind() Kind   { return "pause" }
func (*Resume) kind() Kind      { return "resume" }
func (*Cancel) kind() Kind      { return "cancel" }
func (*Abandon) kind() Kind     { return "abandon" }
func (*TakeLease) kind() Kind   { return "lease" }
func (*Supersede) kind() Kind   { return "supersede" }
func (*EndBegun) kind() Kind    { return "end-begun" }
func (*ReportStep) kind() Kind  { return "report-step" }

// RaiseVersion raises the cluster version to that of the command. The leader sends it once all members support that version.
type RaiseVersion struct{}

func (*RaiseVersion) kind() Kind { return "raise-version" }

func (*RaiseVersion) apply(s *State, c Command) (any, error) {
	s.recordEvent(c, "coordinators", "the cluster version is %d", c.Version)
	return struct{}{}, nil
}

// NewCommand creates a command of the newest version.
func NewCommand(who, key string, at time.Time, b Body) Command {
	return Command{Version: commandVersion, Key: key, Who: who, At: at.UTC(), Kind: b.kind(), Body: b}
}

// For returns the command in the version of the state to which it will be applied, so that all members can read it.
func (c Command) For(s *State) Command {
	c.Version = min(c.Version, max(s.Version, firstVersion(c.Kind)))
	return c
}

// Encode serializes a command for the log.
func (c Command) Encode() ([]byte, error) {
	data, err := json.Marshal(c)
	if err != nil {
		return nil, fault.New(fault.Invalid, "encode command %s: %w", c.Kind, err)
	}
	return data, nil
}

// Decode parses a command. It returns fault.Unsupported if a newer version wrote the command; such a command must not be skipped. It
// returns fault.Invalid if the data is not a command.
func Decode(data []byte) (Command, error) {
	var raw struct {
		Command

		Body json.RawMessage `json:"body"`
	}
	if err := json.Unmarshal(data, &raw); err != nil {
		return Command{}, fault.New(fault.Invalid, "read command: %w", err)
	}
	c := raw.Command
	build, known := bodies[c.Kind]
	if c.Version > commandVersion || c.Version == commandVersion && !known {
		return Command{}, fault.New(fault.Unsupported, "command %q of version %d was written by a newer Holdfast: upgrade this coordinator",
			c.Kind, c.Version)
	}
	if c.Version < 1 || !known || firstVersion(c.Kind) > max(c.Version, firstReleased) {
		return Command{}, fault.New(fault.Invalid, "command %q does not exist in version %d", c.Kind, c.Version)
	}
	c.Body = build()
	if err := json.Unmarshal(raw.Body, c.Body); err != nil {
		return Command{}, fault.New(fault.Invalid, "read command %s: %w", c.Kind, err)
	}
	return c, nil
}
