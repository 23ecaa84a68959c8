package resources

import (
	"errors"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

func TestNoDelayGivesANewPoolLessRedundancy(t *testing.T) {
	named := &v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 2}}
	for name, c := range map[string]struct {
		pending     PendingOSDs
		hosts, osds int
		spec        *v1alpha1.PoolSpec
		waits       bool
	}{
		"a late claim":                        {PendingOSDs{onClaims: 1, maxHosts: 3}, 2, 2, &v1alpha1.PoolSpec{}, true},
		"a claim whose node is not there yet": {PendingOSDs{onClaims: 1, maxHosts: 2, isNew: true}, 2, 2, &v1alpha1.PoolSpec{}, true},
		"a slow node":                         {PendingOSDs{silentNodes: 1, maxHosts: 3}, 2, 4, &v1alpha1.PoolSpec{}, true},
		"a disk that is being prepared":       {PendingOSDs{preparing: 1, maxHosts: 1}, 1, 2, &v1alpha1.PoolSpec{}, true},
		"two copies on the first host":        {PendingOSDs{onDisks: 2, maxHosts: 3}, 1, 2, named, true},
		"a late zone":                         {PendingOSDs{onClaims: 2, lacksZone: true}, 4, 4, &v1alpha1.PoolSpec{}, true},
		"a fourth claim":                      {PendingOSDs{onClaims: 1, maxHosts: 4}, 3, 3, &v1alpha1.PoolSpec{}, false},
		"a size that the user has named":      {PendingOSDs{onClaims: 1, maxHosts: 3}, 2, 2, named, false},
		"a fourth claim on the single node":   {PendingOSDs{onClaims: 1, maxHosts: 1}, 1, 3, &v1alpha1.PoolSpec{}, false},
	} {
		policy, _ := policyOf(c.spec)
		policy.Bytes, c.pending.steady = 1e9, 24*time.Hour
		advice, err := placement.Advise(policy, placement.Inventory{Levels: []placement.Level{
			{Type: "host", Count: c.hosts}, {Type: "osd", Count: c.osds},
		}})
		noError(t, err)
		err = c.pending.awaitRedundancy(t.Context(), nil, poolSpec{name: "rbd", spec: c.spec}, advice)
		if errors.Is(err, fault.Precondition) != c.waits {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAnOSDThatHasNeverStartedBlocksNothing(t *testing.T) {
	seen, sets := operatortest.OnClaims(3, 4, "rbd")
	if err := FindPendingOSDs(sets, seen, 0, 3, 0).awaitFirst("ceph"); err != nil || seen.State().Down > 0 || !seen.IsUnused("3") {
		t.Errorf("%d OSDs are down: %v", seen.State().Down, err)
	}
}

func TestMissingOSDsAreNotHealthy(t *testing.T) {
	for name, c := range map[string]struct {
		up, count int
		pools     []string
		steady    time.Duration
		warns     bool
	}{
		"no OSDs": {0, 0, nil, 0, true}, "one of three": {1, 3, nil, 0, true}, "all": {3, 3, nil, time.Hour, false},
		"a new claim": {3, 4, []string{"rbd"}, time.Minute, false}, "an old claim": {3, 4, []string{"rbd"}, time.Hour, true},
	} {
		seen, sets := operatortest.OnClaims(c.up, c.count, c.pools...)
		if checks := FindPendingOSDs(sets, seen, c.steady, 3, 0).Checks(&v1alpha1.CephCluster{}, seen); (checks != nil) != c.warns {
			t.Errorf("%s: %v", name, checks)
		}
	}
}

func TestAPoolWithTooFewCopiesShowsInTheClustersHealth(t *testing.T) {
	pool := &v1alpha1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: operatortest.Name.Namespace, Name: "rbd"}}
	pool.Status.Pool = &v1alpha1.PoolStatus{Name: "rbd", Size: 2, Plan: &v1alpha1.PlanStatus{Token: "abc", Size: 3}}
	checks, err := FewCopiesChecks(t.Context(), operatortest.NewClient(t, pool), operatortest.Name.Namespace)
	if err != nil || len(checks) != 1 || checks[0].Severity != health.Warn || !strings.Contains(checks[0].Action, "approve=abc") {
		t.Errorf("%+v, %v", checks, err)
	}
}

func TestAPoolNotesTheZonesThatItIgnores(t *testing.T) {
	pool := &v1alpha1.PoolStatus{FailureDomain: "host"}
	for _, c := range []struct {
		named        string
		zones, notes int
	}{{"", 3, 1}, {"", 3, 1}, {"host", 3, 0}, {"", 2, 0}} {
		noteUnusedZones(pool, c.named, c.zones)
		if len(pool.Reasons) != c.notes {
			t.Errorf("%+v: %v", c, pool.Reasons)
		}
	}
}
