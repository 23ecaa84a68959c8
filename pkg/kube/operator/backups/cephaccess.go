package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/snapdiff"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

// This file asks Ceph about the volumes of claims, for the operator's backups. It uses the keys of the CSI services, so it also
// works with a cluster that the operator does not run. It reads Secrets only in the operator's namespace.

// CephAccess reaches the clusters of the CSI services' cluster map. All volumes must be those of Holdfast's drivers.
type CephAccess struct {
	Client    client.Reader
	Namespace string
	Dialer    ceph.Dialer
}

// Compare returns the changes between two VolumeSnapshots of a volume, which are given by their UIDs.
func (c CephAccess) Compare(ctx context.Context, volume *corev1.PersistentVolume, since, snapshot types.UID) (changes.Set, error) {
	source := volume.Spec.CSI
	options := strings.Split(strings.Join(volume.Spec.MountOptions, ","), ",")
	if slices.Contains(options, backup.JournalsDataOption) { // the class and the Job's mount may lack the option
		return changes.Set{}, fault.New(fault.Unsupported, "the volume is mounted with %s", backup.JournalsDataOption)
	}
	entry, err := c.entryOf(ctx, source)
	if err != nil {
		return changes.Set{}, err
	}
	cluster := snapdiff.Cluster{RadosNamespace: entry.RadosNamespace}
	if cluster.Records, err = c.dial(ctx, entry, c.provisionerSecret(volume)); err != nil {
		return changes.Set{}, err
	}
	if cluster.Data, err = c.dial(ctx, entry, c.secretName(source, source.NodeStageSecretRef, "node")); err != nil {
		return changes.Set{}, err
	}
	const prefix = "snapshot-" // csi-snapshotter's name for a VolumeSnapshot
	set, err := cluster.Compare(ctx, snapdiff.Request{
		Driver: storage.Driver(source.Driver), Volume: source.VolumeHandle, Since: prefix + string(since), Snapshot: prefix + string(snapshot),
	})
	set.Since = string(since)
	return set, err
}

// IsFull reports whether a pool with the volume's data is full. The parameters are those of its StorageClass.
func (c CephAccess) IsFull(ctx context.Context, volume *corev1.PersistentVolume, parameters map[string]string) (bool, error) {
	entry, err := c.entryOf(ctx, volume.Spec.CSI)
	if err != nil {
		return false, err
	}
	cluster, err := c.dial(ctx, entry, c.provisionerSecret(volume))
	if err != nil {
		return false, err
	}
	return snapdiff.IsFull(ctx, cluster, volume.Spec.CSI.VolumeAttributes, parameters)
}

func (c CephAccess) entryOf(ctx context.Context, source *corev1.CSIPersistentVolumeSource) (clustermap.Cluster, error) {
	if source == nil {
		return clustermap.Cluster{}, fault.New(fault.Unsupported, "the volume has no CSI driver")
	}
	var config corev1.ConfigMap
	if err := c.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: manifests.ConfigMap}, &config); err != nil {
		return clustermap.Cluster{}, fmt.Errorf("read the cluster map: %w", err)
	}
	entries, err := clustermap.Parse([]byte(config.Data[manifests.MapFile]))
	if err != nil {
		return clustermap.Cluster{}, err
	}
	handle, _ := volumeid.Parse(source.VolumeHandle) // a volume of ceph-csi has the ID in its attributes
	id := cmp.Or(string(handle.Cluster), source.VolumeAttributes["clusterID"])
	for _, entry := range entries {
		if string(entry.ID) == id || slices.Contains(entry.CephCSI.Aliases, id) {
			return entry, nil
		}
	}
	return clustermap.Cluster{}, fault.New(fault.Precondition, "the cluster map lacks the volume's cluster %q", id)
}

func (c CephAccess) provisionerSecret(volume *corev1.PersistentVolume) string {
	const annotation = "volume.kubernetes.io/provisioner-deletion-secret-" // csi-provisioner records the class's Secret here
	return c.secretName(volume.Spec.CSI, &corev1.SecretReference{
		Name: volume.Annotations[annotation+"name"], Namespace: volume.Annotations[annotation+"namespace"],
	}, "provisioner")
}

// secretName returns the volume's Secret if the operator may read it, and otherwise that of Holdfast's StorageClasses.
func (c CephAccess) secretName(source *corev1.CSIPersistentVolumeSource, own *corev1.SecretReference, role string) string {
	if own != nil && own.Name != "" && own.Namespace == c.Namespace {
		return own.Name
	}
	return manifests.SecretOfClass(backup.TypeOf(storage.Driver(source.Driver)), role)
}

func (c CephAccess) dial(ctx context.Context, entry clustermap.Cluster, name string) (ceph.Cluster, error) {
	var secret corev1.Secret
	if err := c.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: name}, &secret); err != nil {
		return nil, fmt.Errorf("read the key for Ceph: %w", err)
	}
	values := map[string]string{}
	for key, value := range secret.Data {
		values[key] = string(value)
	}
	credentials, err := clustermap.CredentialsOf(clustermap.SecretsFor(entry.ID, values))
	if err != nil {
		return nil, fmt.Errorf("read the Secret %s: %w", name, err)
	}
	return c.Dialer.Dial(ctx, entry.Endpoint(), credentials)
}
