package model

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// during returns an event with its times in seconds.
func during(start, end int, e Event) []Event {
	e.Start, e.End = time.Duration(start)*time.Second, time.Duration(end)*time.Second
	return []Event{e}
}

// attempt is a write to volume v that is not acknowledged. The writer has the name of its machine.
func attempt(at int, machine, key, value string) []Event {
	return during(at, 0, Event{Kind: Write, Machine: machine, Writer: machine, Object: "v", Key: key, Value: value})
}

// written is a write that is acknowledged after one second.
func written(at int, machine, key, value string) []Event {
	return slices.Concat(attempt(at, machine, key, value), during(0, at+1, Event{Kind: Acknowledge, Value: value, OK: true}))
}

func read(at int, object string, keysAndValues ...string) []Event {
	content := map[string]string{}
	for pair := range slices.Chunk(keysAndValues, 2) {
		content[pair[0]] = pair[1]
	}
	return during(at, at+1, Event{Kind: Read, Object: object, Content: content})
}

func copied(start, end int, source, object string) []Event {
	return during(start, end, Event{Kind: Copy, Source: source, Object: object})
}

func mounted(at int, machine string) []Event {
	return during(at, at+1, Event{Kind: Mount, Machine: machine, Object: "v"})
}

// responses has a status of m1 every five seconds.
func responses(from, to int, ok bool, warned ...string) (events []Event) {
	for at := from; at <= to; at += 5 {
		events = append(events, during(at, at, Event{Kind: Status, Machine: "m1", OK: ok, Warned: warned})...)
	}
	return events
}

// waiting adds the note that the files of v wait for another machine.
func waiting(responses []Event) []Event {
	for i := range responses {
		responses[i].Waiting = []string{"v"}
	}
	return responses
}

type historyCase struct {
	name   string
	broken Rule // empty if the history is valid
	events [][]Event
}

// checkCases puts each history after the creation of volume v, its mount on m1, and the write a=1.
func checkCases(t *testing.T, shared bool, cases []historyCase) {
	t.Helper()
	start := slices.Concat(during(0, 1, Event{Kind: Create, Object: "v", Shared: shared}), mounted(2, "m1"), written(4, "m1", "a", "1"))
	for _, c := range cases {
		found := Check(slices.Concat(start, slices.Concat(c.events...)))
		if c.broken == "" && len(found) > 0 || c.broken != "" && (len(found) != 1 || found[0].Rule != c.broken) {
			t.Errorf("%s: got %q, want a violation of %q", c.name, found, c.broken)
		}
	}
}

func TestLostWritesAreFound(t *testing.T) {
	checkCases(t, false, []historyCase{
		{"the write is there", "", [][]Event{read(10, "v", "a", "1")}},
		{"the file is missing", NoLoss, [][]Event{read(10, "v")}},
		{"the old value is back", NoLoss, [][]Event{written(6, "m1", "a", "2"), read(10, "v", "a", "1")}},
		{"the value is damaged", NoLoss, [][]Event{read(10, "v", "a", "damaged")}},
		{"the value is in another file too", NoLoss, [][]Event{read(10, "v", "a", "1", "b", "1")}},
		{"a read overlaps the write", "", [][]Event{written(10, "m1", "a", "2"), read(10, "v", "a", "1"), read(10, "v", "a", "2")}},
		{"an unacknowledged write is missing", "", [][]Event{attempt(6, "m1", "a", "2"), read(10, "v", "a", "1")}},
		{"an unacknowledged write is there", "", [][]Event{attempt(6, "m1", "a", "2"), read(10, "v", "a", "2")}},
		{"a former holder's write replaces the new holder's", NoLoss, [][]Event{
			attempt(6, "m1", "a", "2"), mounted(8, "m2"), written(10, "m2", "a", "3"), read(20, "v", "a", "2"),
		}},
		{"the write is on the system disk", NoLoss, [][]Event{attempt(6, "m1", "a", "2"), during(0, 7, Event{Kind: Acknowledge, Value: "2"})}},
	})
}

