package agent_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

func TestADiskThatHangsDoesNotKeepArraysFromBeingLookedAt(t *testing.T) {
	var looks atomic.Int64
	hangs := make(chan struct{})
	ctx, cancel := context.WithCancel(t.Context())
	m := &agent.Monitor{
		Ledger: ledger.Of(t.TempDir()), Log: slog.New(slog.DiscardHandler), Now: time.Now, Every: time.Millisecond, HealthEvery: time.Hour,
		Inventory: func() disk.Inventory { return disk.Inventory{Generation: 1, Disks: []storage.Disk{{ID: "D1"}}} },
		Arrays:    func() ([]md.Array, error) { looks.Add(1); return nil, nil },
		Health: func(ctx context.Context, _ string) (smart.Health, error) {
			close(hangs)
			<-ctx.Done()
			return smart.Health{}, ctx.Err()
		},
	}
	done := make(chan struct{})
	go func() { _ = m.Run(ctx); close(done) }()
	<-hangs
	then := looks.Load()
	await(t, "arrays are looked at", func() bool { return looks.Load() > then+2 })
	cancel()
	<-done
}

func TestAScrubThatDoesNotBeginStaysDueAndHoldsNoOtherUp(t *testing.T) {
	records := ledger.Of(t.TempDir())
	one, p := made(t, "media")
	other, q, err := stack.New("music", "6a5f3c2e-0000-4000-8000-000000000002", disks(3, 4), layout.Policy{Tolerance: 1, Reserve: storage.GiB},
		stack.Volume{FileSystem: "ext4", MountPoint: "/mnt/music"}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	record(t, records, p)
	record(t, records, q)
	now := time.Unix(1e9, 0)
	var tried []string
	refused := one.Arrays[0].UUID
	m := &agent.Monitor{
		Ledger: records, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }, ScrubEvery: 24 * time.Hour,
		Inventory: func() disk.Inventory { return disk.Inventory{Generation: 1} },
		Arrays: func() ([]md.Array, error) {
			return []md.Array{{UUID: one.Arrays[0].UUID, Action: "idle"}, {UUID: other.Arrays[0].UUID, Action: "idle"}}, nil
		},
		Scrub: func(a md.Array) error {
			tried = append(tried, a.UUID)
			if a.UUID == refused {
				return errors.New("read-only")
			}
			return nil
		},
	}
	m.Look(t.Context()) // starts the scrub interval
	now = now.Add(25 * time.Hour)
	m.Look(t.Context())
	m.Look(t.Context())
	refused = ""
	m.Look(t.Context())
	m.Look(t.Context())
	a, b := one.Arrays[0].UUID, other.Arrays[0].UUID
	if want := []string{a, b, a, a}; !slices.Equal(tried, want) {
		t.Errorf("tried %v, want %v", tried, want)
	}
}

func TestAnArrayIsNotScrubbedWhileAPlanIsAtWorkOnItsStack(t *testing.T) {
	records := ledger.Of(t.TempDir())
	s, p := made(t, "media")
	j, err := journal.Create(records.Dir, p)
	if err == nil {
		err = j.Append(executor.Record{Event: executor.StepBegun})
	}
	if err != nil {
		t.Fatal(err)
	}
	now, scrubs := time.Unix(1e9, 0), 0
	m := &agent.Monitor{
		Ledger: records, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }, ScrubEvery: 24 * time.Hour,
		Inventory: func() disk.Inventory { return disk.Inventory{Generation: 1} },
		Arrays:    func() ([]md.Array, error) { return []md.Array{{UUID: s.Arrays[0].UUID, Action: "idle"}}, nil },
		Scrub:     func(md.Array) error { scrubs++; return nil },
	}
	m.Look(t.Context()) // starts the scrub interval
	now = now.Add(25 * time.Hour)
	m.Look(t.Context())
	if scrubs != 0 {
		t.Error("it was scrubbed")
	}
	if err := errors.Join(j.Append(executor.Record{Event: executor.Completed, Step: len(p.Steps)}), j.Close()); err != nil {
		t.Fatal(err)
	}
	m.Look(t.Context())
	if scrubs != 1 {
		t.Errorf("%d scrubs after the plan", scrubs)
	}
}

func TestADiskIsJudgedBySeveralLooksAlsoOfEarlierAgents(t *testing.T) {
	records, now := ledger.Of(t.TempDir()), time.Unix(1e9, 0)
	tells := map[string]smart.Health{"sda": {State: smart.Good, Pending: 3}, "sdb": {State: smart.Failing, Concerns: []string{"it says so"}}}
	var requests []string
	disks := []storage.Disk{{ID: "D1", Name: "sda"}, {ID: "D2", Name: "sdb"}, {Name: "zram0"}}
	begin := func() *agent.Monitor {
		return &agent.Monitor{
			Ledger: records, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }, HealthEvery: time.Hour,
			Inventory: func() disk.Inventory {
				return disk.Inventory{Generation: 1, Disks: disks}
			},
			Arrays: func() ([]md.Array, error) { return nil, nil },
			Health: func(_ context.Context, name string) (smart.Health, error) {
				requests = append(requests, name)
				return tells[name], nil
			},
		}
	}
	m := begin()
	for _, c := range []struct {
		after  time.Duration
		asked  []string
		alarms int
	}{
		{0, []string{"sda", "sdb"}, 1}, {time.Minute, nil, 1}, {smart.Again, []string{"sda"}, 2}, {time.Minute, nil, 2},
		{time.Hour, []string{"sda", "sdb"}, 2},
	} {
		now, requests = now.Add(c.after), nil
		m.Ask(t.Context())
		m.Look(t.Context())
		if checks := m.Sight().Checks(); !slices.Equal(requests, c.asked) || len(checks) != c.alarms {
			t.Errorf("after %s more: asked %v, %+v", c.after, requests, checks)
		}
	}
	disks = append(disks, storage.Disk{ID: "D3", Name: "sdc"}) // a new disk is queried at once
	for _, want := range [][]string{{"sdc"}, nil} {
		requests = nil
		m.Ask(t.Context())
		if !slices.Equal(requests, want) {
			t.Errorf("asked %v, want %v", requests, want)
		}
	}
	disks = disks[:3]
	m = begin() // after a boot, while both disks are asleep
	for name := range tells {
		tells[name] = smart.Health{State: smart.Asleep, Concerns: []string{"it sleeps"}}
	}
	m.Ask(t.Context())
	m.Look(t.Context())
	if checks := m.Sight().Checks(); len(checks) != 2 {
		t.Errorf("asleep: %+v", checks)
	}
}
