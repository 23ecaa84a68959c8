package operator

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// ensureSnapshotClasses creates the VolumeSnapshotClass of deploy/ for each driver that has none, once the snapshot definitions exist. If
// Helm has installed the cluster, the classes get its marks, because Helm would otherwise refuse to take them over when the values enable
// them.
func ensureSnapshotClasses(ctx context.Context, api client.Client, cluster *v1alpha1.CephCluster) error {
	var existing unstructured.UnstructuredList
	existing.SetAPIVersion("snapshot.storage.k8s.io/v1")
	existing.SetKind("VolumeSnapshotClassList")
	if err := api.List(ctx, &existing); conditions.IsNotInstalled(err) {
		return nil
	} else if err != nil {
		return fmt.Errorf("list the VolumeSnapshotClasses: %w", err)
	}
	for _, driver := range []string{"rbd", "cephfs"} {
		var class unstructured.Unstructured
		text, err := deploy.ExampleClasses.ReadFile("csi/" + driver + "/snapshotclass.yaml")
		if err == nil {
			err = yaml.Unmarshal(bytes.ReplaceAll(text, []byte(deploy.Namespace), []byte(cluster.Namespace)), &class.Object)
		}
		if err != nil {
			return fmt.Errorf("read the snapshot class of %s: %w", driver, err)
		}
		if slices.ContainsFunc(existing.Items, func(c unstructured.Unstructured) bool { return c.Object["driver"] == class.Object["driver"] }) {
			continue
		}
		const releaseName, releaseNamespace = "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"
		if release := cluster.Annotations[releaseName]; release != "" {
			class.SetLabels(map[string]string{workloads.LabelManager: "Helm"})
			class.SetAnnotations(map[string]string{releaseName: release, releaseNamespace: cluster.Annotations[releaseNamespace]})
		}
		// An installation with the permissions of an earlier version keeps working without the classes.
		if err := api.Create(ctx, &class, workloads.FieldOwner); client.IgnoreAlreadyExists(err) != nil && !conditions.IsNotInstalled(err) {
			return fmt.Errorf("create the VolumeSnapshotClass %s: %w", class.GetName(), err)
		}
	}
	return nil
}