func TestWrongCopiesAreFound(t *testing.T) {
	snapshot := slices.Concat(written(12, "m1", "a", "2"), written(14, "m1", "b", "3"), copied(10, 20, "v", "s"), written(22, "m1", "a", "4"),
		copied(30, 31, "s", "c"), copied(30, 31, "s", "d"))
	mixed := [][]Event{snapshot, read(40, "c", "a", "1", "b", "3")}
	checkCases(t, false, []historyCase{
		{"the content at the start", "", [][]Event{snapshot, read(40, "c", "a", "1"), read(40, "d", "a", "1")}},
		{"the content at the end", "", [][]Event{snapshot, read(40, "c", "a", "2", "b", "3")}},
		{"an earlier write is missing", ExactCopies, [][]Event{snapshot, read(40, "c")}},
		{"a later write is there", ExactCopies, [][]Event{snapshot, read(40, "c", "a", "4", "b", "3")}},
		{"two clones differ", ExactCopies, [][]Event{snapshot, read(40, "c", "a", "1"), read(40, "d", "a", "2")}},
		{"the content of two times", ExactCopies, mixed},
	})
	checkCases(t, true, []historyCase{{"the content of two times on CephFS", "", mixed}})
}

func TestASecondWriterIsFound(t *testing.T) {
	both := [][]Event{mounted(10, "m2"), written(12, "m2", "a", "2"), written(14, "m1", "b", "3")}
	checkCases(t, false, []historyCase{
		{"the former holder writes", OneWriter, both},
		{"its write fails", "", [][]Event{mounted(10, "m2"), attempt(14, "m1", "b", "3")}},
		{"its write overlaps the take", "", [][]Event{written(10, "m1", "b", "3"), mounted(10, "m2")}},
		{"it has taken the volume back", "", [][]Event{mounted(10, "m2"), mounted(12, "m1"), written(14, "m1", "b", "3")}},
	})
	checkCases(t, true, []historyCase{{"two machines write to CephFS", "", both}})
}

func TestAWrongPromiseOfWritesIsFound(t *testing.T) {
	writing := during(4, 100, Event{Kind: Writing, Machine: "m1", Writer: "m1", Object: "v"})
	checkCases(t, false, []historyCase{
		{"the status never notices", TrueStatus, [][]Event{responses(0, 100, true), writing}},
		{"the status warns about the volume", "", [][]Event{responses(0, 100, true, "v"), writing}},
		{"a file waits for another machine", "", [][]Event{waiting(responses(0, 100, true)), writing}},
		{"a file waits for longer than the status says", TrueStatus, [][]Event{
			waiting(responses(0, 400, true)), during(0, 400, Event{Kind: Writing, Machine: "m1", Object: "v", Writer: "m1"}),
		}},
		{"the status warns about another volume", TrueStatus, [][]Event{responses(0, 100, true, "other"), writing}},
		{"writes continue in time", "", [][]Event{responses(0, 70, true), written(35, "m1", "a", "2"), written(65, "m1", "a", "3"), writing}},
		{"the status notices in time", "", [][]Event{responses(0, 30, true), responses(35, 75, false), responses(80, 100, true), writing}},
		{"the status was not requested", "", [][]Event{responses(0, 20, true), responses(80, 100, true), writing}},
	})
}

func TestFailedCommandsRecoveriesAndCleanupsAreViolations(t *testing.T) {
	for kind, rule := range map[Kind]Rule{Repeat: Repeatable, Advice: Repeatable, Recovery: SelfHealing, Cleanup: NothingIsLeft} {
		checkCases(t, false, []historyCase{
			{string(kind) + " succeeds", "", [][]Event{{{Kind: kind, OK: true}}}}, {string(kind) + " fails", rule, [][]Event{{{Kind: kind}}}},
		})
	}
}

func TestAHistoryIsReadWithoutItsUnfinishedLine(t *testing.T) {
	history, want := History(filepath.Join(t.TempDir(), "history")), slices.Concat(written(4, "m1", "a", "1"), read(6, "v", "a", "1"))
	for _, e := range append(want, Event{Kind: Status}) {
		if err := history.Append(e); err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.Stat(string(history))
	if err == nil {
		err = os.Truncate(string(history), file.Size()-3)
	}
	if err != nil {
		t.Fatal(err)
	}
	got, err := history.Events()
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Error(err, diff)
	}
}
