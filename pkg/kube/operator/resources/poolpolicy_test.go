package resources

import (
	"context"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// The pools are those of the tutorial with all optional examples. The object store comes last, when the fewest PGs are left.
func TestManyPoolsFitOnThreeOSDsInRealCeph(t *testing.T) {
	tier.System(t)
	ceph := realceph.Own(t, scratch.Dir(t, "many"), "--osds", "3", "--osd-size", "6GiB", "--no-csi")
	s := &Connection{
		Cluster: rawadmin.Of(t, ceph).Cluster, Observed: operatortest.WithOSDs(operatortest.Observed("a"), "", "", ""),
		PlacementStatus: func(context.Context) (string, error) { return "", nil },
	}
	s.Plans = operatortest.InlinePlans{Cluster: s}
	ceph.Commands(t, "config set mon mon_allow_pool_delete true", "fs fail cephfs", "fs rm cephfs --yes-i-really-mean-it")
	for _, name := range []string{config.PoolRBD, config.PoolRecords, config.PoolMeta, config.PoolData} {
		ceph.Tool(t, "ceph", "osd", "pool", "rm", name, name, "--yes-i-really-really-mean-it")
	}
	noError(t, admin.EnsureRecordsPool(t.Context(), s))
	files := &v1alpha1.CephFilesystem{ObjectMeta: metav1.ObjectMeta{Name: "files"}}
	files.Spec.DataPools = make([]v1alpha1.DataPoolSpec, 2)
	_, _, err := s.reconcilePools(t.Context(), slices.Concat(
		poolsOf(&v1alpha1.CephFilesystem{ObjectMeta: metav1.ObjectMeta{Name: "cephfs"}}),
		[]poolSpec{{name: "rbd", share: 1, spec: &v1alpha1.PoolSpec{}}, {name: "vms", share: 1, spec: &v1alpha1.PoolSpec{}}},
		poolsOf(files), storePools(&v1alpha1.CephObjectStore{ObjectMeta: metav1.ObjectMeta{Name: "objects"}})))
	noError(t, err)
	m, err := survey.ReadOSDs(t.Context(), s)
	noError(t, err)
	pgs, shards := map[string]int{}, 0
	for _, p := range m.Pools {
		pgs[p.Name] = int(p.PGs)
		shards += int(p.PGs) * p.Size
	}
	t.Logf("%d PGs on each OSD: %v", shards/3, pgs)
	if shards/3 > 250 { // mon_max_pg_per_osd
		t.Error("Ceph warns with TOO_MANY_PGS")
	}
	if pgs["files-data1"] != 16 {
		t.Error("a pool should get half of the PGs that all earlier pools have left")
	}
	if pgs[config.PoolRecords] != 8 || pgs["cephfs-metadata"] != 16 || pgs["cephfs-data0"] != 32 || pgs["rbd"] != 32 {
		t.Error("the first pools should have 8 PGs for records, 16 for metadata, and 32 for data")
	}
	sized := poolSpec{name: "cephfs-metadata", share: admin.MetadataShare, spec: &v1alpha1.PoolSpec{
		Parameters: map[string]v1alpha1.Parameter{"pg_num_min": "32"},
	}}
	if own, _, err := s.policies(t.Context(), sized); err != nil || own.PGsPerOSD < minPoolPGBudget {
		t.Errorf("a metadata pool with pg_num_min may have %d PGs on each OSD: %v", own.PGsPerOSD, err)
	}
}
