package placement_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// msrHosts is the number of hosts. Each has four OSDs.
const msrHosts = 6

// msrText returns a map with MSR rules, which retry all their steps: two OSDs on each of four hosts, one OSD per host, and a rule with two
// take steps.
func msrText() string {
	var s strings.Builder
	s.WriteString("tunable choose_local_tries 0\ntunable choose_local_fallback_tries 0\ntunable choose_total_tries 50\n" +
		"tunable chooseleaf_descend_once 1\ntunable chooseleaf_vary_r 1\ntunable chooseleaf_stable 1\ntunable straw_calc_version 1\n")
	for i := range 4 * msrHosts {
		fmt.Fprintf(&s, "device %d osd.%d\n", i, i)
	}
	s.WriteString("type 0 osd\ntype 1 host\ntype 2 root\n")
	for h := range msrHosts {
		fmt.Fprintf(&s,
			"host h%d {\nalg straw2\nitem osd.%d weight 2.0\nitem osd.%d weight 2.0\nitem osd.%d weight 4.0\nitem osd.%d weight 4.0\n}\n",
			h, 4*h, 4*h+1, 4*h+2, 4*h+3)
	}
	s.WriteString("root default {\nalg straw2\n")
	for h := range msrHosts {
		fmt.Fprintf(&s, "item h%d\n", h)
	}
	s.WriteString("}\n")
	for _, rule := range []string{
		"ec {\nid 0\ntype msr_indep\nstep take default\nstep choosemsr 4 type host\nstep choosemsr 2 type osd\n",
		"copies {\nid 1\ntype msr_firstn\nstep take default\nstep choosemsr 0 type host\nstep choosemsr 1 type osd\n",
		"twice {\nid 2\ntype msr_indep\nstep take h0\nstep choosemsr 2 type osd\nstep emit\nstep take h1\nstep choosemsr 2 type osd\n",
	} {
		fmt.Fprintf(&s, "rule %sstep emit\n}\n", rule)
	}
	return s.String()
}

// msrPools are a pool for each of the rules.
var msrPools = []placementtest.Pool{
	{ID: 1, Type: crush.Erasure, Size: 7, Rule: 0, PGs: 128, PGPs: 128},
	{ID: 2, Type: crush.Replicated, Size: 3, Rule: 1, PGs: 128, PGPs: 128},
	{ID: 3, Type: crush.Erasure, Size: 4, Rule: 2, PGs: 16, PGPs: 16},
}

func msrCluster(t *testing.T) placement.Cluster {
	t.Helper()
	c, err := crush.Parse([]byte(msrText()))
	if err != nil {
		t.Fatal(err)
	}
	m := &osdmap.Map{OSDs: make([]osdmap.OSD, 4*msrHosts)}
	for i := range m.OSDs {
		m.OSDs[i] = osdmap.OSD{Exists: true, Up: true, Weight: crush.One, Affinity: osdmap.FullAffinity}
	}
	for _, p := range msrPools {
		m.Pools = append(m.Pools, osdmap.Pool{
			ID: p.ID, Name: fmt.Sprint("pool", p.ID), Type: p.Type, Size: int(p.Size), Rule: int(p.Rule), RuleByID: true,
			PGs: p.PGs, PGPs: p.PGPs, Pending: p.PGs, Flags: 1,
		})
	}
	return placement.Cluster{OSDs: m, Crush: c}
}

// TestPoolsOfMSRRulesAreEvenedOut checks that a plan respects the failure domains and skips the pool whose upmaps the monitors would
// cancel.
func TestPoolsOfMSRRulesAreEvenedOut(t *testing.T) {
	c := msrCluster(t)
	plan := carryOut(t, c)
	t.Logf("usable %.4f -> %.4f of %.4f, %d moves, at least %d",
		plan.UsableBefore, plan.UsableAfter, plan.Bound, plan.Moves, plan.MovesLowerBound)
	if plan.UsableAfter < 0.995*plan.Bound || plan.Moves == 0 {
		t.Errorf("%+v", plan)
	}
	if len(plan.Untouched) != 1 || !strings.HasPrefix(plan.Untouched[0], "pool pool3: its CRUSH rule twice has several take steps") {
		t.Errorf("untouched: %q", plan.Untouched)
	}
	for pg := range c.OSDs.UpmapItems {
		if pg.Pool == 3 {
			t.Errorf("%s has an upmap", pg)
		}
	}
	inDomains(t, c)
	if again, err := placement.PlanBalance(c, placement.BalanceOptions{}); err != nil || again.Moves > 0 {
		t.Errorf("after the plan there are %+v (%v)", again, err)
	}
}

