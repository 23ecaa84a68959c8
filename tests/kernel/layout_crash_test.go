package kernel_test

import (
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kernel/layoutrun"
)

// seed returns a test's random source. HOLDFAST_LAYOUT_SEED repeats a run.
func seed(t *testing.T) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(tier.Seed(t, "HOLDFAST_LAYOUT_SEED"), 0))
}

// mirrorThenFour plans a mirror of two disks and adds two more. This covers every kind of step except a replacement.
func mirrorThenFour(b *bench) {
	b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(256), b.disk(256))
	b.grow(layout.Change{Add: []layout.Disk{b.disk(320), b.disk(320)}})
}

// step finds the first step of a kind in a plan.
func (b *bench) step(plan int, kind string) layoutrun.Kill {
	b.t.Helper()
	for i, s := range b.plans[plan].Steps {
		if string(s.Kind) == kind {
			return layoutrun.Kill{Plan: string(b.plans[plan].ID), Step: i}
		}
	}
	b.t.Fatalf("plan %d has no step %s", plan, kind)
	return layoutrun.Kill{}
}

// TestAReshapeIsCrashedAndGoesOn kills the machine at points drawn uniformly over a reshape.
func TestAReshapeIsCrashedAndGoesOn(t *testing.T) {
	tier.Long(t)
	random := seed(t)
	b := newBench(t)
	mirrorThenFour(b)
	b.job.Limit = 12 * storage.MiB // slow enough for the kills to hit the reshape
	kill := b.step(1, string(stack.KindReshape))
	const kills = 20
	for n := range kills {
		// Draw from the range that the earlier draws have left.
		left := 1 - kill.Fraction
		kill.Fraction += left * random.Float64() / float64(kills-n) * 1.5
		if kill.Fraction >= 0.97 {
			break
		}
		// md reports progress in sixteenths, so a random delay covers the points in between.
		b.delay = time.Duration(random.IntN(700)) * time.Millisecond
		if died := b.boot(kill); died != "" {
			t.Logf("killed: %s and %s later (asked for %.3f)", died, b.delay, kill.Fraction)
		} else {
			t.Logf("md was through before %.3f", kill.Fraction)
			break
		}
	}
	b.job.Limit, b.delay = 0, 0
	b.boot(layoutrun.Kill{})
	b.holds()
}

// TestEveryJournalWriteMayBeTheLast kills the machine before or after each write to the journal in turn.
func TestEveryJournalWriteMayBeTheLast(t *testing.T) {
	tier.Long(t)
	random := seed(t)
	b := newBench(t)
	mirrorThenFour(b)
	kills, verified, stuck := 0, 0, 0
	for {
		// Kill the guest either before its second journal write or after its first, because a boot that dies before its first write makes
		// no progress. One write is not always enough: while md resyncs after the crash, the first write only records the start of the same
		// step again. So the number of allowed writes grows with the number of consecutive boots without progress.
		kill := layoutrun.Kill{Append: 1 + stuck/4}
		if random.IntN(2) == 0 {
			kill.Append, kill.Before = 2+stuck/4, true
		}
		died := b.boot(kill)
		if died == "" {
			break
		}
		kills++
		if now := b.verified(); now > verified {
			verified, stuck = now, 0
		} else {
			stuck++
		}
		t.Logf("killed: %s, before it: %t", died, kill.Before)
	}
	b.boot(layoutrun.Kill{})
	b.holds()
	t.Logf("%d kills", kills)
}

// verified returns the number of verified steps in the journals.
func (b *bench) verified() (n int) {
	b.t.Helper()
	entries, err := journal.List(filepath.Join(b.dir, "journals"))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, e := range entries {
		steps, _ := executor.Reached(e.Records)
		n += steps
	}
	return n
}
