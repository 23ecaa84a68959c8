package pools

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// hostsOfTwo returns a cluster whose hosts have two OSDs each. If zones is set, each host is in its own zone. Pool vms is spread over
// hosts.
func hostsOfTwo(t *testing.T, hosts int, zones bool) *fakeCeph {
	t.Helper()
	devices, buckets, root := "", "", ""
	for h := range hosts {
		devices += fmt.Sprintf("device %d osd.%[1]d\ndevice %d osd.%[2]d\n", 2*h, 2*h+1)
		buckets += fmt.Sprintf("host h%d {\nid %d\nalg straw2\nhash 0\nitem osd.%d weight 1\nitem osd.%d weight 1\n}\n", h, -2-h, 2*h, 2*h+1)
		item := fmt.Sprintf("item h%d weight 2\n", h)
		if zones {
			buckets += fmt.Sprintf("zone z%d {\nid %d\nalg straw2\nhash 0\n%s}\n", h, -20-h, item)
			item = fmt.Sprintf("item z%d weight 2\n", h)
		}
		root += item
	}
	f := newFake(t, "1")
	var err error
	f.crush, err = crush.Parse([]byte(devices + "type 0 osd\ntype 1 host\ntype 9 zone\ntype 10 root\n" + buckets +
		"root default {\nid -1\nalg straw2\nhash 0\n" + root + "}\n" + rules))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func planFor(t *testing.T, f *fakeCeph, pool string, p placement.Policy) (plan.Plan, error) {
	t.Helper()
	p.Bytes = 1e12
	policy, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	k := Keeper{Connected: func() (ceph.Cluster, error) { return f, nil }}
	created, _, err := k.Plan(t.Context(), &coordinatorv1.PlanPoolRequest{Name: pool, Policy: policy, Set: pool != "new"}, noPolicies)
	return created, err
}

func noPolicies(string) []byte { return nil }

func carryOut(t *testing.T, f *fakeCeph, p plan.Plan) {
	t.Helper()
	for _, s := range p.Steps {
		step, err := Steps(f)[s.Kind](s, func(executor.Progress) {})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(step.Do(t.Context()), step.Verify(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAFailureDomainIsNeverWeakenedSilently(t *testing.T) {
	for name, c := range map[string]struct {
		hosts   int
		pool    string
		policy  placement.Policy
		refused bool
		says    string
	}{
		"new, without zones": {3, "new", placement.Policy{Domain: "zone", Size: 3}, true, "3 zones, but some hosts are not in a zone"},
		"new, too few hosts": {3, "new", placement.Policy{Domain: "host", Size: 4}, true,
			"4 copies need 4 hosts, but the CRUSH map has only 3"},
		"new, on one host":        {1, "new", placement.Policy{Domain: "host"}, true, "2 copies need 2 hosts"},
		"new, erasure-coded":      {3, "new", placement.Policy{Domain: "host", DataChunks: 4, CodingChunks: 2}, true, "6 shards need 6 hosts"},
		"new, for backups":        {3, "new", placement.Policy{Domain: "zone", Profile: placement.Backup}, true, "zones"},
		"new, no domain named":    {1, "new", placement.Policy{}, false, "failure domain osd"},
		"four copies":             {3, "vms", placement.Policy{Domain: "host", Size: 4}, true, "4 copies need 4 hosts"},
		"four copies, none named": {3, "vms", placement.Policy{Size: 4}, true, "4 copies need 4 hosts"},
		"zones that do not exist": {3, "vms", placement.Policy{Domain: "zone", Size: 3}, false, "PGs 8 -> 64; Ceph copies"},
		"and a host is away":      {2, "vms", placement.Policy{Domain: "zone", Size: 3}, false, "PGs 8 -> 64; Ceph copies"},
	} {
		p, err := planFor(t, hostsOfTwo(t, c.hosts, false), c.pool, c.policy)
		if errors.Is(err, ErrTooFewDomains) != c.refused || !strings.Contains(fmt.Sprint(p.What, err), c.says) {
			t.Errorf("%s: %q, %v", name, p.What, err)
		}
	}
}

func TestAPoolThatIsSpreadTooNarrowlyGetsAPlan(t *testing.T) {
	for zones, message := range map[bool]string{false: "spread over osds -> hosts", true: "spread over osds -> zone"} {
		synctest.Test(t, func(t *testing.T) {
			f, policy := hostsOfTwo(t, 3, zones), placement.Policy{Domain: "zone", Size: 3}
			f.crush.Rules[0].Steps[1].Arg2 = 0
			p, err := planFor(t, f, "vms", policy)
			if err != nil || !strings.Contains(p.What, message) {
				t.Fatalf("%q, %v", p.What, err)
			}
			carryOut(t, f, p)
			if _, err := planFor(t, f, "vms", policy); !errors.Is(err, ErrAsWanted) {
				t.Errorf("after %q: %v", p.What, err)
			}
		})
	}
}

func TestLoweringMinSizeToOneIsAKindOfItsOwn(t *testing.T) {
	for _, domain := range []string{"host", "osd"} {
		synctest.Test(t, func(t *testing.T) {
			f := hostsOfTwo(t, 3, false)
			p, err := planFor(t, f, "vms", placement.Policy{Size: 2, Domain: domain})
			if err != nil || p.Steps[0].Kind != KindMinSizeOne || !strings.Contains(p.What, "a single copy") {
				t.Fatalf("%+v, %v", p, err)
			}
			carryOut(t, f, p)
		})
	}
}

func TestAPoolOfUpGetsPGsForNewOSDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := hostsOfTwo(t, 4, false)
		k := Keeper{Connected: func() (ceph.Cluster, error) { return f, nil }, RaisesPGs: true}
		pool := f.pools[0]
		pool["pg_num"], pool["pg_placement_num"] = 16, 16
		pool["application_metadata"] = map[string]any{"rbd": map[string]any{"holdfast_copies": "3/2"}}
		suggests := func(policies func(string) []byte) plan.Plan {
			p, _, err := k.Suggest(t.Context(), policies)
			if err != nil || p.Parent == "" {
				t.Fatalf("%+v, %v", p, err)
			}
			return p
		}
		if p := suggests(noPolicies); len(p.Steps) > 0 {
			t.Errorf("a pool that is not for users' data: %s", p.What)
		}
		pool["pool_name"] = "rbd"
		none := suggests(func(string) []byte { return []byte(`{"failures": 1}`) })
		p := suggests(noPolicies)
		if len(none.Steps) > 0 || none.Parent != p.Parent || len(p.Steps) != 1 || !strings.Contains(p.Steps[0].What, "PGs 16 -> 128") {
			t.Fatalf("%+v; with a policy: %+v", p, none)
		}
		limited := suggests(func(string) []byte { return []byte(`{"max_pgs": 100}`) })
		if len(limited.Steps) != 1 || !strings.Contains(limited.Steps[0].What, "PGs 16 -> 64") {
			t.Errorf("with a maximum: %+v", limited)
		}
		carryOut(t, f, p)
		if p := suggests(noPolicies); len(p.Steps) > 0 {
			t.Errorf("afterwards: %s", p.What)
		}
	})
}

func TestPGsAreMergedOnlyByAPlanOfTheirOwn(t *testing.T) {
	f := hostsOfTwo(t, 4, true)
	f.pools[0]["pg_num"], f.pools[0]["pg_placement_num"] = 512, 512
	f.pools[0]["size"], f.pools[0]["min_size"] = 4, 3
	for name, c := range map[string]struct {
		policy placement.Policy
		merges bool
	}{
		"more copies":            {placement.Policy{Size: 5, Domain: "osd"}, false},
		"fewer copies":           {placement.Policy{Size: 3}, false},
		"another failure domain": {placement.Policy{Size: 4, Domain: "zone"}, false},
		"no other change":        {placement.Policy{Size: 4}, true},
	} {
		if p, err := planFor(t, f, "vms", c.policy); err != nil || strings.Contains(p.What, "PGs 512 -> 512") == c.merges {
			t.Errorf("%s: %q, %v", name, p.What, err)
		}
	}
}

func TestNoPoolUsesZonesWhileAHostIsOutsideOfThem(t *testing.T) {
	f := hostsOfTwo(t, 4, true)
	host := f.crush.Holder(0)
	if err := errors.Join(f.crush.MoveBucket(host, f.crush.BucketNamed("default")), f.crush.Rebuild()); err != nil {
		t.Fatal(err)
	}
	if _, err := planFor(t, f, "new", placement.Policy{Domain: "zone", Size: 3}); !errors.Is(err, ErrTooFewDomains) {
		t.Errorf("three zones and a host in none: %v", err)
	}
}
