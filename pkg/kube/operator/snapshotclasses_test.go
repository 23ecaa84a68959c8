package operator

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

func TestOnlyADriverWithoutASnapshotClassGetsOne(t *testing.T) {
	const version = "snapshot.storage.k8s.io/v1"
	c := bed(t, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": version, "kind": "VolumeSnapshotClass", "metadata": map[string]any{"name": "own"}, "driver": string(storage.RBD),
	}})
	cluster := operatortest.Cluster(t, c)
	cluster.Annotations = map[string]string{"meta.helm.sh/release-name": "ceph"}
	for range 2 {
		noError(t, ensureSnapshotClasses(t.Context(), c.Client, cluster))
	}
	list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": version, "kind": "VolumeSnapshotClassList"}}
	noError(t, c.List(t.Context(), list))
	if len(list.Items) != 2 || list.Items[0].GetName() != "holdfast-cephfs" || list.Items[0].GetLabels()[workloads.LabelManager] != "Helm" {
		t.Errorf("%+v", list.Items)
	}
}
