package operator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// csiState belongs to the CSI services, which outlive a CephCluster.
type csiState struct {
	clusterMapMu sync.Mutex // serializes changes to the cluster map
	unmanaged    sync.Map   // the last logged reason why the operator leaves a service alone, by its name
}

// reconcileCSI gives the CSI services the cluster's addresses and keys, and runs the services. Like the volumes, the services and their
// configuration outlive the CephCluster.
func (c *clusterReconciler) reconcileCSI(
	ctx context.Context, cluster *v1alpha1.CephCluster, id identity.Identity, described daemon.Cluster, seen observe.Observation,
) error {
	locations, err := c.readLocations(ctx, cluster.Spec, seen)
	if err != nil {
		return err
	}
	if err := c.addToClusterMap(ctx, cluster, id.FSID, described.Endpoints(), locations); err != nil {
		return err
	}
	users, err := id.CSI()
	if err != nil {
		return err
	}
	if users.AllNodesGetPassphrase, err = c.allNodesNeedPassphrase(ctx, cluster.Namespace); err != nil {
		return err
	}
	for _, object := range manifests.Secrets(id.FSID, users) {
		if err := c.keys.Of(client.ObjectKeyFromObject(cluster), id).RenewCSISecret(ctx, object.Metadata.Name, users); err != nil {
			return err
		}
		if err := c.applySecret(ctx, cluster, id.FSID, object); err != nil {
			return err
		}
	}
	generation, _ := id.CSIGenerations()
	c.keys.MarkPublished(generation)
	cluster = cluster.DeepCopy() // the job outlives this reconcile
	return c.jobs.Do("csi services", c.Image, func(ctx context.Context) error {
		return errors.Join(c.runCSI(ctx, true), ensureSnapshotClasses(ctx, c.Client, cluster))
	}, func() {})
}

// addToClusterMap adds the cluster to the CSI cluster map, which may list others.
func (c *clusterReconciler) addToClusterMap(
	ctx context.Context, cluster *v1alpha1.CephCluster, fsid string, monitors []string, locations map[string]string,
) error {
	return c.editClusterMap(ctx, cluster.Namespace, func(config *corev1.ConfigMap) ([]byte, error) {
		gone, kept, err := c.earlierFSIDs(ctx, config, cluster.Name, fsid)
		if err != nil {
			return nil, err
		}
		config.Annotations = workloads.WithEntry(config.Annotations, annotationIDs+cluster.Name, strings.Join(append(kept, fsid), " "))
		rest, err := manifests.Replace([]byte(config.Data[manifests.MapFile]), gone, kept)
		if err != nil {
			return nil, err
		}
		data, err := manifests.Map(rest, fsid, monitors)
		if err != nil || locations == nil {
			return data, err
		}
		return manifests.WithReadLocations(data, fsid, locations)
	})
}

// editClusterMap replaces the cluster map with the result of the edit function, which may also change annotations. Calls are serialized,
// because concurrent updates would conflict.
func (c *clusterReconciler) editClusterMap(ctx context.Context, namespace string, edit func(*corev1.ConfigMap) ([]byte, error)) error {
	c.csi.clusterMapMu.Lock()
	defer c.csi.clusterMapMu.Unlock()
	var config corev1.ConfigMap
	err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: manifests.ConfigMap}, &config)
	missing := apierrors.IsNotFound(err)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the cluster map: %w", err)
	}
	before := config.DeepCopy()
	data, err := edit(&config)
	if err != nil {
		return fmt.Errorf("ConfigMap %s: %w", manifests.ConfigMap, err)
	}
	config.Data = workloads.WithEntry(config.Data, manifests.MapFile, string(data))
	switch {
	case missing:
		config.Namespace, config.Name = namespace, manifests.ConfigMap
		err = c.Create(ctx, &config, workloads.FieldOwner)
	case !equality.Semantic.DeepEqual(before, &config):
		err = c.Patch(ctx, &config, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), workloads.FieldOwner)
	}
	if err != nil {
		return fmt.Errorf("add the cluster to the CSI drivers' cluster map: %w", err)
	}
	return nil
}

