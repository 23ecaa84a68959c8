package agent

import (
	"log/slog"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

func TestAnOSDThatAnErrorHasStoppedIsTriedAgain(t *testing.T) {
	wanted, err := disk.ParseWanted([]string{"size=1GB.."}, nil)
	if err != nil {
		t.Fatal(err)
	}
	records := ledger.Of(t.TempDir())
	a := New(Config{Ledger: records, Selected: &Selection{Wanted: wanted}, Log: slog.New(slog.DiscardHandler)})
	stopped := func(name, kind string) plan.ID {
		t.Helper()
		p, err := plan.Plan{
			Subject: "osd on " + name, Disks: []plan.Disk{{ID: plan.DiskID(name)}}, Steps: []plan.Step{{Kind: plan.Kind(kind), What: "do it"}},
		}.Seal(-1)
		if err != nil {
			t.Fatal(err)
		}
		j, err := journal.Create(records.Dir, p)
		if err != nil {
			t.Fatal(err)
		}
		if err := j.Append(executor.Record{Event: executor.Stopped, Error: "the monitors do not answer"}); err != nil {
			t.Fatal(err)
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
		return p.ID
	}
	large, small, other := stopped("large", "osd-mkfs"), stopped("small", "osd-mkfs"), stopped("large", "osd-expand")
	inventory := disk.Inventory{Disks: []storage.Disk{{ID: "large", Size: 1e12}, {ID: "small", Size: 1}}}
	if err := a.retryFailedPlans(&retrySchedule{}, inventory, nil, time.Now()); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[plan.ID]bool{large: false, small: true, other: true} {
		e, err := records.Find(id)
		if err != nil {
			t.Fatal(err)
		}
		if rests := e.Status.Phase == plan.Stopped; rests != want {
			t.Errorf("%s (%s) rests: %v, want %v", e.Plan.Subject, e.Plan.Steps[0].Kind, rests, want)
		}
	}
}

func TestTriesBecomeRarer(t *testing.T) {
	var tr retrySchedule
	now, n := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), 0
	for range 24 * 60 {
		if now = now.Add(time.Minute); tr.due("p", now) {
			n++
		}
	}
	if n < 20 || n > 40 {
		t.Errorf("%d tries a day", n)
	}
}
