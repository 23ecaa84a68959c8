package rebalance

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// waveOf returns the first step of a balancing plan. It also returns the total bytes moved, indexed by the number of upmaps that have been
// set.
func waveOf(t *testing.T, f *fakeCeph) (step plan.Step, bytes []storage.Bytes) {
	t.Helper()
	p, _, err := planner(f).Rebalance(t.Context(), &coordinatorv1.PlanRebalanceRequest{}, 8)
	if err != nil {
		t.Fatal(err)
	}
	var w Wave
	if err := json.Unmarshal(p.Steps[0].Args, &w); err != nil || len(w.Upmaps) < 3 {
		t.Fatalf("%v: %+v", err, w)
	}
	bytes = []storage.Bytes{0}
	for _, u := range w.Upmaps {
		bytes = append(bytes, bytes[len(bytes)-1]+u.Bytes)
	}
	return p.Steps[0], bytes
}

// TestOneBackfillAtATimeHoldsForTheNextLeader interrupts a wave once its first PG has started a slow move.
func TestOneBackfillAtATimeHoldsForTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.slow = 20
		step, _ := waveOf(t, f)
		do := func(ctx context.Context) error {
			created, err := Steps(f, func() Throttle { return Throttle{Backfills: 1} })[KindWave](step, func(executor.Progress) {})
			if err != nil {
				return err
			}
			return created.Do(ctx)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := do(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		if err := do(t.Context()); err != nil || f.crowd > 1 {
			t.Errorf("%v: %d PGs moved to or from an OSD at a time", err, f.crowd)
		}
	})
}

func TestNoMoreIsLetMoveOnceThereIsTrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		step, bytes := waveOf(t, f)
		created, err := Steps(f, func() Throttle { return Throttle{Bytes: bytes[1] / 60} })[KindWave](step, func(executor.Progress) {})
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error)
		go func() { done <- created.Do(t.Context()) }()
		report := func(checks map[string]any) (set int) {
			f.mu.Lock()
			f.checks = checks
			f.mu.Unlock()
			return f.count("osd pg-upmap-items")
		}
		time.Sleep(30 * time.Second)
		set := report(damaged)
		time.Sleep(24 * time.Hour)
		if now := report(nil); set == 0 || now != set {
			t.Errorf("%d upmaps were set, and %d after a day of trouble", set, now)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestProgressTellsOfWhatWasLetMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		step, bytes := waveOf(t, f)
		var last executor.Progress
		created, err := Steps(f, func() Throttle { return Throttle{Bytes: bytes[1] / 60} })[KindWave](step, func(p executor.Progress) {
			if set := f.count("osd pg-upmap-items"); p.Done < last.Done || p.Done > bytes[set] {
				t.Errorf("%s is told, %s before, and %d upmaps of %s are set", p.Done, last.Done, set, bytes[set])
			}
			last = p
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := created.Do(t.Context()); err != nil || last.Done != step.Sync || last.Total != step.Sync {
			t.Errorf("%v: %+v at the end", err, last)
		}
	})
}

// TestStepsReportWhileTheyWork checks that steps report progress regularly, because a step that stays silent for a minute is considered
// stalled and is taken away from its executor.
func TestStepsReportWhileTheyWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		p := planned(t, f, adding())
		last, start, longest := time.Now(), time.Now(), time.Duration(0)
		f.fail = func(prefix string) error {
			switch {
			case prefix == "osd pg-upmap-items" && len(f.upmaps) == 5 && start.IsZero():
				start = time.Now()
			case prefix == "osd pg-upmap-items":
				time.Sleep(5 * time.Second) // the monitors commit slowly
			}
			if !start.IsZero() && time.Since(start) < 90*time.Second {
				return fault.New(fault.Unavailable, "an election")
			}
			return nil
		}
		start = time.Time{}
		j := &journal{stop: func(executor.Record) error {
			longest = max(longest, time.Since(last))
			last = time.Now()
			return nil
		}}
		if err := run(t, f, p, j, free); err != nil {
			t.Fatal(err)
		}
		if longest > 30*time.Second {
			t.Errorf("nothing was told for %v", longest)
		}
	})
}

