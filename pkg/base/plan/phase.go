package plan

// Phase is the state of a plan, whether an agent or the coordinators run it. The strings are stored, and scripts read them.
type Phase string

// The phases.
const (
	Proposed Phase = "proposed" // waits for approval
	// Approved and Waiting both mean that the plan has not started. The coordinators store Approved; Waiting is an empty journal.
	Approved  Phase = "approved"
	Waiting   Phase = "waiting"
	Running   Phase = "running" // running, or interrupted and ready to run again
	Paused    Phase = "paused"
	Stopped   Phase = "stopped" // failed; continues when it is resumed
	Cancelled Phase = "cancelled"
	Completed Phase = "completed"
	Abandoned Phase = "abandoned" // given up partway; its changes are not undone
)

// Moves reports whether a plan in this phase makes progress without any action by the user.
func (p Phase) Moves() bool { return p == Approved || p == Waiting || p == Running }

// Final reports whether the plan can never run again.
func (p Phase) Final() bool { return p == Completed || p == Abandoned }

// Stage names what Ceph does with the data during a step. Scripts read the strings.
type Stage string

// The stages.
const (
	AddsCopies  Stage = "adding copies" // the pools have more copies afterwards than ever before
	MovesCopies Stage = "moving copies"
	ChangesPGs  Stage = "changing PGs"
	Balances    Stage = "balancing"
)
