package kernel_test

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kernel"
	"github.com/holdfast-storage/holdfast/tests/kernel/layoutrun"
)

// cached turns the disks into files behind a cache in the guest's memory, which is lost when the guest is killed. All the files are on one
// kernel disk.
func (b *bench) cached() {
	b.t.Helper()
	size := int64(256) << 20 // overhead of the file system that holds the files
	for _, d := range b.job.Disks {
		size += int64(d.Size)
	}
	path := filepath.Join(b.dir, "store")
	f, err := os.Create(path)
	if err == nil {
		err = errors.Join(f.Truncate(size), f.Close())
	}
	if err != nil {
		b.t.Fatal(err)
	}
	b.job.Fabric, b.machine.Disks = "cached", []kernel.Disk{{Path: path, Serial: "STORE"}}
}

// TestADiskIsPulledInAReshape pulls a disk while md reshapes. The data must stay online, and the plan must stop with a reason and resume
// when the disk is back.
func TestADiskIsPulledInAReshape(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	mirrorThenFour(b)
	b.cached()
	b.job.Limit = 24 * storage.MiB
	b.job.Pull, b.job.PullDisk = b.step(1, string(stack.KindReshape)), "HF-0002"
	b.job.Pull.Fraction = 0.2
	b.boot(layoutrun.Kill{})
	if r := b.holds(); !strings.Contains(r.Stopped, "HF-0002") {
		t.Errorf("the plan did not stop for the disk: %q", r.Stopped)
	}
}

// TestADiskThatWasAwayGetsWhatItMissed briefly pulls a disk of a mirror. Thanks to md's bitmap, only part of the disk needs a resync. The
// amount depends on the load: the bitmap divides the array into seven regions of 64 MiB, and the file system writes to between two and four
// of them.
func TestADiskThatWasAwayGetsWhatItMissed(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(512), b.disk(512))
	b.cached()
	b.job.Plans = append(b.job.Plans, b.job.Plans[0]) // already completed, so only the fault is injected
	b.job.Faults = map[int][]layoutrun.Fault{1: {{Kind: "glitch", Disk: "HF-0002"}}}
	b.boot(layoutrun.Kill{})
	r, size := b.holds(), b.stack.Arrays[0].Size
	if r.Refilled == 0 || r.Refilled >= size {
		t.Errorf("%s of %s were written to the disk that came back", r.Refilled, size)
	}
	t.Logf("%s of %s were written to the disk that came back", r.Refilled, size)
}

// TestADiskThatFailsIsReplaced lets all requests to a disk fail under load, then replaces it.
func TestADiskThatFailsIsReplaced(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(256), b.disk(256), b.disk(256))
	b.grow(layout.Change{Replace: []layout.Replacement{{Old: "HF-0003", New: b.disk(256)}}})
	b.job.Fabric = "breakable"
	b.job.Faults = map[int][]layoutrun.Fault{1: {{Kind: "break", Disk: "HF-0003"}}}
	b.boot(layoutrun.Kill{})
	b.holds()
}

// TestSectorsThatRotAreMended makes sectors of a disk unreadable before a reshape. Their data is recovered from the other disks and
// rewritten, and the disk stays in the array. The scrub covers the sectors that the reshape does not read.
func TestSectorsThatRotAreMended(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	mirrorThenFour(b)
	b.job.Fabric = "breakable"
	b.job.Faults = map[int][]layoutrun.Fault{1: {{Kind: "rot", Disk: "HF-0002"}}}
	b.boot(layoutrun.Kill{})
	r := b.holds()
	t.Logf("%d of %d sectors are unreadable in the end", r.Rotten, len(layoutrun.RottenAt()))
	if r.Rotten > 0 {
		t.Errorf("%d of %d sectors are unreadable in the end", r.Rotten, len(layoutrun.RottenAt()))
	}
}

// TestASuccessorThatFilledAnotherPlaceCostsNobodyHis starts to replace a healthy disk. Another disk fails when the new disk is already a
// spare but copying has not started, as after a crash. md then uses the spare for the failed disk's slot, so the healthy disk must stay in
// the array.
func TestASuccessorThatFilledAnotherPlaceCostsNobodyHis(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(256), b.disk(256), b.disk(256))
	b.job.Fabric = "breakable"
	b.boot(layoutrun.Kill{})
	b.grow(layout.Change{Replace: []layout.Replacement{{Old: "HF-0001", New: b.disk(256)}}})
	b.boot(layoutrun.Kill{Append: 3*b.step(1, string(stack.KindReplace)).Step + 1}) // three writes per step
	b.job.Faults = map[int][]layoutrun.Fault{1: {{Kind: "spare", Disk: "HF-0004"}, {Kind: "break", Disk: "HF-0003"}}}
	b.refused = "to replace another member of array"
	if got := b.boot(layoutrun.Kill{}); !strings.Contains(got, "[3/3] [UUU]") {
		t.Errorf("the array lacks a member: %s", got)
	}
}

