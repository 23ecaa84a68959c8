package pools

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

func twoIn(domain, subDomain string, size int) placement.Policy {
	return placement.Policy{Size: size, Domain: domain, Grouping: placement.Grouping{Copies: 2, SubDomain: subDomain}}
}

func planNewPool(t *testing.T, f *fakeCeph, policy placement.Policy) (args Create) {
	t.Helper()
	p, err := planFor(t, f, "new", policy)
	if err == nil {
		err = json.Unmarshal(p.Steps[0].Args, &args)
	}
	if err != nil {
		t.Fatal(err)
	}
	return args
}

func TestSeveralCopiesInEachFailureDomain(t *testing.T) {
	f := hostsOfTwo(t, 3, true)
	step := create{Create: planNewPool(t, f, twoIn("zone", "osd", 4)), cluster: f, heartbeat: func() {}}
	if got := fmt.Sprint(step.Advice.MinSize, step.Advice.Survives); got != "2 [{zone 1} {host 1} {osd 3}]" {
		t.Errorf("min_size and tolerated failures: %s", got)
	}
	step.Name = "pairs"
	if err := errors.Join(step.ensureGroupingRule(t.Context()), step.ensureGroupingRule(t.Context())); err != nil || len(f.crush.Rules) != 3 {
		t.Fatalf("there are %d rules: %v", len(f.crush.Rules), err)
	}
	f.pools = append(f.pools, map[string]any{
		"pool": 3, "pool_name": "pairs", "flags": 1, "type": 1, "size": 4, "min_size": 2, "crush_rule": 2, "pg_num": 64, "pg_placement_num": 64,
	})
	w, err := read(t.Context(), f)
	if err := errors.Join(err, step.Verify(t.Context())); err != nil {
		t.Fatal(err)
	}
	if most, err := w.cluster().MostOnHost(); err != nil || most[3] != 2 {
		t.Errorf("a zone has %d copies: %v", most[3], err)
	}
	for name, c := range map[string]struct {
		pool   string
		policy placement.Policy
		want   error
	}{
		"unchanged":               {"pairs", twoIn("zone", "osd", 4), ErrAsWanted},
		"a third zone":            {"pairs", twoIn("zone", "osd", 6), nil},
		"a fourth zone":           {"pairs", twoIn("zone", "osd", 8), ErrTooFewDomains},
		"another domain":          {"pairs", twoIn("host", "osd", 4), fault.Unsupported},
		"no longer grouped":       {"pairs", placement.Policy{Size: 4, Domain: "zone"}, fault.Unsupported},
		"an existing pool":        {"vms", twoIn("host", "osd", 4), fault.Unsupported},
		"too few hosts in a zone": {"new", twoIn("zone", "host", 4), ErrTooFewDomains},
		"swapped types":           {"new", twoIn("host", "zone", 4), fault.Invalid},
		"a misspelled type":       {"new", twoIn("zone", "hosts", 4), fault.Invalid},
		"an odd size":             {"new", twoIn("host", "osd", 3), fault.Invalid},
	} {
		if _, err := planFor(t, f, c.pool, c.policy); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestAGroupedPoolNeedsItsHostsInTheFailureDomain(t *testing.T) {
	if _, err := planFor(t, hostsOfTwo(t, 3, false), "new", twoIn("zone", "osd", 4)); !errors.Is(err, ErrTooFewDomains) {
		t.Error(err)
	}
}

func TestPGLimitsApplyWithinTheBudget(t *testing.T) {
	for policy, want := range map[placement.Policy]int{{}: 64, {MinPGs: 8}: 64, {MinPGs: 100}: 128, {MinPGs: 4096}: 256, {MaxPGs: 20}: 16} {
		if a := planNewPool(t, hostsOfTwo(t, 3, false), policy).Advice; a.PGs != want {
			t.Errorf("%d to %d PGs: got %d, want %d: %q", policy.MinPGs, policy.MaxPGs, a.PGs, want, a.Reasons)
		}
	}
}
