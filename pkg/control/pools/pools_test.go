package pools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// rules are the CRUSH rules of the fake's pools.
const rules = `
rule vms {
	id 0
	type replicated
	min_size 1
	max_size 10
	step take default
	step chooseleaf firstn 0 type host
	step emit
}
rule bulk {
	id 1
	type erasure
	min_size 3
	max_size 10
	step take default
	step chooseleaf indep 0 type host
	step emit
}
`

// mapOf returns a CRUSH map of hosts with one OSD each, with the given weights.
func mapOf(t *testing.T, weights []string) *crush.Map {
	t.Helper()
	text, root := "type 0 osd\ntype 1 host\ntype 10 root\n", "root default {\nid -1\nalg straw2\nhash 0\n"
	for osd := range weights {
		text = fmt.Sprintf("device %d osd.%d\n", osd, osd) + text
	}
	for osd, weight := range weights {
		text += fmt.Sprintf("host h%d {\nid %d\nalg straw2\nhash 0\nitem osd.%d weight %s\n}\n", osd, -2-osd, osd, weight)
		root += fmt.Sprintf("item h%d weight %s\n", osd, weight)
	}
	m, err := crush.Parse([]byte(text + root + "}\n" + rules))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// fakeCeph models pools: their fields, and the commands that set them.
type fakeCeph struct {
	ceph.Cluster // embedded to satisfy the interface; its methods are never called

	crush *crush.Map
	pools []map[string]any
	asked int
	fail  func(cmd map[string]any) error
	busy  int // polls until all copies exist

	eager  bool // monitors raise min_size together with the size
	takes  int  // the minimum number of polls that copying takes
	stands bool // copying makes no progress
	sparse bool // the manager adds no PGs
	stuck  bool // copying is not even queued: there is no free space
	others int  // polls during which other pools are copied first
	mute   int  // polls, after the first, to which the manager does not respond
	looks  int
	peers  int // polls until the PGs are active again after a change of min_size
}

func newFake(t *testing.T, weights ...string) *fakeCeph {
	t.Helper()
	return &fakeCeph{crush: mapOf(t, weights), pools: []map[string]any{
		{"pool": 1, "pool_name": "vms", "flags": 1, "type": 1, "size": 3, "min_size": 2, "crush_rule": 0, "pg_num": 8, "pg_placement_num": 8},
		{"pool": 2, "pool_name": "bulk", "flags": 1, "type": 3, "size": 3, "min_size": 2, "crush_rule": 1, "pg_num": 8, "pg_placement_num": 8},
	}}
}

func (f *fakeCeph) Mon(_ context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	f.asked++
	if f.fail != nil {
		if err := f.fail(cmd); err != nil {
			return nil, err
		}
	}
	switch cmd["prefix"] {
	case "osd setcrushmap":
		m, err := crush.Parse(input)
		f.crush = m
		return nil, err
	case "osd pool application set":
		for _, p := range f.pools {
			if p["pool_name"] == cmd["pool"] {
				p["application_metadata"] = map[string]any{cmd["app"].(string): map[string]any{cmd["key"].(string): cmd["value"]}}
			}
		}
		return nil, nil
	case "osd pool set":
		if cmd["var"] == "crush_rule" {
			rule := slices.IndexFunc(f.crush.Rules, func(r *crush.Rule) bool { return r != nil && r.Name == cmd["val"] })
			return nil, f.set(cmd["pool"].(string), "crush_rule", strconv.Itoa(rule))
		}
		if cmd["var"] == "min_size" {
			f.peers = 1
		}
		return nil, f.set(cmd["pool"].(string), cmd["var"].(string), cmd["val"].(string))
	case "osd dump":
		var osds []map[string]any
		for osd := range f.crush.Devices {
			osds = append(osds, map[string]any{"osd": osd, "up": 1, "in": 1, "weight": 1})
		}
		return json.Marshal(map[string]any{"epoch": 1, "max_osd": len(f.crush.Devices), "pools": f.pools, "osds": osds})
	case "osd getcrushmap":
		return f.crush.Binary()
	default:
		return nil, fault.New(fault.Unsupported, "the fake knows no %q", cmd["prefix"])
	}
}

// set sets a field of a pool. PGs with fewer copies than min_size are inactive.
func (f *fakeCeph) set(pool, field, text string) error {
	value, err := strconv.Atoi(text)
	if err != nil {
		return err
	}
	for _, p := range f.pools {
		if p["pool_name"] != pool {
			continue
		}
		if field == "pg_num" && f.sparse {
			continue
		}
		if field == "pgp_num_actual" {
			field = "pg_placement_num"
		}
		was, _ := p[field].(int)
		p[field] = value
		if field == "pg_num" {
			p["pg_placement_num"] = value
		}
		if field == "size" {
			f.busy = max(20, f.takes)
			if f.eager {
				p["min_size"] = value - value/2
			}
		}
		if f.busy > 0 && field == "min_size" && value > was {
			return fault.New(fault.Busy, "copies are missing still")
		}
	}
	return nil
}

func (f *fakeCeph) Mgr(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	switch cmd["prefix"] {
	case "pg stat":
		if f.others == 0 {
			return []byte(`{"pg_ready":true,"pg_summary":{"num_pgs":16}}`), nil
		}
		return []byte(`{"pg_ready":true,"pg_summary":{"num_pgs":16,"recovering_objects_per_sec":3}}`), nil
	case "pg ls-by-pool":
	case "pg dump":
		return []byte(`{"pg_map":{"pg_stats":[{"pgid":"1.0","stat_sum":{"num_bytes":1000}}],"osd_stats":[]}}`), nil
	default:
		return nil, fault.New(fault.Unsupported, "the fake knows no %q", cmd["prefix"])
	}
	state := "active+clean+inconsistent"
	f.looks++
	if f.busy > 0 && f.busy < f.takes && f.mute > 0 {
		f.mute--
		return nil, fault.New(fault.Unavailable, "no manager")
	}
	switch {
	case f.others > 0:
		f.others--
	case f.busy > 0 && !f.stands:
		f.busy--
	}
	if f.busy > 0 {
		state = "active+undersized+degraded+remapped+backfill_wait"
		if f.stuck {
			state = "active+undersized+degraded+remapped+backfill_toofull"
		}
	}
	if f.peers > 0 {
		state, f.peers = "peering", f.peers-1
	}
	// clients write and delete
	return json.Marshal(map[string]any{
		"pg_ready": true, "pg_stats": []map[string]any{
			{"pgid": "1.0", "state": state, "stat_sum": map[string]int{"num_objects_degraded": f.busy + f.looks%2}},
		},
	})
}

// setting plans a policy for a pool and returns the arguments of the plan's step.
func setting(t *testing.T, f *fakeCeph, pool string, p placement.Policy) (Set, error) {
	t.Helper()
	policy, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	k := Keeper{Connected: func() (ceph.Cluster, error) { return f, nil }}
	created, _, err := k.Plan(t.Context(), &coordinatorv1.PlanPoolRequest{Name: pool, Policy: policy, Set: true}, func(string) []byte {
		return nil
	})
	if err != nil {
		return Set{}, err
	}
	var s Set
	if err := json.Unmarshal(created.Steps[0].Args, &s); err != nil {
		t.Fatal(err)
	}
	return s, nil
}

func TestWhatAPoolSurvivesIsLoweredOnlyWhereSomebodyAskedForThat(t *testing.T) {
	drained := newFake(t, "1", "1", "0")
	if s, err := setting(t, drained, "vms", placement.Policy{Bytes: 2e12}); err == nil || !strings.Contains(err.Error(), "--failures 1") {
		t.Errorf("two hosts for a while: %+v, %v", s.To, err)
	}
	if s, err := setting(t, drained, "vms", placement.Policy{Bytes: 2e12, Failures: 1}); err != nil || s.To.Size != 2 || s.To.MinSize != 1 {
		t.Errorf("asked for: %+v, %v", s.To, err)
	}
	if s, err := setting(t, newFake(t, "1", "1", "1"), "vms", placement.Policy{Bytes: 2e12}); err != nil || s.To.Size != 3 ||
		s.To.MinSize != 2 || s.To.PGs <= 8 {
		t.Errorf("three hosts: %+v, %v", s.To, err)
	}
}

func TestOnlyHostsBelowAPoolsRootCount(t *testing.T) {
	f := newFake(t, "1", "1", "1")
	text, err := f.crush.Text()
	if err != nil {
		t.Fatal(err)
	}
	text = strings.Replace(text, "root default", "root spare {\nid -9\nalg straw2\nhash 0\nitem h2 weight 1.000\n}\nroot default", 1)
	text = strings.Replace(text, "\titem h2 weight 1.000\n}\n\n# rules", "}\n\n# rules", 1)
	if f.crush, err = crush.Parse([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if s, err := setting(t, f, "vms", placement.Policy{Bytes: 2e12, Failures: 1}); err != nil || s.To.Size != 2 ||
		s.Advice.Inventory.OSDs() != 2 {
		t.Errorf("two hosts, and one elsewhere: %+v, %v", s.To, err)
	}
}

func TestSizesOfErasureCodedPoolsAreLeftAlone(t *testing.T) {
	f := newFake(t, "1", "1", "1", "1", "1", "1")
	f.pools[1]["min_size"] = 3 // set deliberately by an administrator
	if s, err := setting(t, f, "bulk", placement.Policy{Bytes: 2e12, Profile: placement.Backup}); err != nil || s.To.Size != 3 ||
		s.To.MinSize != 3 || s.To.PGs <= 8 {
		t.Errorf("%+v, %v", s.To, err)
	}
}

// TestAPoolIsSetThroughElections raises min_size, which has to wait for the copies.
func TestAPoolIsSetThroughElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, "1", "1", "1", "1", "1")
		s, err := setting(t, f, "vms", placement.Policy{Bytes: 2e12, Failures: 4})
		if err != nil || s.To.Size != 5 || s.To.MinSize != 4 {
			t.Fatalf("%+v, %v", s.To, err)
		}
		f.fail = func(map[string]any) error {
			if f.asked%3 == 0 {
				return fault.New(fault.Unavailable, "an election")
			}
			return nil
		}
		args, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		told := 0
		step, err := Steps(f)[KindSet](plan.Step{Args: args}, func(executor.Progress) { told++ })
		if err != nil {
			t.Fatal(err)
		}
		if state, err := step.Check(t.Context()); err != nil || state != executor.Todo {
			t.Errorf("check: %v, %v", state, err)
		}
		if err := errors.Join(step.Do(t.Context()), step.Verify(t.Context())); err != nil {
			t.Error(err)
		}
		if told < 20 {
			t.Errorf("it told %d times that it is at work", told)
		}
	})
}

