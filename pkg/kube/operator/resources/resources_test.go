package resources

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

func TestADeletedObjectSaysWhatHoldsItAndGoesAfterAnHour(t *testing.T) {
	pool := &v1alpha1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: operatortest.Name.Namespace, Name: "vms", UID: "u-1"}}
	pool.Finalizers = []string{cleanupFinalizer}
	w := operatortest.NewWorkloads(t, operatortest.NewClient(t, pool))
	kind := BlockPools(&Controller{
		Client: w.Client, Namespace: pool.Namespace, Log: w.Log, Observer: w.Observer,
		CountAgentNodes: func(context.Context, v1alpha1.CephClusterSpec) (int, error) { return 0, nil },
	}) // the cluster does not respond
	read := func() error { return kind.Get(t.Context(), client.ObjectKeyFromObject(pool), pool) }
	if err := errors.Join(kind.Delete(t.Context(), pool), read()); err != nil {
		t.Fatal(err)
	}
	waits := kind.finalize(t.Context(), pool)
	if err := read(); err != nil || waits == nil || len(pool.Status.Conditions) != 1 ||
		!strings.Contains(pool.Status.Conditions[0].Message, "the monitors of CephCluster") {
		t.Fatalf("%+v, %v, %v", pool.Status, waits, err)
	}
	kind.cleanupStarted.Store(pool.UID, time.Now().Add(-time.Hour))
	if err := kind.finalize(t.Context(), pool); err != nil || !apierrors.IsNotFound(read()) {
		t.Errorf("after an hour: %v, %v", err, read())
	}
}
