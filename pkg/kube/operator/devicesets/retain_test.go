package devicesets

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestVolumeIsRetainedUntilOSDIsRemoved(t *testing.T) {
	const remove, retain = corev1.PersistentVolumeReclaimDelete, corev1.PersistentVolumeReclaimRetain
	for _, policy := range []corev1.PersistentVolumeReclaimPolicy{remove, retain} {
		b := newBed(t, 1)
		b.expect(small, 0)
		claim := b.list()[0].Data
		volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "volume"}, Spec: corev1.PersistentVolumeSpec{
			PersistentVolumeReclaimPolicy: policy, ClaimRef: &corev1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name},
		}}
		claim.Spec.VolumeName = volume.Name
		must(t, errors.Join(b.kube.Create(t.Context(), volume), b.kube.Update(t.Context(), claim)))
		expect := func(when string, want corev1.PersistentVolumeReclaimPolicy) {
			t.Helper()
			b.settle()
			must(t, b.kube.Get(t.Context(), client.ObjectKeyFromObject(volume), volume))
			if got := volume.Spec.PersistentVolumeReclaimPolicy; got != want {
				t.Errorf("%s, a volume with the policy %s has %s", when, policy, got)
			}
		}
		expect("while its OSD runs", retain)
		must(t, b.kube.Delete(t.Context(), claim))
		b.find(0).isBroken, b.find(0).Up = true, 0
		expect("after its claim was deleted", retain)
		b.approve()
		expect("after its OSD was removed", policy)
	}
}

func TestEncryptedDeviceAppliesToNewOSDsOfSets(t *testing.T) {
	b := newBed(t, 1)
	b.expect(small, 0)
	b.Encrypt, b.Sets[0].Count = true, 2
	r := b.settle()
	if list := b.list(); len(list) != 2 || list[0].Devices().Encrypted || !list[1].Devices().Encrypted || len(r.Warnings) != 1 {
		t.Fatalf("the OSDs are %v: %+v", list, r)
	}
	b.Sets[0].Count, b.Sets[0].VolumeClaimTemplates = 3, append(b.Sets[0].VolumeClaimTemplates, template("metadata", "2Gi"))
	if r := b.settle(); !errors.Is(r.Refusal, fault.Invalid) || len(b.list()) != 2 {
		t.Errorf("with a DB, the OSDs are %v: %+v", b.list(), r)
	}
}