func TestAPoolThatIsLargerThanTheOneToBeMadeIsAnothers(t *testing.T) {
	f := newFake(t, "1", "1", "1")
	args, err := json.Marshal(Create{Name: "vms", Advice: &placement.Advice{Type: "replicated", Size: 2, MinSize: 1, Domain: "host", PGs: 8}})
	if err != nil {
		t.Fatal(err)
	}
	step, err := Steps(f)[KindCreate](plan.Step{Args: args}, func(executor.Progress) {})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := step.Check(t.Context()); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "with size 3") {
		t.Error(err)
	}
}

// TestCopiesThatAreNotMadeEndAStep checks that a step fails if copies or PGs are not created, and can be resumed once they are.
func TestCopiesThatAreNotMadeEndAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, "1", "1", "1", "1", "1")
		s, err := setting(t, f, "vms", placement.Policy{Bytes: 2e12, Failures: 4})
		if err != nil {
			t.Fatal(err)
		}
		args, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		step, err := Steps(f)[KindSet](plan.Step{Args: args}, func(executor.Progress) {})
		if err != nil {
			t.Fatal(err)
		}
		f.sparse = true
		if err := step.Do(t.Context()); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "instead of 64") {
			t.Errorf("without more PGs: %v", err)
		}
		start := time.Now()
		f.fail = func(map[string]any) error { // the monitors are unavailable past the stall limit, then the manager continues
			switch since := time.Since(start); {
			case since > 2*stallTimeout+time.Minute:
				f.sparse, f.fail = false, nil
				return f.set("vms", "pg_num", "64")
			case since > time.Minute && since < 2*stallTimeout:
				return fault.New(fault.Unavailable, "no quorum")
			}
			return nil
		}
		f.stands = true
		if err := step.Do(t.Context()); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "are degraded") {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
		f.stuck, f.others = true, math.MaxInt // other pools' recovery does not help
		if err := step.Do(t.Context()); !errors.Is(err, fault.Precondition) {
			t.Errorf("stuck beside others that recover: %v", err)
		}
		f.stands, f.stuck, f.others = false, false, 0
		if state, err := step.Check(t.Context()); err != nil || state != executor.Begun {
			t.Errorf("check: %v, %v", state, err)
		}
		f.takes = int(2 * stallTimeout / pgPollInterval) // copying takes longer than the stall limit
		f.mute, f.looks = f.takes, 1                     // no status for equally long, and then one more missing copy
		f.others = f.takes                               // other pools are copied first, for equally long
		if err := errors.Join(step.Do(t.Context()), step.Verify(t.Context())); err != nil {
			t.Error(err)
		}
	})
}
