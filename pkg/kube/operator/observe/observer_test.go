package observe

import (
	"context"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// deafTo is a dialer that simulates one cluster that never responds.
type deafTo struct {
	ceph.Dialer
	id storage.ClusterID
}

func (s deafTo) Dial(ctx context.Context, to ceph.Endpoint, as ceph.Credentials) (ceph.Cluster, error) {
	if to.ID == s.id {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return s.Dialer.Dial(ctx, to, as)
}

func TestAClusterThatDoesNotAnswerHoldsUpNoOther(t *testing.T) {
	o := &Observer{Dialer: deafTo{cephtest.NewFake().Dialer(), "hangs"}, Changes: make(chan event.TypedGenericEvent[*v1alpha1.CephCluster])}
	ctx, stop := context.WithCancel(t.Context())
	defer func() { stop(); o.running.Wait() }()
	hangs, works := types.NamespacedName{Name: "hangs"}, types.NamespacedName{Name: "works"}
	for _, cluster := range []types.NamespacedName{hangs, works} {
		o.Watch(ctx, cluster, ceph.Endpoint{ID: storage.ClusterID(cluster.Name)}, ceph.Credentials{})
	}
	if told := <-o.Changes; told.Object.Name != works.Name {
		t.Errorf("%s is told of first", told.Object.Name)
	}
	if seen, _ := o.Last(hangs); seen.Attempted() {
		t.Errorf("the one that does not answer is seen: %+v", seen)
	}
}
