package resources

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// VolumeGroups reconciles CephFilesystemSubVolumeGroups.
func VolumeGroups(c *Controller) *Reconciler[*v1alpha1.CephFilesystemSubVolumeGroup] {
	return &Reconciler[*v1alpha1.CephFilesystemSubVolumeGroup]{
		Controller: c, Kind: "CephFilesystemSubVolumeGroup",
		NewObject: func() *v1alpha1.CephFilesystemSubVolumeGroup { return &v1alpha1.CephFilesystemSubVolumeGroup{} },
		newList:   func() client.ObjectList { return &v1alpha1.CephFilesystemSubVolumeGroupList{} },
		Ensure:    c.EnsureVolumeGroup,
	}
}

// EnsureVolumeGroup creates a subvolume group, and adds it to the cluster map of the CSI services under a cluster ID of its own.
func (c *Controller) EnsureVolumeGroup(ctx context.Context, s *Connection, g *v1alpha1.CephFilesystemSubVolumeGroup) error {
	group := commands.Group{Filesystem: g.Spec.FilesystemName, Name: cmp.Or(g.Spec.Name, g.Name)}
	if err := ensureGroup(ctx, s, group, g); err != nil {
		return err
	}
	id := g.Spec.ClusterID
	if id == "" { // deterministic, so a recreated resource gets the same ID
		sum, err := plan.Hash([]string{s.ID.FSID, group.Filesystem, group.Name})
		if err != nil {
			return err
		}
		id = sum[:32]
	}
	err := c.EditClusterMap(ctx, g.Namespace, func(config *corev1.ConfigMap) ([]byte, error) {
		return manifests.MapGroup([]byte(config.Data[manifests.MapFile]), id, s.Monitors, group.Filesystem, group.Name)
	})
	if err != nil {
		return err
	}
	users, err := s.ID.CSI()
	if err != nil {
		return err
	}
	for name, data := range manifests.CredentialsOf(id, users) {
		if err := workloads.AddToSecret(ctx, c.Client, client.ObjectKey{Namespace: g.Namespace, Name: name}, data); err != nil {
			return err
		}
	}
	for _, object := range manifests.SecretsOfClasses(users) {
		name := client.ObjectKey{Namespace: g.Namespace, Name: object.Metadata.Name}
		var now corev1.Secret
		if err := c.Get(ctx, name, &now); err != nil {
			return fmt.Errorf("read the Secret %s: %w", name.Name, err)
		}
		if workloads.HasOtherKeys(&now, object) {
			if err := workloads.AddToSecret(ctx, c.Client, name, manifests.Beside(id, object.StringData)); err != nil {
				return err
			}
		}
	}
	g.Status.ClusterID = id
	return nil
}

// isApplied reports whether the current spec has been applied.
func isApplied(g *v1alpha1.CephFilesystemSubVolumeGroup) bool {
	ready := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.Ready)
	return ready != nil && ready.Status == metav1.ConditionTrue && ready.ObservedGeneration == g.Generation
}

// ensureGroup applies a group's spec in Ceph.
func ensureGroup(ctx context.Context, s *Connection, group commands.Group, g *v1alpha1.CephFilesystemSubVolumeGroup) error {
	pool, err := groupPool(ctx, s, group.Filesystem, g.Spec.DataPoolName)
	if err != nil {
		return err
	}
	var quota storage.Bytes
	if g.Spec.Quota != "" {
		if quota, err = storage.ParseBytes(g.Spec.Quota); err != nil {
			return fault.New(fault.Invalid, "spec.quota: %w", err)
		}
	}
	if err := admin.EnsureGroup(ctx, s, group, pool); err != nil {
		return err
	}
	if g.Spec.Quota != "" || !isTakenOver(g) {
		err = admin.EnsureGroupQuota(ctx, s, group, quota)
	}
	if err != nil || isApplied(g) {
		return err
	}
	return admin.PinGroup(ctx, s, group, pinsOf(g.Spec.Pinning))
}

// groupPool resolves spec.dataPoolName, which may omit the file system's name. An empty name stays empty.
func groupPool(ctx context.Context, s *Connection, filesystem, pool string) (string, error) {
	names, err := admin.DataPools(ctx, s, filesystem)
	switch {
	case err != nil:
		return "", err
	case len(names) == 0:
		return "", fault.New(fault.Precondition, "spec.filesystemName: there is no file system %s yet", filesystem)
	case pool == "":
		return "", nil
	}
	i := slices.IndexFunc(names, func(name string) bool { return name == pool || name == dataPool(filesystem, pool, 0) })
	if i < 0 {
		return "", fault.New(fault.Precondition, "spec.dataPoolName: the file system %s has no data pool %s: its data pools are %v",
			filesystem, pool, names)
	}
	return names[i], nil
}

// pinsOf translates spec.pinning. By default, a group's subvolumes are distributed over the metadata servers.
func pinsOf(p *v1alpha1.Pinning) admin.Pins {
	switch {
	case p != nil && p.Export != nil:
		return admin.Pins{Export: strconv.Itoa(*p.Export)}
	case p != nil && p.Random != "":
		return admin.Pins{Random: p.Random.String()}
	case p != nil && p.Distributed != nil:
		return admin.Pins{Distributed: strconv.Itoa(*p.Distributed)}
	default:
		return admin.Pins{Distributed: "1"}
	}
}
