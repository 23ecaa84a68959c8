package operator

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/rescue"
)

func TestAgentLearnsVolumesOfItsNode(t *testing.T) {
	api := fake.NewClientBuilder().WithObjects(&corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "a", Labels: map[string]string{corev1.LabelHostname: "a"}},
		Status: corev1.NodeStatus{VolumesAttached: []corev1.AttachedVolume{
			{Name: "kubernetes.io/csi/ebs.csi.aws.com^vol-1"}, {Name: "kubernetes.io/csi/rbd.csi.holdfast.io^own"},
			{Name: "kubernetes.io/csi/ebs.csi.aws.com^vol-gp2"},
		}},
	})
	add := func(name, node string, source corev1.PersistentVolumeSource) {
		pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}}
		pv.Spec.PersistentVolumeSource = source
		if node != "" {
			pv.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
				MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: "In", Values: []string{node}}},
			}}}}
		}
		cached, _ := rescue.SlimVolume(pv)
		api.WithObjects(cached.(*corev1.PersistentVolume))
	}
	for name, v := range map[string][2]string{
		"attached": {"ebs.csi.aws.com", "vol-1"}, "detached": {"ebs.csi.aws.com", "vol-2"}, "own": {"rbd.csi.holdfast.io", "own"},
	} {
		add(name, "", corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: v[0], VolumeHandle: v[1]}})
	}
	add("here", "a", corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: "/mnt/disks/1"}})
	add("elsewhere", "b", corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: "/dev/sdb"}})
	add("host", "", corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/dev/sdc"}})
	volumes, err := newVolumeDisks(t.Context(), api.Build())
	if err != nil {
		t.Fatal(err)
	}
	const want = `[{"name":"attached","handle":"vol-1"},{"name":"here","path":"/mnt/disks/1"},{"name":"host","path":"/dev/sdc"},` +
		`{"name":"vol-gp2","handle":"vol-gp2"}]`
	if got, err := volumes.encode(t.Context(), "a"); err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}