// inDomains fails the test if a PG of the first two pools violates its rule.
func inDomains(t *testing.T, c placement.Cluster) {
	t.Helper()
	mapper, err := osdmap.NewMapper(c.OSDs, c.Crush)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range c.OSDs.Pools[:2] {
		for seed := range p.PGs {
			m, err := mapper.Map(osdmap.PG{Pool: p.ID, Seed: seed})
			if err != nil {
				t.Fatal(err)
			}
			onHost := map[crush.ItemID]int{}
			for _, o := range m.Up {
				onHost[o/4]++
			}
			most, hosts := 2, 4
			if p.ID == 2 {
				most, hosts = 1, 3
			}
			if len(m.Up) != p.Size || len(onHost) > hosts || slices.Max(slices.Collect(maps.Values(onHost))) > most {
				t.Errorf("%d.%x is on %v", p.ID, seed, m.Up)
			}
		}
	}
}

// carryOut plans, and puts the plan's upmaps into the cluster's map.
func carryOut(t *testing.T, c placement.Cluster) *placement.Balance {
	t.Helper()
	plan, err := placement.PlanBalance(c, placement.BalanceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	set(c.OSDs, plan.Upmaps)
	return plan
}

func set(m *osdmap.Map, upmaps []placement.Upmap) {
	m.UpmapItems = map[osdmap.PG][]osdmap.Pair{}
	for _, u := range upmaps {
		m.UpmapItems[u.PG] = u.Pairs
	}
}

func TestChangesKeepPoolsOfMSRRulesInTheirDomains(t *testing.T) {
	for _, prefer := range []placement.Prefer{placement.PreferBytes, placement.PreferPairs} {
		if !thorough() && prefer == placement.PreferBytes {
			continue // this case takes ten times as long
		}
		before, after := msrCluster(t), msrCluster(t)
		if err := after.Crush.SetItemWeight(9, 8*crush.One); err != nil {
			t.Fatal(err)
		}
		if err := after.Crush.Rebuild(); err != nil {
			t.Fatal(err)
		}
		plan, err := placement.PlanChange(before, after, prefer)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: usable %.4f of %.4f, %d moves, CRUSH alone %d", prefer, plan.UsableAfter, plan.Bound, plan.Moves, plan.MovesCrush)
		if plan.UsableAfter < 0.99*plan.Bound || len(plan.Untouched) != 1 {
			t.Errorf("%+v", plan)
		}
		set(after.OSDs, plan.Upmaps)
		inDomains(t, after)
	}
}

// TestMonitorsKeepTheUpmapsOfMSRPools uses the osdmaptool of the releases that support MSR rules.
func TestMonitorsKeepTheUpmapsOfMSRPools(t *testing.T) {
	placementtest.NeedTools(t)
	releases := slices.DeleteFunc(placementtest.Releases(t), func(r placementtest.Release) bool { return !r.MSR })
	if len(releases) == 0 {
		t.Log("no Ceph here has MSR rules, so nobody is asked: HOLDFAST_CEPH_ROOTS lists root directories with other releases")
		return
	}
	c := msrCluster(t)
	carryOut(t, c)
	mapper, err := osdmap.NewMapper(c.OSDs, c.Crush)
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases {
		im := placementtest.New(t, 4*msrHosts, release.Compile(t, msrText()))
		im.Pools, im.Items = msrPools, c.OSDs.UpmapItems
		if cancelled := release.Cleanup(t, im); len(cancelled) > 0 {
			t.Errorf("Ceph %s cancels %q", release.Name(), cancelled)
		}
		for pg, want := range release.Mappings(t, im) {
			if got, err := mapper.Map(pg); err != nil || !slices.Equal(got.Up, want.Up) {
				t.Errorf("%s is on %v, Ceph %s says %v (%v)", pg, got.Up, release.Name(), want.Up, err)
			}
		}
	}
}

// TestPoolsOfRulesToComeAreLeftAlone uses a rule type and a rule step that no release has yet.
func TestPoolsOfRulesToComeAreLeftAlone(t *testing.T) {
	for _, rule := range []crush.Rule{
		{Type: 9, Steps: []crush.Step{{Op: crush.OpTake, Arg1: -1}, {Op: crush.OpChooseFirstN, Arg2: 0}, {Op: crush.OpEmit}}},
		{Type: crush.Erasure, Steps: []crush.Step{{Op: crush.OpTake, Arg1: -1}, {Op: 40}, {Op: crush.OpEmit}}},
	} {
		c := msrCluster(t)
		c.OSDs.Pools = c.OSDs.Pools[1:]
		rule.ID, rule.Name, rule.Ruleset = 2, "new", 2
		c.Crush.Rules[2] = &rule
		plan, err := placement.PlanBalance(c, placement.BalanceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if want := "pool pool3: its CRUSH rule new is of a kind that this release of Holdfast does not know"; !slices.Equal(plan.Untouched,
			[]string{want}) {
			t.Errorf("untouched: %q", plan.Untouched)
		}
		why, err := placement.ExplainPG(c, osdmap.PG{Pool: 3})
		if err != nil || len(why.Candidates) == 0 || why.Candidates[0].Allowed || !strings.Contains(why.Candidates[0].Reason, "does not know") {
			t.Errorf("%+v (%v)", why, err)
		}
		if plan.Moves == 0 || slices.ContainsFunc(plan.Upmaps, func(u placement.Upmap) bool { return u.PG.Pool == 3 }) {
			t.Errorf("%+v", plan)
		}
	}
}
