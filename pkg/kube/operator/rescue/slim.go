package rescue

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// attributeEncrypted is in the attributes of an encrypted volume.
const attributeEncrypted = "encrypted"

// needsPassphrase reports whether a volume's key may be wrapped with the passphrase in the identity. The attributes do not show its KMS.
func needsPassphrase(v *corev1.CSIPersistentVolumeSource) bool {
	return v != nil && observe.IsOwnDriver(v.Driver) && v.VolumeAttributes[attributeEncrypted] == "true"
}

// SlimVolume reduces a PersistentVolume to its handle or path, size, encryption and claim before it is cached.
func SlimVolume(object any) (any, error) {
	if v, ok := object.(*corev1.PersistentVolume); ok {
		slim := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: v.Name, UID: v.UID, ResourceVersion: v.ResourceVersion}}
		if v.Spec.CSI != nil {
			slim.Spec.Capacity = v.Spec.Capacity
			slim.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: v.Spec.CSI.Driver, VolumeHandle: v.Spec.CSI.VolumeHandle}
			if needsPassphrase(v.Spec.CSI) {
				slim.Spec.CSI.VolumeAttributes = map[string]string{attributeEncrypted: "true"}
				slim.Spec.CSI.NodeStageSecretRef = v.Spec.CSI.NodeStageSecretRef
			}
		}
		if v.Spec.Local != nil || v.Spec.HostPath != nil {
			slim.Spec.Local, slim.Spec.HostPath, slim.Spec.NodeAffinity = v.Spec.Local, v.Spec.HostPath, v.Spec.NodeAffinity
		}
		if v.Spec.ClaimRef != nil {
			slim.Spec.ClaimRef = &corev1.ObjectReference{Namespace: v.Spec.ClaimRef.Namespace, Name: v.Spec.ClaimRef.Name}
		}
		return slim, nil
	}
	return object, nil
}