// annotationIDs is the prefix of an annotation on the cluster map, and is followed by a CephCluster's name. The annotation lists that
// cluster's FSIDs. There are several FSIDs if the cluster has been recreated.
const annotationIDs = "holdfast.io/ids-"

// earlierFSIDs returns a CephCluster's previous FSIDs in two lists: the unused FSIDs, and the FSIDs that still have volumes.
func (c *clusterReconciler) earlierFSIDs(
	ctx context.Context, config *corev1.ConfigMap, name, fsid string,
) (gone, kept []string, err error) {
	for _, id := range strings.Fields(config.Annotations[annotationIDs+name]) {
		if id == fsid {
			continue
		}
		holds, err := observe.DescribeVolumes(ctx, c.Client, c.Namespace, id, func(h volumeid.Handle) bool { return string(h.Cluster) == id })
		if err != nil {
			return nil, nil, err
		}
		if holds == "" {
			gone = append(gone, id)
		} else {
			kept = append(kept, id)
		}
	}
	return gone, kept, nil
}

// applySecret gives the CSI services a cluster's keys. If the Secret has the keys of another cluster that volumes still use, it keeps those
// too.
func (c *clusterReconciler) applySecret(ctx context.Context, cluster *v1alpha1.CephCluster, fsid string, object manifests.Object) error {
	secret := &corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: object.APIVersion, Kind: object.Kind},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: cluster.Namespace, Name: object.Metadata.Name,
			Labels: workloads.WithEntry(object.Metadata.Labels, pods.LabelCluster, cluster.Name),
		},
		Data: map[string][]byte{},
	}
	for key, value := range object.StringData {
		secret.Data[key] = []byte(value)
	}
	var now corev1.Secret
	err := c.Get(ctx, client.ObjectKeyFromObject(secret), &now)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read the Secret %s: %w", secret.Name, err)
	}
	if now.Labels[pods.LabelCluster] != cluster.Name && workloads.HasOtherKeys(&now, object) {
		return workloads.AddToSecret(ctx, c.Client, client.ObjectKeyFromObject(secret), manifests.Beside(fsid, object.StringData))
	}
	if err := c.keepReplacedPassphrase(ctx, cluster, &now, secret.Data[kms.Passphrase]); err != nil {
		return err
	}
	for key, value := range secret.Data {
		if !bytes.Equal(now.Data[key], value) {
			return c.workloads.ApplyObject(ctx, secret)
		}
	}
	return nil
}

// keepReplacedPassphrase stores another passphrase that is in one of the operator's Secrets as the old one, because volumes may need it. It
// belongs to a previous cluster of this name, or a user has recreated the Secret; the policy holdfast-passphrase refuses edits.
func (c *clusterReconciler) keepReplacedPassphrase(
	ctx context.Context, cluster *v1alpha1.CephCluster, now *corev1.Secret, own []byte,
) error {
	other, old := now.Data[kms.Passphrase], now.Data[kms.OldPassphrase]
	if len(own) == 0 || len(other) == 0 || bytes.Equal(other, own) {
		return nil
	}
	entry, effect := kms.OldPassphrase, "It still opens its volumes"
	if len(old) > 0 && !bytes.Equal(old, own) && !bytes.Equal(old, other) { // volumes may need that one too
		entry = kms.Passphrase + "Replaced-" + now.ResourceVersion
		effect = "Its volumes open only while you copy it to " + kms.OldPassphrase
	}
	if err := workloads.AddToSecret(ctx, c.Client, client.ObjectKeyFromObject(now), map[string]string{entry: string(other)}); err != nil {
		return err
	}
	text := fmt.Sprintf("%s in the Secret %s was not this cluster's, and is now in %s, which no export of the keys contains. %s",
		kms.Passphrase, now.Name, entry, effect)
	c.workloads.Emit(ctx, "CephCluster", cluster, []workloads.Event{{Type: corev1.EventTypeWarning, Reason: "PassphraseRestored", Text: text}})
	return nil
}
