package health_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// flaw is a problem of a cluster, with the positive findings that must not be reported while it exists.
type flaw struct {
	name  string
	apply func(*health.Facts)
	never []health.Key
}

func withPG(state string) func(*health.Facts) {
	return func(f *health.Facts) { f.PGs = append(f.PGs, health.PGs{State: state, Count: 1}) }
}

func withCode(code codes.Code) func(*health.Facts) {
	return func(f *health.Facts) { f.Codes = append(f.Codes, code) }
}

func flaws() []flaw {
	safe, work, spare := health.DataSafe, health.WritesWork, health.SpareOSDs
	return []flaw{
		{"old observation", func(f *health.Facts) { f.Known = false }, []health.Key{safe, work, spare}},
		{"no probe", func(f *health.Facts) { f.Probe = health.ProbeMissing }, []health.Key{safe, work, spare}},
		{"failed probe", func(f *health.Facts) { f.Probe = health.ProbeFailed }, []health.Key{safe, work, spare}},
		{"no manager", func(f *health.Facts) { f.NoManager = true }, []health.Key{safe, work, spare}},
		{"stale", withPG("stale+active+clean"), []health.Key{safe, work, spare}},
		{"unknown", withPG("unknown"), []health.Key{safe, work, spare}},
		{"inconsistent", withPG("active+clean+inconsistent"), []health.Key{safe, spare}},
		{"unfound", withPG("active+recovery_unfound+degraded"), []health.Key{safe, spare}},
		{"down", withPG("down"), []health.Key{safe, work, spare}},
		{"degraded", withPG("active+undersized+degraded"), []health.Key{safe}},
		{"peering", withPG("peering"), []health.Key{safe, work}},
		{"full", withCode(codes.PoolFull), []health.Key{work}},
		{"no MDS", withCode(codes.MDSDown), []health.Key{work}},
		{"one copy", func(f *health.Facts) { f.Pools = append(f.Pools, pool("one", 1, 1, 1, 1)) }, []health.Key{safe, spare}},
		{"one disk", func(f *health.Facts) { f.Pools[0].OnDisk = f.Pools[0].Size }, []health.Key{safe, spare}},
		{"an OSD is down", func(f *health.Facts) { f.OSDs[0].Up = false }, nil},
	}
}

func healthyFacts(r *rand.Rand) health.Facts {
	size := 2 + r.IntN(3)
	return health.Facts{
		Known: true, Probe: health.ProbeWritten, OSDs: disks("a b c d e"), Pools: []health.Pool{pool("rbd", size, size-size/2, 1, 1)},
		PGs: []health.PGs{{State: "active+clean", Count: 1 + r.IntN(100)}},
	}
}

func TestNoVerdictIsBetterThanTheWorstOfItsFacts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		f, all := healthyFacts(r), flaws()
		before := health.Of(f)
		if before.Data.Key != health.DataSafe || before.Writes.Key != health.WritesWork || before.Spare.Key != health.SpareOSDs {
			t.Fatalf("a healthy cluster: %+v", before)
		}
		var names []string
		var never []health.Key
		for _, i := range r.Perm(len(all))[:1+r.IntN(4)] {
			all[i].apply(&f)
			names, never = append(names, all[i].name), append(never, all[i].never...)
			now := health.Of(f)
			for _, finding := range now.Findings() {
				if slices.Contains(never, finding.Key) {
					t.Fatalf("%s: %s", strings.Join(names, ", "), finding.Text)
				}
			}
			if now.Spare.Args.Lose > before.Spare.Args.Lose || now.Spare.Args.Write > before.Spare.Args.Write {
				t.Fatalf("%s: the last fault made %q of %q", strings.Join(names, ", "), now.Spare.Text, before.Spare.Text)
			}
			before = now
		}
	}
}

func TestCopiesOnOneDiskCountAsOne(t *testing.T) {
	for _, test := range []struct {
		shared      int
		data, spare string
	}{
		{3, "not safe: all copies are on one disk, sda, and its failure loses everything", "none: the loss of another disk can lose data"},
		{2, "safe from the failure of one disk; some copies share disk sda",
			"1 more disk without losing data, but writes stop at the first failure"},
	} {
		f := health.Facts{
			Known: true, OSDs: disks("a a a"), PGs: []health.PGs{{State: "active+clean", Count: 8}},
			Pools: []health.Pool{{Name: "rbd", Size: 3, MinSize: 2, Data: 1, OnDisk: test.shared}},
		}
		for i := range test.shared {
			f.OSDs[i].Disk = "sda"
		}
		if v := health.Of(f); v.Data.Text != test.data || v.Spare.Text != test.spare {
			t.Errorf("%d OSDs on one disk: %q, %q", test.shared, v.Data.Text, v.Spare.Text)
		}
	}
}
