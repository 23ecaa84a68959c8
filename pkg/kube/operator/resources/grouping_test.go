package resources

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestTwoCopiesOnEachOfTwoHostsInRealCeph(t *testing.T) {
	tier.System(t)
	ceph := realceph.Own(t, scratch.Dir(t, "pairs"), "--osds", "5", "--osd-size", "6GiB", "--no-csi")
	s := &Connection{
		Cluster: rawadmin.Of(t, ceph).Cluster, Observed: operatortest.WithOSDs(operatortest.Observed("a"), "", "", "", "", ""),
		PlacementStatus: func(context.Context) (string, error) { return "", nil },
	}
	s.Plans = operatortest.InlinePlans{Cluster: s}
	w := poolSpec{name: "pairs", share: 1, spec: &v1alpha1.PoolSpec{
		FailureDomain: "host", Replicated: &v1alpha1.ReplicatedSpec{Size: 4},
		Parameters: map[string]v1alpha1.Parameter{"pg_num_min": "8", "pg_num_max": "16", "target_size_ratio": "0.25"},
	}}
	w.spec.Replicated.ReplicasPerFailureDomain, w.spec.Replicated.SubFailureDomain = 2, "osd"
	if now, err := s.reconcilePool(t.Context(), w); now != nil || !errors.Is(err, pools.ErrTooFewDomains) {
		t.Fatalf("on one host: %+v, %v", now, err)
	}
	ceph.Commands(t, "osd crush add-bucket other host", "osd crush move other root=default", "osd crush move osd.0 host=other",
		"osd crush move osd.1 host=other")
	for range 2 {
		now, err := s.reconcilePool(t.Context(), w)
		if err != nil || now.Size != 4 || now.MinSize != 2 || now.PGs != 16 || now.FailureDomain != "host" {
			t.Fatalf("on two hosts: %+v, %v", now, err)
		}
	}
	for object := range 8 {
		var pg struct{ Up []int }
		noError(t, json.Unmarshal([]byte(ceph.Tool(t, "ceph", "osd", "map", "pairs", strconv.Itoa(object), "--format=json")), &pg))
		if len(pg.Up) != 4 || !slices.Contains(pg.Up, 0) || !slices.Contains(pg.Up, 1) {
			t.Errorf("an object is on the OSDs %v", pg.Up)
		}
	}
	whole, err := admin.DefaultPolicy(t.Context(), s, "", 1)
	noError(t, err)
	if own, _, err := s.policies(t.Context(), w); err != nil || own.Bytes != whole.Bytes/4 {
		t.Errorf("the pool is planned for %s of %s: %v", own.Bytes, whole.Bytes, err)
	}
	testChangedGrouping(t, ceph, s, w)
	testInternalPoolsInTwoRooms(t, ceph, s, w)
	testZonesByDefault(t, ceph, s)
}

func testZonesByDefault(t *testing.T, ceph realceph.Cluster, s *Connection) {
	t.Helper()
	pool := func(name string, size int) poolSpec {
		w := poolSpec{name: name, share: 1, spec: &v1alpha1.PoolSpec{Parameters: map[string]v1alpha1.Parameter{"pg_num_max": "8"}}}
		if size > 0 {
			w.spec.Replicated = &v1alpha1.ReplicatedSpec{Size: size}
		}
		return w
	}
	expect := func(w poolSpec, domain string) {
		t.Helper()
		for range 2 {
			if now, err := s.reconcilePool(t.Context(), w); err != nil || now.FailureDomain != domain {
				t.Errorf("pool %s is %+v, %v; want the failure domain %s", w.name, now, err, domain)
			}
		}
	}
	expect(pool("earlier", 3), "host")
	s.zones, s.zoneOf = 3, map[string]string{}
	s.Observed = operatortest.WithOSDs(operatortest.Observed("a"), "h0", "h1", "h2", "h3", "h4")
	for osd, zone := range []string{"a", "a", "b", "b", "c"} {
		s.zoneOf[fmt.Sprint("h", osd)] = zone
		ceph.Commands(t, fmt.Sprintf("osd crush move h%d zone=%s root=default", osd, zone))
	}
	expect(pool("earlier", 3), "host")
	expect(pool("plain", 0), "zone")
	expect(pool("three", 3), "zone")
	expect(pool("four", 4), "host")
}

func testChangedGrouping(t *testing.T, ceph realceph.Cluster, s *Connection, w poolSpec) {
	t.Helper()
	changed, next := w, poolSpec{name: "next", share: 1, spec: &v1alpha1.PoolSpec{FailureDomain: "osd"}}
	changed.spec = w.spec.DeepCopy()
	changed.spec.Replicated.Size, changed.spec.Replicated.ReplicasPerFailureDomain = 6, 3
	changed.spec.Quotas = &v1alpha1.QuotaSpec{MaxObjects: 12345}
	states, _, err := s.reconcilePools(t.Context(), []poolSpec{changed, next})
	if conditions.ReadinessOf(err).Reason != v1alpha1.ReasonInvalidSpec || len(states) != 2 {
		t.Errorf("%+v, %v", states, err)
	}
	if quota := ceph.Tool(t, "ceph", "osd", "pool", "get-quota", w.name, "--format=json"); !strings.Contains(quota, "12345") {
		t.Errorf("the quota is %s", quota)
	}
	_, err = s.reconcilePool(t.Context(), w)
	noError(t, err)
}

func testInternalPoolsInTwoRooms(t *testing.T, ceph realceph.Cluster, s *Connection, w poolSpec) {
	t.Helper()
	for osd, room := range []string{"east", "east", "west", "west", "west"} {
		ceph.Commands(t, fmt.Sprintf("osd crush move osd.%d host=h%[1]d room=%s root=default", osd, room))
	}
	w.name, w.spec.FailureDomain, w.spec.Replicated.SubFailureDomain = "rooms", "room", ""
	_, err := s.reconcilePool(t.Context(), w)
	noError(t, err)
	expect := func(want string) {
		noError(t, admin.SpreadInternalPools(t.Context(), s, storage.GiB))
		if rule := ceph.Tool(t, "ceph", "osd", "pool", "get", config.PoolRecords, "crush_rule"); !strings.Contains(rule, want) {
			t.Errorf("the volume records have the %s, want %s", rule, want)
		}
	}
	expect("holdfast-two-per-room")
	ceph.Commands(t, "osd crush move h4 room=north root=default")
	expect("holdfast-rooms")
}
