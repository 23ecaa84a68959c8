package mirrors

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestPodsHaveStoppedOnceTheirVolumeHasNoAttachment(t *testing.T) {
	s, r := &service{Controller: &Controller{}, fsid: "c"}, &record.Record{Name: "data", Kind: record.KindVolume, Driver: storage.RBD}
	volume := &corev1.PersistentVolume{Name: "own"}
	volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{VolumeHandle: s.handleOf(r)}
	for attached, want := range map[string]bool{"own": false, "another": true} {
		attachment := &storagev1.VolumeAttachment{Name: "a"}
		attachment.Spec.Source.PersistentVolumeName = &attached
		s.API = fake.NewClientBuilder().WithObjects(volume, attachment).Build()
		if got, err := (pods{s}).HaveStopped(t.Context(), r); got != want || err != nil {
			t.Errorf("with an attachment of %s: %v, %v", attached, got, err)
		}
	}
}
