package backups

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// checkMetadata refuses before the restore what Kubernetes would refuse after it. It also refuses the annotations that describe a binding,
// because they would make Kubernetes treat the new claim as lost.
func checkMetadata(claim v1alpha1.RestoredClaim) error {
	annotations := field.NewPath("spec", "claim", "annotations")
	errs := append(validation.ValidateLabels(claim.Labels, field.NewPath("spec", "claim", "labels")),
		apivalidation.ValidateAnnotations(claim.Annotations, annotations)...)
	for name := range claim.Annotations {
		for _, prefix := range []string{"pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/"} {
			if strings.HasPrefix(name, prefix) {
				errs = append(errs, field.Forbidden(annotations.Key(name), "Kubernetes sets this annotation: leave it out"))
			}
		}
	}
	if len(errs) > 0 {
		return fault.As(fault.Precondition, errs.ToAggregate())
	}
	return nil
}

// Describe returns what a restore needs of a claim.
func Describe(claim *corev1.PersistentVolumeClaim) backup.Claim {
	described := backup.Claim{Request: claim.Spec.Resources.Requests.Storage().String(), Labels: claim.Labels}
	for _, mode := range claim.Spec.AccessModes {
		described.AccessModes = append(described.AccessModes, string(mode))
	}
	return described
}

// originalClaim ignores the values that Kubernetes would refuse.
func originalClaim(stored backup.Claim) *v1alpha1.OriginalClaim {
	var claim v1alpha1.OriginalClaim
	if request, err := resource.ParseQuantity(stored.Request); err == nil && request.Sign() > 0 {
		claim.Request = &request
	}
	for _, mode := range []corev1.PersistentVolumeAccessMode{
		corev1.ReadWriteOnce, corev1.ReadOnlyMany, corev1.ReadWriteMany, corev1.ReadWriteOncePod,
	} {
		if slices.Contains(stored.AccessModes, string(mode)) {
			claim.AccessModes = append(claim.AccessModes, mode)
		}
	}
	slices.SortFunc(claim.AccessModes, func(a, b corev1.PersistentVolumeAccessMode) int { // a manifest cannot even change the order
		return slices.Index(stored.AccessModes, string(a)) - slices.Index(stored.AccessModes, string(b))
	})
	if len(validation.ValidateLabels(stored.Labels, field.NewPath("labels"))) == 0 {
		claim.Labels = stored.Labels
	}
	if claim.Request == nil && len(claim.AccessModes)+len(claim.Labels) == 0 {
		return nil
	}
	return &claim
}

// claimLabels returns the new claim's labels, which default to the original's. A copy under another name does not get those by which a
// deployment tool recognises its objects, because the tool would delete it. The test clone of a standby copy gets none,
// because a VolumeProtection that selects them would mirror it, and fill the peer's space.
func (s *restore) claimLabels() map[string]string {
	found := s.object.Status.Backup
	if s.object.Spec.Claim.Labels != nil || found.Claim == nil || s.object.Spec.FromMirror != nil && s.object.Spec.FromMirror.Clone {
		return s.object.Spec.Claim.Labels
	}
	omitted := []string{"holdfast.io/"}
	if found.Volume != s.object.Spec.Claim.Name {
		omitted = append(omitted, "app.kubernetes.io/instance", "app.kubernetes.io/managed-by", "applyset.kubernetes.io/", "argocd.argoproj.io/",
			"helm.toolkit.fluxcd.io/", "kustomize.toolkit.fluxcd.io/", "kapp.k14s.io/")
	}
	labels := maps.Clone(found.Claim.Labels)
	maps.DeleteFunc(labels, func(key, _ string) bool {
		return slices.ContainsFunc(omitted, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
	return labels
}

// claimSpec describes the new claim. By default it is like the original, so that the application's manifest applies to it.
func (s *restore) claimSpec(driver string) corev1.PersistentVolumeClaimSpec {
	wanted, found, mode := s.object.Spec.Claim, s.object.Status.Backup, corev1.PersistentVolumeFilesystem
	if found.Block {
		mode = corev1.PersistentVolumeBlock
	}
	original, shared := cmp.Or(found.Claim, &v1alpha1.OriginalClaim{}), backup.TypeOf(storage.Driver(driver)) == backup.TypeCephFS
	switch {
	case len(wanted.AccessModes) > 0:
	case len(original.AccessModes) > 0 && (shared || found.Block || !slices.Contains(original.AccessModes, corev1.ReadWriteMany)):
		wanted.AccessModes = original.AccessModes
	case shared:
		wanted.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	default:
		wanted.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	}
	size := cmp.Or(wanted.Size, original.Request, resource.NewQuantity(found.Bytes, resource.BinarySI))
	return corev1.PersistentVolumeClaimSpec{
		StorageClassName: &wanted.StorageClassName, AccessModes: wanted.AccessModes, VolumeMode: &mode,
		Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: *size}},
	}
}

func (s *restore) claimFor(class *storagev1.StorageClass, volume string) *corev1.PersistentVolumeClaim {
	claim := &corev1.PersistentVolumeClaim{Spec: s.claimSpec(class.Provisioner), ObjectMeta: metav1.ObjectMeta{
		Namespace: s.object.Namespace, Name: s.object.Spec.Claim.Name, Labels: s.claimLabels(), Annotations: map[string]string{},
	}}
	maps.Copy(claim.Annotations, s.object.Spec.Claim.Annotations)
	claim.Annotations[annotationRestore] = s.object.Name
	claim.Spec.VolumeName = volume
	return claim
}
