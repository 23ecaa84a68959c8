package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/cephclaims"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/optest"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// onClaims returns an observation of a set whose first OSDs are up, and whose others have never started.
func onClaims(up, count int, pools ...string) (observe.Observation, []v1alpha1.DeviceSet) {
	seen := optest.Observed("a", "b", "c")
	seen.Status.MgrMap.Available, seen.Claims = true, map[int]cephclaims.Record{}
	for id := range count {
		o := cephadmin.OSD{ID: id, In: 1, UUID: fmt.Sprint("u", id)}
		if id < up {
			o.Up, o.UpFrom = 1, 5
		}
		seen.OSDMap.OSDs, seen.Claims[id] = append(seen.OSDMap.OSDs, o), cephclaims.Record{UUID: o.UUID, Set: "main"}
	}
	for _, name := range pools {
		seen.OSDMap.Pools = append(seen.OSDMap.Pools, cephadmin.Pool{Name: name})
	}
	return seen, []v1alpha1.DeviceSet{{Name: "main", Count: count}}
}

func TestNoDelayGivesANewPoolLessRedundancy(t *testing.T) {
	named := &v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 2}}
	for name, c := range map[string]struct {
		pending     pendingOSDs
		hosts, osds int
		spec        *v1alpha1.PoolSpec
		waits       bool
	}{
		"a late claim":                        {pendingOSDs{onClaims: 1, maxHosts: 3}, 2, 2, &v1alpha1.PoolSpec{}, true},
		"a claim whose node is not there yet": {pendingOSDs{onClaims: 1, maxHosts: 2, isNew: true}, 2, 2, &v1alpha1.PoolSpec{}, true},
		"a slow node":                         {pendingOSDs{silentNodes: 1, maxHosts: 3}, 2, 4, &v1alpha1.PoolSpec{}, true},
		"a disk that is being prepared":       {pendingOSDs{preparing: 1, maxHosts: 1}, 1, 2, &v1alpha1.PoolSpec{}, true},
		"two copies on the first host":        {pendingOSDs{onDisks: 2, maxHosts: 3}, 1, 2, named, true},
		"a late zone":                         {pendingOSDs{onClaims: 2, lacksZone: true}, 4, 4, &v1alpha1.PoolSpec{}, true},
		"a fourth claim":                      {pendingOSDs{onClaims: 1, maxHosts: 4}, 3, 3, &v1alpha1.PoolSpec{}, false},
		"a size that the user has named":      {pendingOSDs{onClaims: 1, maxHosts: 3}, 2, 2, named, false},
		"a fourth claim on the single node":   {pendingOSDs{onClaims: 1, maxHosts: 1}, 1, 3, &v1alpha1.PoolSpec{}, false},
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
	seen, sets := onClaims(3, 4, "rbd")
	if err := findPendingOSDs(sets, seen, 0, 3, 0).awaitFirst("ceph"); err != nil || seen.State().Down > 0 || !seen.IsUnused("3") {
		t.Errorf("%d OSDs are down: %v", seen.State().Down, err)
	}
}

func TestAnOSDThatHasNeverStartedDoesNotLowerTheVerdict(t *testing.T) {
	cluster, pending := &v1alpha1.CephCluster{}, working()
	pending.OSDMap.OSDs = append(pending.OSDMap.OSDs, cephadmin.OSD{ID: 3, In: 1})
	if got, want := evaluateHealth(cluster, pending, nil).Verdict.Spare, evaluateHealth(cluster, working(), nil).Verdict.Spare; got != want {
		t.Errorf("got %q, want %q", got, want)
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
		seen, sets := onClaims(c.up, c.count, c.pools...)
		if checks := findPendingOSDs(sets, seen, c.steady, 3, 0).checks(&v1alpha1.CephCluster{}, seen); (checks != nil) != c.warns {
			t.Errorf("%s: %v", name, checks)
		}
	}
}

func TestAnOldOSDMapDoesNotMakeAClusterReady(t *testing.T) {
	c := bed(t)
	cluster, status := optest.Cluster(t, c), &v1alpha1.CephClusterStatus{}
	seen, _ := onClaims(1, 1)
	seen.Pools = []ceph.PoolInfo{{Name: daemon.PoolRecords, Applications: []string{"holdfast"}}}
	expect := func(osds string, isReady bool) {
		t.Helper()
		var err error
		seen.Unready, err = findUnreadyOSDs(t.Context(), c.Client, cluster, seen)
		noError(t, err)
		setDaemonStatus(status, cluster, 3, seen, nil, "")
		awaitTestWrite(status, cluster, seen)
		if status.OSDs != osds || meta.IsStatusConditionTrue(status.Conditions, v1alpha1.Ready) != isReady {
			t.Errorf("%s OSDs: %+v", status.OSDs, status.Conditions)
		}
	}
	seen.Probe = health.ProbeMissing
	expect("0/1", false)
	if len(unreadyOSDChecks(cluster, seen)) != 1 {
		t.Error("the health has no warning")
	}
	noError(t, c.Create(t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "ceph-osd-0", Labels: map[string]string{
			pods.LabelCluster: name.Name, pods.LabelKind: "osd", pods.LabelDaemon: "osd.0",
		}},
		Status: appsv1.DeploymentStatus{AvailableReplicas: 1},
	}))
	expect("1/1", false)
	seen.Probe = health.ProbeFailed
	expect("1/1", false)
	seen.Probe = health.ProbeWritten
	expect("1/1", true)
}

func TestAPoolWithTooFewCopiesShowsInTheClustersHealth(t *testing.T) {
	pool := &v1alpha1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "rbd"}}
	pool.Status.Pool = &v1alpha1.PoolStatus{Name: "rbd", Size: 2, Plan: &v1alpha1.PlanStatus{Token: "abc", Size: 3}}
	checks, err := fewCopiesChecks(t.Context(), bed(t, pool).Client, name.Namespace)
	if err != nil || len(checks) != 1 || checks[0].Severity != localapi.HealthWarn || !strings.Contains(checks[0].Action, "approve=abc") {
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

func TestUnreadableSharesAreUnknownInTheMetrics(t *testing.T) {
	fail := func(context.Context) ([]localapi.Check, error) { return nil, fault.Unavailable }
	checks := shareChecksOrUnknown(t.Context(), slog.New(slog.DiscardHandler), fail)
	if len(checks) != 1 || checks[0].Severity != string(health.Unknown) {
		t.Errorf("%+v", checks)
	}
}
