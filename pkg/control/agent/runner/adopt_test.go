package runner

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// growing returns a stack and a plan that grows it.
func growing(t *testing.T) (stack.Stack, plan.Plan) {
	t.Helper()
	disk := func(id string) layout.Disk { return layout.Disk{ID: id, Size: 8 * storage.GiB} }
	s, _, err := stack.New("media", "6a5f3c2e-0000-4000-8000-000000000001", []layout.Disk{disk("D1"), disk("D2")},
		layout.Policy{Tolerance: 1, Reserve: storage.GiB}, stack.Volume{}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	_, p, err := s.Grow(layout.Change{Add: []layout.Disk{disk("D3")}}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	return s, p
}

// The step that adopts a stack imports the plan that was running on it. The step may be interrupted after any record.
func TestThePlanOfADeadMachineIsKnownHoweverOftenItIsCutOff(t *testing.T) {
	_, p := growing(t)
	const verified = 3
	for cut := range verified + 3 {
		a := &adoptStep{book: ledger.Of(t.TempDir()), args: stack.AdoptArgs{Plan: &p, Verified: verified}}
		if err := a.resume(); err != nil {
			t.Fatal(err)
		}
		whole, err := journal.Read(a.book.Dir, p.ID)
		if err != nil {
			t.Fatal(err)
		}
		a.book = ledger.Of(t.TempDir())
		j, err := journal.Create(a.book.Dir, p)
		for _, r := range whole.Records[:cut] {
			err = errors.Join(err, j.Append(r))
		}
		if err := errors.Join(err, j.Close(), a.resume(), a.resume()); err != nil {
			t.Fatal(err)
		}
		e, err := a.book.Find(p.ID)
		again, bad := journal.Read(a.book.Dir, p.ID)
		if err := errors.Join(err, bad); err != nil || len(again.Records) != len(whole.Records) || e.Status.Phase != plan.Stopped ||
			e.Status.Step != verified {
			t.Errorf("cut off after %d records: %+v, %v", cut, e.Status, err)
		}
		if _, _, err := a.book.Stack("media"); !errors.Is(err, fault.Busy) {
			t.Errorf("the stack is as if no plan were at work on it: %v", err)
		}
	}
}

func TestOfWhatDisksSayTheNewestIsRight(t *testing.T) {
	s, p := growing(t)
	at := func(serial uint64, verified int) stack.Description {
		return stack.Description{Serial: serial, Stack: s, Plan: &p, Verified: verified}
	}
	for name, c := range map[string]struct {
		said     []stack.Description
		verified int
		torn     bool
	}{
		"all say the same":                        {[]stack.Description{at(5, 2), at(5, 2)}, 2, false},
		"one was away":                            {[]stack.Description{at(5, 2), at(4, 1)}, 2, false},
		"the newest comes last":                   {[]stack.Description{at(4, 1), at(5, 2)}, 2, false},
		"they ran apart":                          {[]stack.Description{at(5, 2), at(5, 3)}, 2, true},
		"two ran apart, and a third one is newer": {[]stack.Description{at(5, 2), at(5, 3), at(6, 4)}, 4, false},
	} {
		found := map[string]*Stray{}
		for i, d := range c.said {
			mergeDescription(found, d, string(rune('a'+i)), plan.DiskID(rune('A'+i)))
		}
		if got := found[s.UUID]; len(found) != 1 || got.Verified != c.verified || (got.Torn != "") != c.torn || len(got.Here) != len(c.said) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
