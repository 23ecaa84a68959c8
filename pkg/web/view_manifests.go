package web

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// exampleClaim returns the claim of the volume's page, or an example.
func (v volumesView) exampleClaim() (namespace, name string) {
	namespace, name, _ = strings.Cut(cmp.Or(cmp.Or(v.Volume(), &model.Volume{}).Claim, "default/data"), "/")
	return namespace, name
}

// Manifest returns a Share, a VolumeProtection or a VolumeRestore for the user to adapt.
func (v volumesView) Manifest(kind string) string {
	namespace, claim := v.exampleClaim()
	const repository = "  repository: {secretName: restic}"
	spec := map[string]string{
		"Share": fmt.Sprintf("  claimName: %q\n  smb: {write: [ann]}", claim),
		"VolumeProtection": "  selector: {} # all claims of the namespace\n  snapshots: {hourly: 24, daily: 7}\n" +
			"  backups: {daily: 30, monthly: 12}\n" + repository,
		"VolumeRestore": fmt.Sprintf("%s\n  backup: {volume: %q}\n  claim: {name: %q, storageClassName: CLASS}", repository, claim, claim+"-old"),
	}[kind]
	return fmt.Sprintf("apiVersion: holdfast.io/v1alpha1\nkind: %s\nmetadata: {namespace: %q, name: %q}\nspec:\n%s",
		kind, namespace, claim, spec)
}

// ClaimCommand returns the kubectl command that expands a volume's claim.
func (v volumesView) ClaimCommand(volume model.Volume) string {
	namespace, name, _ := strings.Cut(volume.Claim, "/")
	patch := fmt.Sprintf(`{"spec":{"resources":{"requests":{"storage":"%dGi"}}}}`, (2*volume.Size+storage.GiB-1)/storage.GiB)
	return "kubectl " + shell.Join("-n", namespace, "patch", "pvc", name, "-p", patch)
}

// ClaimManifest returns a PersistentVolumeClaim for the user to adapt.
func (v volumesView) ClaimManifest() string {
	class := "holdfast-rbd"
	if len(v.Storage.Classes) > 0 {
		class = v.Storage.Classes[0]
	}
	return "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata:\n  name: data\nspec:\n  storageClassName: " + class +
		"\n  accessModes: [ReadWriteOnce]\n  resources:\n    requests:\n      storage: 10Gi"
}
