package operator

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

func ofRook(name string) metav1.ObjectMeta {
	m := metaOf(name)
	m.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: "rook", UID: "2", Controller: new(true)},
	}
	return m
}

func TestAClusterWithRooksNamesCreatesNothingAndAdvisesNoDeletion(t *testing.T) {
	withoutController, labelled := ofRook("ceph-mon-a"), metaOf("ceph-osd-3")
	withoutController.OwnerReferences[0].Controller = nil
	labelled.Labels = map[string]string{workloads.LabelManager: "rook-ceph-operator"}
	for want, theirs := range map[string]client.Object{
		"Service ceph-mon-a already exists and belongs to the CephCluster rook": &corev1.Service{ObjectMeta: withoutController},
		"Rook's cluster needs it":                       &corev1.Service{ObjectMeta: ofRook("ceph-mon-d")},
		"is managed by rook-ceph-operator":              &appsv1.Deployment{ObjectMeta: labelled},
		"ceph-mgr-a already exists and was not created": &appsv1.Deployment{ObjectMeta: metaOf("ceph-mgr-a")},
	} {
		c := bed(t, operatortest.Node("n1"), operatortest.Node("n2"), operatortest.Node("n3"), theirs)
		if message := c.waits(t); !strings.Contains(message, want) || strings.Contains(message, "delet") {
			t.Errorf("want %q, got %q", want, message)
		}
		var secrets corev1.SecretList
		var configs corev1.ConfigMapList
		noError(t, errors.Join(c.List(t.Context(), &secrets), c.List(t.Context(), &configs)))
		version := theirs.GetResourceVersion()
		noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(theirs), theirs))
		if len(secrets.Items)+len(configs.Items) > 0 || theirs.GetResourceVersion() != version {
			t.Errorf("%s: the operator has changed it, or has created %v and %v", theirs.GetName(), secrets.Items, configs.Items)
		}
	}
}

func TestObjectsOfOtherProgramsAreNeitherChangedNorDeleted(t *testing.T) {
	objects := pods.Cluster{Namespace: name.Namespace, Name: name.Name}
	budget := &policyv1.PodDisruptionBudget{TypeMeta: metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"}}
	budget.ObjectMeta = metaOf("ceph-osd")
	manager := &appsv1.Deployment{ObjectMeta: ofRook("ceph-mgr-b")}
	c := bed(t, manager, &corev1.Secret{ObjectMeta: metaOf("ceph-mgr-b")}, &policyv1.PodDisruptionBudget{ObjectMeta: ofRook("ceph-osd")})
	for _, wanted := range []client.Object{objects.Manager("b"), objects.Keyring(identity.Managers(2)[1], nil), budget} {
		if err := c.workloads.ApplyObject(t.Context(), wanted); !errors.Is(err, fault.Precondition) {
			t.Errorf("%T: %v", wanted, err)
		}
	}
	noError(t, workloads.DeleteOwn(t.Context(), c.Client, objects.Manager("b")))
	noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(manager), manager))
}

func TestEarlierObjectsOfTheOperatorCountAsItsOwn(t *testing.T) {
	saved, err := identity.New(name, name.Name, bed(t).Ceph, "f")
	noError(t, err)
	for what, m := range map[string]metav1.ObjectMeta{
		"a saved identity":          saved.ObjectMeta,
		"kept after a deletion":     {Labels: map[string]string{pods.LabelCluster: name.Name}},
		"of a released operator":    {ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "holdfast-operator"}}},
		"owned by another resource": {OwnerReferences: []metav1.OwnerReference{{APIVersion: v1alpha1.Version.String()}}},
	} {
		if !workloads.IsOwn(&corev1.Secret{ObjectMeta: m}) {
			t.Errorf("%s: the object is refused", what)
		}
	}
}

func TestVolumesOfCephCSIPreventTheDeletionBeforeAndAfterTheirAdoption(t *testing.T) {
	volume := func(name, driver, cluster string) client.Object {
		handle := "0001-0009-" + cluster + "-0000000000000001-11111111-2222-3333-4444-555555555555"
		v := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}}
		v.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeHandle: handle}
		return v
	}
	c := bed(t, volume("adopted", string(storage.CephFS), "rook-ceph"), volume("not-adopted", "cephfs.csi.ceph.com", "rook-ceph"),
		volume("elsewhere", string(storage.CephFS), "elsewhere"), &corev1.ConfigMap{
			ObjectMeta: metaOf(manifests.ConfigMap), Data: map[string]string{manifests.MapFile: `[
				{"clusterID": "f", "cephCSI": {"clusterIDs": ["rook-ceph"]}}, {"clusterID": "g", "cephCSI": {"clusterIDs": ["elsewhere"]}}]`},
		})
	holds, err := observe.DescribeVolumes(t.Context(), c.Client, c.Namespace, "f", func(h volumeid.Handle) bool {
		return h.Driver == storage.CephFS && h.Pool == 1 && h.Cluster == "f"
	})
	if err != nil || holds != "2 volumes: adopted, not-adopted" {
		t.Errorf("the cluster holds %q, %v", holds, err)
	}
}

func TestChartsDefaultTakesDisksOnlyWhereItAlwaysHas(t *testing.T) {
	byDefault := v1alpha1.StorageSpec{DefaultMatch: "size=100GB..", UseAllDevices: true}
	chosen := v1alpha1.StorageSpec{Match: "model=ACME*"}
	for history, c := range map[string]struct {
		specs        []v1alpha1.StorageSpec
		hadIt, takes bool
	}{
		"a new cluster":          {[]v1alpha1.StorageSpec{byDefault, byDefault}, false, false},
		"it has taken disks":     {[]v1alpha1.StorageSpec{byDefault, byDefault}, true, true},
		"narrowed and then lost": {[]v1alpha1.StorageSpec{byDefault, chosen, byDefault}, true, false},
	} {
		api := bed(t)
		var selection diskSelection
		for i, spec := range c.specs {
			id, err := identity.Ensure(t.Context(), api.Client, name, api.Ceph, "")
			noError(t, err)
			if i == 0 && c.hadIt {
				metav1.SetMetaDataAnnotation(&id.Secret.ObjectMeta, "holdfast.io/default-match", byDefault.DefaultMatch)
				noError(t, api.Client.Update(t.Context(), id.Secret))
			}
			noError(t, id.TrustDefaultMatch(t.Context(), api.Client, &spec))
			selection = diskSelectionOf(spec, "n1", nil)
		}
		if (selection.Matches != nil) != c.takes || selection.rest == c.takes {
			t.Errorf("%s: the selection is %+v", history, selection)
		}
	}
}