func TestAWaveEndsWhereSomebodyElseChangedTheWeights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		p := planned(t, f, &coordinatorv1.PlanRebalanceRequest{})
		change := func(how func() error) {
			if err := errors.Join(how(), f.crush.Rebuild()); err != nil {
				t.Fatal(err)
			}
		}
		change(func() error { // OSDs without weight appear automatically
			f.crush.AddDevice(crush.Device{ID: 6, Name: "osd.6"}, f.crush.BucketNamed("h1"), 0)
			return nil
		})
		if reason, err := planner(f).Stale(t.Context(), p, nil); reason != "" || err != nil {
			t.Errorf("an OSD without weight: %q, %v", reason, err)
		}
		delete(f.weight, 7) // osd.7 is in no bucket
		if reason, err := planner(f).Stale(t.Context(), p, nil); reason != "" || err != nil {
			t.Errorf("an OSD that was released is purged: %q, %v", reason, err)
		}
		change(func() error { return f.crush.SetItemWeight(3, 5<<16) })
		if reason, err := planner(f).Stale(t.Context(), p, nil); !strings.Contains(reason, "CRUSH map") || err != nil {
			t.Errorf("another weight: %q, %v", reason, err)
		}
		if err := run(t, f, p, &journal{}, free); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "plan again") ||
			f.count("osd pg-upmap-items") > 0 {
			t.Errorf("another weight: %v", err)
		}
	})
}

func TestAWaveDoesNotWaitForPGsThatStayAsTheyAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.others = []string{"active+clean+inconsistent", "active+undersized", "active+undersized+degraded", "active+clean+remapped"}
		p, start := planned(t, f, adding()), time.Now()
		if err := run(t, f, p, &journal{}, func() Throttle { return Throttle{Backfills: 1} }); err != nil || time.Since(start) > time.Hour {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}

func TestAWaveSaysWhatItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.others = []string{"active+remapped+backfill_toofull"}
		f.fail = func(prefix string) error {
			f.degraded++ // clients write
			return nil
		}
		step, _ := waveOf(t, f)
		var last executor.Progress
		created, err := Steps(f, func() Throttle { return Throttle{Degraded: 1} })[KindWave](step, func(p executor.Progress) { last = p })
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := created.Do(ctx); !errors.Is(err, context.DeadlineExceeded) ||
			!strings.Contains(last.Held, "1 active+remapped+backfill_toofull") {
			t.Errorf("%v, held back by %q", err, last.Held)
		}
	})
}

func TestANewRateCountsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		p, start := planned(t, f, adding()), time.Now()
		bounds := func() Throttle {
			if time.Since(start) < time.Minute {
				return Throttle{Bytes: 1}
			}
			return Throttle{Bytes: storage.GiB}
		}
		if err := run(t, f, p, &journal{}, bounds); err != nil || time.Since(start) > time.Hour {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}

func TestAWaveWaitsForOSDsThatAreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, j := newFake(t), &journal{}
		p := planned(t, f, adding())
		f.down = true
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		e := executor.Executor{Registry: Steps(f, free), Now: time.Now}
		err := e.Run(ctx, p, j)
		if s := executor.StatusOf(p, j.Records()); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(s.String(), "osd.7 is down") {
			t.Errorf("%v: %s", err, s)
		}
		start := time.Now()
		f.fail = func(prefix string) error {
			if prefix == "osd dump" && f.down && time.Since(start) > time.Hour { // the OSDs are up again, and data moves shortly after
				f.down, f.late, f.busy = false, 1, 20
			}
			return nil
		}
		j.stop = func(r executor.Record) error {
			if r.Event == executor.StepDone && f.busy > 0 {
				t.Errorf("step %d is done after %v, and data moves for %d looks still", r.Step+1, time.Since(start), f.busy)
			}
			return nil
		}
		if err := run(t, f, p, j, free); err != nil || time.Since(start) < time.Hour {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}

func TestOSDsThatHaveNoPartInAWaveMayBeDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		f.down = true // osd.6 and osd.7 are in no bucket
		start := time.Now()
		if err := run(t, f, planned(t, f, &coordinatorv1.PlanRebalanceRequest{}), &journal{}, free); err != nil || time.Since(start) > time.Hour {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}

// TestASecondWithoutCommitsDoesNotOpenTheThrottle has a client that writes every few seconds. OSDs report a latency of 0 in between.
func TestASecondWithoutCommitsDoesNotOpenTheThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		step, _ := waveOf(t, f)
		created, err := Steps(f, func() Throttle { return Throttle{Latency: 30 * time.Millisecond} })[KindWave](step, func(executor.Progress) {})
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error)
		go func() { done <- created.Do(t.Context()) }()
		for range 20 {
			for _, latency := range []float64{0, 0, 80, 0} {
				f.mu.Lock()
				f.latency = latency
				f.mu.Unlock()
				time.Sleep(2 * time.Second)
			}
		}
		if n := f.count("osd pg-upmap-items"); n > 0 {
			t.Errorf("%d upmaps were set although every commit took 80 ms", n)
		}
		if err := <-done; err != nil { // the client has stopped, and an idle cluster moves data
			t.Error(err)
		}
	})
}
