package operator

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

func TestADeadNodeHidesNoFailureOnAnotherNode(t *testing.T) {
	cluster := &v1alpha1.CephCluster{ObjectMeta: metaOf("ceph")}
	nodes := []decide.Member{{Name: "n1", Ready: true}, {Name: "n2"}, {Name: "n3", Ready: true}}
	one, two := operatortest.WithDown(working(), 1), operatortest.WithDown(operatortest.WithDown(working(), 1), 2)
	for _, test := range []struct {
		seen observe.Observation
		code codes.Code
		end  string
	}{
		{one, codes.OSDDown, "when it is back"},
		{one, codes.DataDegraded, "when it is back"},
		{one, codes.MonDown, "=mon`"},
		{one, codes.MgrDown, "=mgr`"},
		{one, codes.MDSDown, "=mds`"},
		{two, codes.OSDDown, "logs deploy/ceph-osd-2`"},
	} {
		step := nextStep(cluster, test.seen, nodes, test.code)
		if !strings.HasPrefix(step, "node n2 is not ready") || !strings.HasSuffix(step, test.end) {
			t.Errorf("%s: %q should name the dead node and end with %q", test.code, step, test.end)
		}
	}
	if step := nextStep(cluster, working(), nodes, codes.MonDown); !strings.HasPrefix(step, "find the pods") {
		t.Errorf("with a dead node that has no OSD down: %q", step)
	}
}
