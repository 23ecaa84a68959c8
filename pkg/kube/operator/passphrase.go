package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/manifests"
)

// allNodesNeedPassphrase reports whether the Secret of unencrypted RBD volumes must have the passphrase: because it has it already, or
// because an encrypted class or volume names it.
func (c *clusterReconciler) allNodesNeedPassphrase(ctx context.Context, namespace string) (bool, error) {
	plain := corev1.SecretReference{Namespace: namespace, Name: manifests.SecretOfClass("rbd", "node")}
	var secret corev1.Secret
	if err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: plain.Name}, &secret); client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("read the Secret %s: %w", plain.Name, err)
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(secret.Data)), func(key string) bool { return strings.HasSuffix(key, kms.Passphrase) }) {
		return true, nil
	}
	var classes storagev1.StorageClassList
	if err := c.List(ctx, &classes); err != nil {
		return false, fmt.Errorf("list the StorageClasses: %w", err)
	}
	var volumes corev1.PersistentVolumeList
	if err := c.List(ctx, &volumes, client.UnsafeDisableDeepCopy); err != nil {
		return false, fmt.Errorf("list the PersistentVolumes: %w", err)
	}
	isEncrypted := func(parameters map[string]string) bool {
		on, _ := strconv.ParseBool(parameters["encrypted"])
		return on
	}
	return slices.ContainsFunc(classes.Items, func(class storagev1.StorageClass) bool {
		const prefix = "csi.storage.k8s.io/node-stage-secret-"
		p := class.Parameters
		return isEncrypted(p) && p["encryptionKMSID"] == "" && p[prefix+"name"] == plain.Name && p[prefix+"namespace"] == namespace
	}) || slices.ContainsFunc(volumes.Items, func(v corev1.PersistentVolume) bool {
		source := v.Spec.CSI
		return source != nil && isEncrypted(source.VolumeAttributes) && source.NodeStageSecretRef != nil && *source.NodeStageSecretRef == plain
	}), nil
}
