package coordinator_test

import (
	"math"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
)

// said returns an operation for a sequential history.
func said(a act, o outcome) porcupine.Operation { return porcupine.Operation{Input: a, Output: o} }

// TestTheModelOfAPlanExplainsNoFault checks that the model rejects histories that coordinators must never produce.
func TestTheModelOfAPlanExplainsNoFault(t *testing.T) {
	read := act{verb: reads}
	proposed := sight{phase: plan.Proposed, by: "p", run: plan.Waiting}
	approved := proposed
	approved.phase, approved.approvedBy = plan.Approved, "p"
	running := approved
	running.phase, running.run = plan.Running, plan.Running
	second := running
	second.step = 1
	report := func(term uint64, step int, e executor.Event) act {
		return act{verb: reports, term: term, step: step, event: e}
	}
	heard := func(term uint64) outcome { return outcome{term: term, phase: plan.Running} }
	begin := []porcupine.Operation{
		said(act{who: "p", verb: proposes}, outcome{}), said(act{who: "p", verb: approves}, outcome{}),
		said(act{verb: takes}, outcome{term: 7, saw: sight{run: plan.Waiting}}), said(report(7, 0, executor.StepBegun), heard(7)),
	}
	again := said(act{verb: takes}, outcome{term: 9, saw: sight{run: plan.Running}})
	lost := said(act{verb: takes}, outcome{unanswered: true})
	for name, each := range map[string]struct {
		then []porcupine.Operation
		want porcupine.CheckResult
	}{
		"what is so": {[]porcupine.Operation{
			said(read, outcome{saw: running}), said(report(7, 0, executor.StepVerified), heard(7)), said(read, outcome{saw: second}),
		}, porcupine.Ok},
		"an approval that is lost": {[]porcupine.Operation{said(read, outcome{saw: proposed})}, porcupine.Illegal},
		"an approval by somebody else": {[]porcupine.Operation{
			said(read, outcome{saw: sight{phase: plan.Running, by: "p", approvedBy: "q", run: plan.Running}}),
		}, porcupine.Illegal},
		"a plan that is lost": {[]porcupine.Operation{said(read, outcome{})}, porcupine.Illegal},
		"a report of a stale term": {[]porcupine.Operation{again, said(report(7, 0, executor.StepVerified), heard(9))},
			porcupine.Illegal},
		"a stale term that is refused": {[]porcupine.Operation{
			again, said(report(7, 0, executor.StepVerified), outcome{refused: fault.Aborted}),
		}, porcupine.Ok},
		"a good term that is refused": {[]porcupine.Operation{said(report(7, 0, executor.StepVerified), outcome{refused: fault.Aborted})},
			porcupine.Illegal},
		"a term made stale by nobody knows": {[]porcupine.Operation{
			lost, said(report(7, 0, executor.StepVerified), outcome{refused: fault.Aborted}),
		}, porcupine.Ok},
		"a term that was given before": {[]porcupine.Operation{
			again, said(act{verb: takes}, outcome{term: 8, saw: sight{run: plan.Running}}),
		}, porcupine.Illegal},
		"a step that goes back": {[]porcupine.Operation{
			said(report(7, 0, executor.StepVerified), heard(7)), said(read, outcome{saw: second}), said(read, outcome{saw: running}),
		}, porcupine.Illegal},
		"work that begins at an earlier step": {[]porcupine.Operation{said(report(7, 0, executor.StepVerified), heard(7)), again},
			porcupine.Illegal},
		"a step that nobody told of": {[]porcupine.Operation{said(read, outcome{saw: second})}, porcupine.Illegal},
		"a pause that is forgotten": {[]porcupine.Operation{
			said(act{who: "q", verb: pauses}, outcome{}), said(read, outcome{saw: running}),
		}, porcupine.Illegal},
		"work on a plan that is paused": {[]porcupine.Operation{said(act{who: "q", verb: pauses}, outcome{}), again}, porcupine.Illegal},
	} {
		t.Run(name, func(t *testing.T) { checkSequence(t, slices.Concat(begin, each.then), each.want) })
	}
}

// checkSequence checks operations that ran one after the other.
func checkSequence(t *testing.T, history []porcupine.Operation, want porcupine.CheckResult) {
	t.Helper()
	for i := range history {
		o := &history[i]
		o.Call, o.Return = int64(2*i), int64(2*i+1)
		if o.Output == any(outcome{unanswered: true}) {
			o.Return = math.MaxInt64
		}
	}
	if got := porcupine.CheckOperationsTimeout(lives, history, 0); got != want {
		t.Errorf("%s, want %s:\n%s", got, want, told(lives, history))
	}
}
