package operator

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// testMergeOfPGs proposes fewer PGs only while Ceph warns, and merges them only after an approval.
func (b *realBed) testMergeOfPGs(t *testing.T) {
	b.ceph.Commands(t, "config set global mon_max_pg_per_osd 2000", "osd pool create many 32 32 replicated")
	pool := &v1alpha1.CephBlockPool{ObjectMeta: metaOf("many")}
	pool.Spec.Policy = &v1alpha1.PolicySpec{PGsPerOSD: 16}
	ensure := func() (err error) {
		for err = resources.ErrChangeInProgress; errors.Is(err, resources.ErrChangeInProgress) && t.Context().Err() == nil; {
			err = b.resources.EnsureBlockPool(t.Context(), b.site, pool)
		}
		return err
	}
	isKept := func() bool {
		return strings.Contains(b.ceph.Tool(t, "ceph", "osd", "pool", "get", "many", "pg_num"), "32")
	}
	if err := ensure(); err != nil || !isKept() {
		t.Fatalf("without the warning: %v, %+v", err, pool.Status.Pool)
	}
	b.site.Observed.Status.Health.Checks = map[string]commands.Check{"TOO_MANY_PGS": {}}
	pending, waits := errors.AsType[*resources.PendingChange](ensure())
	if !waits || pending.Change.Token == "" || !isKept() {
		t.Fatalf("with the warning: %v, %+v", pending, pool.Status.Pool)
	}
	t.Log(pending)
	pool.Annotations = map[string]string{v1alpha1.Approve: pending.Change.Token}
	err := b.resources.EnsureBlockPool(t.Context(), b.site, pool)
	if dump := b.ceph.Tool(t, "ceph", "osd", "pool", "ls", "detail"); isKept() && !strings.Contains(dump, "pg_num_target") {
		t.Errorf("after the approval: %v\n%s", err, dump)
	}
}
