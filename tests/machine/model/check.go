package model

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Rule is a promise of Holdfast.
type Rule string

// The rules that Check enforces.
const (
	NoLoss        Rule = "no acknowledged write is lost or lands on the system disk"
	ExactCopies   Rule = "snapshots, clones and restored backups have the content of their source"
	OneWriter     Rule = "an RBD volume never has two writers"
	TrueStatus    Rule = "writes work if the status has reported that for longer than its delay"
	Repeatable    Rule = "an interrupted command can be repeated, and a printed next step is accepted"
	SelfHealing   Rule = "after the faults, the cluster becomes healthy with only the commands that the status prints"
	NothingIsLeft Rule = "nothing is left after everything was deleted"
)

const (
	// StatusDelay is how long the status may promise writes that do not work: the 15 seconds of docs/guides/status.md, and as much again
	// for the interval of Holdfast's checks and for a busy test machine.
	StatusDelay = 30 * time.Second
	// FileWait is how long a CephFS file may wait for the client of another machine: Ceph's session_autoclose.
	FileWait = 5 * time.Minute
	// statusGap is the longest time between two responses across which the status counts as unchanged.
	statusGap = 15 * time.Second
)

// Violation is a broken rule.
type Violation struct {
	Rule Rule
	Text string
}

func (v Violation) String() string { return fmt.Sprintf("violation of %q: %s", v.Rule, v.Text) }

func violation(rule Rule, format string, args ...any) Violation {
	return Violation{rule, fmt.Sprintf(format, args...)}
}

// Check returns the violations in a history, which may be unfinished.
func Check(history []Event) []Violation {
	objects := collectObjects(history)
	return slices.Concat(checkOutcomes(history), checkReads(history, objects), checkWriters(objects), checkStatus(history, objects))
}

// checkOutcomes reports the events that record their own failure.
func checkOutcomes(history []Event) (found []Violation) {
	rules := map[Kind]Rule{Acknowledge: NoLoss, Repeat: Repeatable, Advice: Repeatable, Recovery: SelfHealing, Cleanup: NothingIsLeft}
	for _, e := range history {
		if rule := rules[e.Kind]; rule != "" && !e.OK {
			found = append(found, violation(rule, "%s at %s: %s", e.Kind, e.End, e.Text))
		}
	}
	return found
}

// checkWriters reports, for each volume, the first acknowledged write of a machine that had lost the volume to another one.
func checkWriters(objects map[string]*object) (found []Violation) {
	for _, o := range sortedObjects(objects) {
		for _, w := range o.writes {
			if taker, lost := o.lostTo(w); lost && w.acknowledged && !o.shared {
				found = append(found, violation(OneWriter, "%s of %s at %s was acknowledged, although %s had mounted %s at %s",
					w.Value, w.Machine, w.Start, taker.Machine, o.name, taker.End))
				break
			}
		}
	}
	return found
}

// lostTo returns the mount by which another machine had the volume during all of a write.
func (o *object) lostTo(w *write) (taker Event, lost bool) {
	for _, m := range o.mounts {
		if m.Machine != w.Machine && m.End < w.Start {
			taker, lost = m, true
		}
	}
	regained := func(m Event) bool { return m.Machine == w.Machine && m.End > taker.Start && m.Start < w.End }
	return taker, lost && !slices.ContainsFunc(o.mounts, regained)
}

// checkStatus reports the pauses of writers during which the status on their machine has promised writes for longer than StatusDelay.
func checkStatus(history []Event, objects map[string]*object) (found []Violation) {
	responses := map[string][]Event{}
	for _, e := range history {
		if e.Kind == Status {
			responses[e.Machine] = append(responses[e.Machine], e)
		}
	}
	for _, e := range history {
		if e.Kind != Writing {
			continue
		}
		progress := []time.Duration{e.Start, e.End}
		for _, w := range objects[e.Object].writes {
			if w.Writer == e.Writer && w.acknowledged && w.End < e.End {
				progress = append(progress, w.End)
			}
		}
		slices.Sort(progress)
		for i, from := range progress[:len(progress)-1] {
			if promised := longestPromise(responses[e.Machine], e.Object, from, progress[i+1]); promised > StatusDelay {
				found = append(found, violation(TrueStatus, "no write to %s on %s worked from %s to %s, and the status promised writes for %s of that",
					e.Object, e.Machine, from, progress[i+1], promised))
			}
		}
	}
	return found
}

// longestPromise returns the longest time between from and to in which all responses of one machine promised writes to an object.
func longestPromise(responses []Event, object string, from, to time.Duration) (longest time.Duration) {
	if to-from <= StatusDelay {
		return 0
	}
	var first, last *Event
	for _, r := range responses {
		isExcused := slices.Contains(r.Warned, object) || slices.Contains(r.Waiting, object) && r.Start < from+FileWait
		if !r.OK || isExcused || r.Start < from || r.End > to {
			first = nil
			continue
		}
		if first != nil && r.Start-last.End > statusGap {
			first = nil
		}
		first, last = cmp.Or(first, &r), &r
		longest = max(longest, last.Start-first.End)
	}
	return longest
}
