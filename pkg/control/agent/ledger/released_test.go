package ledger_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
)

// These are three plans of a stack, as the released version's agent stored them: the plan that created the stack, a plan that was paused
// during a reshape, and a plan that was never approved. Never edit their files.
const (
	releasedMade   plan.ID = "8fb7bf55d4c8028f"
	releasedPaused plan.ID = "80888544d083b1a2"
	releasedWaits  plan.ID = "73feac5445f38e24"
)

func TestPlansOfTheReleasedVersionAreWhereTheyWere(t *testing.T) {
	l := ledger.Of("testdata/released")
	for id, want := range map[plan.ID]struct {
		phase       plan.Phase
		step, steps int
		pausing     bool
	}{
		releasedMade:   {plan.Completed, 9, 9, false},
		releasedPaused: {plan.Running, 4, 9, true},
		releasedWaits:  {plan.Proposed, 0, 7, false},
	} {
		e, err := l.Find(id)
		if err != nil {
			t.Errorf("plan %s: %v", id, err)
			continue
		}
		if s := e.Status; s.Phase != want.phase || s.Step != want.step || s.Steps != want.steps || e.Pausing != want.pausing {
			t.Errorf("plan %s: %+v, pausing: %v; want %+v", id, s, e.Pausing, want)
		}
		s, err := stack.Parse(e.Plan.State)
		if err != nil {
			t.Errorf("the stack after plan %s: %v", id, err)
		}
		fields.KeepValue(t, "the stack after plan "+string(id), e.Plan.State, s)
	}
	if _, _, err := l.Stack("media"); !errors.Is(err, fault.Busy) {
		t.Errorf("a plan of the stack is between its steps, and the ledger says %v", err)
	}
	if last, exists, err := l.Last("media"); err != nil || !exists || last.ID != releasedPaused {
		t.Errorf("the stack is brought up by plan %q: %v", last.ID, err)
	}
}

func TestJournalsOfTheReleasedVersionAreReadWhole(t *testing.T) {
	list, err := journal.List("testdata/released/plans")
	if err != nil || len(list) != 2 {
		t.Fatalf("%d journals: %v", len(list), err)
	}
	for _, e := range list {
		data, err := os.ReadFile(e.Path)
		if err != nil {
			t.Fatal(err)
		}
		lines := bytes.Split(bytes.TrimSpace(data), []byte("\n"))
		if len(lines) != 1+len(e.Records) {
			t.Fatalf("%s has %d lines, and %d records were read", e.Path, len(lines), len(e.Records))
		}
		const checksum = len("01234567 ")
		name := filepath.Base(e.Path)
		fields.KeepValue(t, name, lines[0][checksum:], e.Plan)
		for i, r := range e.Records {
			fields.KeepValue(t, name, lines[i+1][checksum:], r)
		}
	}
}