// TestADiskThatIsGoneAfterABootIsReplaced boots with a disk missing. The stack must still come up.
func TestADiskThatIsGoneAfterABootIsReplaced(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(256), b.disk(256), b.disk(256))
	b.boot(layoutrun.Kill{})
	b.grow(layout.Change{Replace: []layout.Replacement{{Old: "HF-0002", New: b.disk(256)}}})
	b.machine.Disks = append(b.machine.Disks[:1], b.machine.Disks[2:]...)
	b.boot(layoutrun.Kill{})
	b.holds()
}

// TestTheOldHalfOfAMirrorDoesNotStart boots with one half of a mirror, then with the other half, which lacks the latest writes.
func TestTheOldHalfOfAMirrorDoesNotStart(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(256), b.disk(256))
	b.boot(layoutrun.Kill{})
	both := b.machine.Disks
	b.machine.Disks = both[:1]
	b.boot(layoutrun.Kill{})
	b.machine.Disks, b.refused = both[1:], "they lack the newest data"
	if got := b.boot(layoutrun.Kill{}); !strings.Contains(got, b.refused) {
		t.Errorf("the old half was started: %q", got)
	}
	b.machine.Disks, b.refused = both, ""
	b.boot(layoutrun.Kill{})
}

// TestTwoDisksThatFailAreReplaced lets two of four disks fail under load, then replaces both.
func TestTwoDisksThatFailAreReplaced(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.create(layout.Policy{Tolerance: 2}, "ext4", b.disk(256), b.disk(256), b.disk(256), b.disk(256))
	b.grow(layout.Change{Replace: []layout.Replacement{{Old: "HF-0003", New: b.disk(256)}, {Old: "HF-0001", New: b.disk(256)}}})
	b.job.Fabric = "breakable"
	b.job.Faults = map[int][]layoutrun.Fault{1: {{Kind: "break", Disk: "HF-0001"}, {Kind: "break", Disk: "HF-0003"}}}
	b.boot(layoutrun.Kill{})
	b.holds()
}

// TestADiskThatServesIsCopiedBeforeAnotherThatFailedIsReplaced plans to replace two disks, and then fails the disk that is to be replaced
// second. The first new disk must take the place of the healthy disk, not of the failed disk.
func TestADiskThatServesIsCopiedBeforeAnotherThatFailedIsReplaced(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(256), b.disk(256), b.disk(256))
	b.grow(layout.Change{Replace: []layout.Replacement{{Old: "HF-0001", New: b.disk(256)}, {Old: "HF-0002", New: b.disk(256)}}})
	b.job.Fabric = "breakable"
	b.job.Faults = map[int][]layoutrun.Fault{1: {{Kind: "break", Disk: "HF-0002"}}}
	b.boot(layoutrun.Kill{})
	b.holds()
}

// TestAPowerCutLosesWhatWasNotFlushed checks that the cached disks really lose their cache. Otherwise TestPowerCuts would prove nothing.
func TestAPowerCutLosesWhatWasNotFlushed(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(256))
	b.cached()
	b.job.Faults = map[int][]layoutrun.Fault{0: {{Kind: "unflushed", Disk: "HF-0001"}}}
	if died := b.boot(layoutrun.Kill{}); died != "unflushed" {
		t.Fatalf("it died by %q", died)
	}
	b.job.Faults = map[int][]layoutrun.Fault{0: {{Kind: "kept", Disk: "HF-0001"}}}
	kept := b.boot(layoutrun.Kill{})
	t.Logf("%s of %d bytes were kept", kept, layoutrun.Unflushed)
	if kept == "" || kept == strconv.Itoa(layoutrun.Unflushed) {
		t.Error("all of it is there: the disk has no cache")
	}
}

// TestPowerCuts kills the guest during a reshape and at journal writes, with disks that lose their caches.
func TestPowerCuts(t *testing.T) {
	tier.Long(t)
	random := seed(t)
	b := newBench(t)
	mirrorThenFour(b)
	b.cached()
	b.job.Limit = 12 * storage.MiB
	for range 12 {
		kill := layoutrun.Kill{Append: 1 + random.IntN(20), Before: random.IntN(2) == 0}
		if random.IntN(2) == 0 {
			kill = b.step(1, string(stack.KindReshape))
			kill.Fraction = 0.05 + 0.9*random.Float64()
		}
		died := b.boot(kill)
		t.Logf("power cut: %q", died)
		if died == "" {
			break
		}
	}
	b.job.Limit = 0
	b.boot(layoutrun.Kill{})
	b.holds()
}
