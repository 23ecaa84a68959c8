package agent

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// Checks derives the problems from an observation. It is a pure function.
func (s Sight) Checks() []health.Check {
	var all []health.Check
	var subjects []string
	add := func(code codes.Code, severity health.Level, action, format string, args ...any) {
		all = append(all, health.Check{
			Code: string(code), Severity: severity, Message: fmt.Sprintf(format, args...), Action: action, Subjects: subjects,
		})
	}
	for _, d := range s.Inventory.Disks {
		subjects = []string{"disk " + string(d.ID)}
		switch h := s.Health[d.ID]; h.Known() {
		case smart.Failing:
			add(codes.DiskFailing, health.Err, "replace the disk while it still works", "disk %s (%s) is failing: %s",
				d.ID, d.Name, strings.Join(h.Concerns, ", "))
		case smart.Worn:
			add(codes.DiskWorn, health.Warn, "have a replacement disk ready", "disk %s (%s): %s",
				d.ID, d.Name, strings.Join(h.Concerns, ", "))
		}
	}
	for _, m := range s.Missing {
		subjects = []string{"disk " + string(m.Disk)}
		add(codes.DiskGone, health.Err, "reconnect the disk; if it is lost: "+replaceBy(m.Stack, m.Disk),
			"disk %s of stack %s is missing from this machine", m.Disk, m.Stack)
	}
	for _, a := range s.Arrays {
		for _, d := range a.Failed {
			subjects = []string{"disk " + string(d)}
			add(codes.DiskFailing, health.Err, replaceBy(a.Stack, d), "disk %s has failed in array %s of stack %s", d, a.Name, a.Stack)
		}
		subjects = []string{fmt.Sprintf("array %s of stack %s", a.Name, a.Stack)}
		switch {
		case !a.Runs:
			add(codes.ArrayDown, health.Err, "holdfast plan activate "+shell.Quote(a.Stack), "array %s of stack %s is not running",
				a.Name, a.Stack)
		case a.Array.Degraded > 0:
			add(codes.ArrayDegraded, health.Warn, "", "array %s of stack %s is missing %d of %d members: %s",
				a.Name, a.Stack, a.Array.Degraded, a.Array.Disks, describeRedundancy(a))
		}
		if a.Array.Consistency == md.PolicyPPL {
			add(codes.ArrayParityLog, health.Warn, "holdfast explain "+string(codes.ArrayParityLog),
				"array %s of stack %s still has a partial parity log, so a power cut can lose synced writes", a.Name, a.Stack)
		}
		if a.Runs && a.Array.Mismatches > 0 && !a.Array.Busy() && a.Want.Level != layout.RAID1 { // md also counts a mirror's in-flight writes
			add(codes.ArrayMismatch, health.Warn, "holdfast explain "+string(codes.ArrayMismatch),
				"array %s of stack %s: its last scrub found %d sectors whose parity does not match", a.Name, a.Stack, a.Array.Mismatches)
		}
	}
	if s.Err != "" {
		subjects = nil
		add(codes.ArrayDown, health.Unknown, "", "cannot read the state of the arrays: %s", s.Err)
	}
	return all
}

// Examined reports whether the arrays and the health of the disks have been read at least once.
func (m *Monitor) Examined() bool {
	s := m.Sight()
	return s.Inventory.Generation > 0 && (m.HealthEvery == 0 || s.Health != nil || !slices.ContainsFunc(s.Inventory.Disks, supportsHealth))
}

// Against returns the symptoms of a failing disk, or "" if it is not failing.
func (s Sight) Against(id storage.DiskID) string {
	h, _ := s.HealthOf(id)
	if h.Known() != smart.Failing {
		return ""
	}
	return cmp.Or(strings.Join(h.Concerns, ", "), "the disk's own health check reports a failure")
}

func replaceBy(stack string, d storage.DiskID) string {
	return fmt.Sprintf("holdfast plan grow %s --step replace:%s=NEW", shell.Quote(stack), shell.Quote(string(d)))
}

// describeRedundancy describes how many more members a degraded array can lose, and the progress of its recovery.
func describeRedundancy(a ArraySight) string {
	left := a.Want.Level.Survives(len(a.Want.Members)) - a.Array.Degraded
	text := fmt.Sprintf("the array can survive %d more disk failures", max(left, 0))
	if a.Array.Syncing() && a.Array.Total > 0 {
		text += fmt.Sprintf("; %s %.0f %%", a.Array.Action, 100*float64(a.Array.Done)/float64(a.Array.Total))
	}
	return text
}
