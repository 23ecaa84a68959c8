package coordinator

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

func TestNoteNamesWhatAPlanWaitsFor(t *testing.T) {
	state := newMemory().state
	e := &fsm.Entry{Node: "n1", Phase: plan.Approved, Plan: plan.Plan{Steps: []plan.Step{{Executor: "agent/n1"}}}}
	state.Plans["waiting"], state.Nodes["n1"] = e, fsm.Node{}
	if note := noteOn(state, e); note != "" {
		t.Errorf("a plan that can start has the note %q", note)
	}
	state.Nodes["n1"] = fsm.Node{Maintenance: "new fan"}
	if note := noteOn(state, e); !strings.Contains(note, "maintenance of n1 (new fan)") {
		t.Errorf("during a maintenance, the note is %q", note)
	}
}
