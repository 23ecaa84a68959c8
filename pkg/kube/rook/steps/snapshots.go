package steps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/kube/rook/cephcsi"
)

const (
	snapshotVersion  = "snapshot.storage.k8s.io/v1"
	snapshotResource = "volumesnapshots.snapshot.storage.k8s.io"
	contentResource  = "volumesnapshotcontents.snapshot.storage.k8s.io"
	// deletionSecret is the prefix of the annotations that name the Secret for a snapshot's deletion.
	deletionSecret = "snapshot.storage.kubernetes.io/deletion-secret-"
)

type snapshotContent struct {
	Metadata metadata
	Spec     struct {
		Driver, DeletionPolicy, SourceVolumeMode string
		VolumeSnapshotRef                        struct{ Namespace, Name, UID string }
	}
	Status struct {
		SnapshotHandle, VolumeGroupSnapshotHandle string
		ReadyToUse                                bool
		Error                                     struct{ Message string }
	}
}

func (t *Takeover) findSnapshots(ctx context.Context) (found []movable, err error) {
	contents, err := listCustom[json.RawMessage](ctx, t, "/"+contentResource)
	for _, text := range contents {
		var c snapshotContent
		if err := json.Unmarshal(text, &c); err != nil {
			return nil, fmt.Errorf("read a VolumeSnapshotContent: %w", err)
		}
		if _, isCephCSI := cephcsi.DriverFor(c.Spec.Driver); !isCephCSI || !t.isOwnHandle(c.Status.SnapshotHandle) {
			continue
		}
		ref := c.Spec.VolumeSnapshotRef
		m := movable{Content: text, Outcome: Outcome{Object: contentResource + "/" + c.Metadata.Name, Claim: ref.Namespace + "/" + ref.Name}}
		if err := t.in(ref.Namespace).Get(ctx, &m.Snapshot, snapshotResource+"/"+ref.Name); err != nil {
			return nil, err
		}
		var snapshot item
		if json.Unmarshal(m.Snapshot, &snapshot) != nil || snapshot.Metadata.UID != ref.UID { // the content was retained
			m.Snapshot = nil
		}
		switch {
		case c.Status.VolumeGroupSnapshotHandle != "":
			m.Stays = "it belongs to a group snapshot"
		case !c.Status.ReadyToUse || c.Metadata.DeletionTimestamp != "" || m.Snapshot != nil && snapshot.Metadata.DeletionTimestamp != "":
			m.Stays = "it is being created or deleted"
		}
		found = append(found, m)
	}
	return found, err
}

// moveSnapshot recreates the content and its VolumeSnapshot as a pre-provisioned pair. With the old VolumeSnapshot, whose source is a
// claim, the driver would take a new snapshot. If Holdfast's driver cannot read the snapshot, ceph-csi gets it back.
func (t *Takeover) moveSnapshot(ctx context.Context, m movable) (stays string, err error) {
	var c snapshotContent
	if err := json.Unmarshal(m.Content, &c); err != nil {
		return "", err
	}
	driver, _ := cephcsi.DriverFor(c.Spec.Driver)
	secret := map[string]string{deletionSecret + "name": cephcsi.Service(driver) + "-provisioner", deletionSecret + "namespace": t.Namespace()}
	if err := t.recreateSnapshot(ctx, m, c, string(driver), secret); err != nil {
		return "", err
	}
	if unready := t.awaitSnapshot(ctx, m.Object); unready != nil {
		stays = "Holdfast's driver cannot read it: " + unready.Error()
		if err := cmp.Or(ctx.Err(), t.recreateSnapshot(ctx, m, c, c.Spec.Driver, c.Metadata.Annotations)); err != nil {
			return "", err
		}
	}
	return stays, t.client.Patch(ctx, m.Object, deletionPolicy(c.Spec.DeletionPolicy))
}

func deletionPolicy(policy string) fields { return fields{"spec": fields{"deletionPolicy": policy}} }

func (t *Takeover) recreateSnapshot(ctx context.Context, m movable, c snapshotContent, driver string, annotations map[string]string) error {
	ref := c.Spec.VolumeSnapshotRef
	var now snapshotContent
	if err := t.client.Get(ctx, &now, m.Object); err != nil {
		return err
	}
	if now.Metadata.Name != "" && now.Spec.Driver != driver {
		if err := t.deleteSnapshot(ctx, m, now); err != nil {
			return err
		}
	}
	spec := fields{
		"driver": driver, "deletionPolicy": "Retain", "source": fields{"snapshotHandle": c.Status.SnapshotHandle},
		"volumeSnapshotRef": fields{"namespace": ref.Namespace, "name": ref.Name},
	}
	if c.Spec.SourceVolumeMode != "" {
		spec["sourceVolumeMode"] = c.Spec.SourceVolumeMode
	}
	err := t.client.Create(ctx, fields{
		"apiVersion": snapshotVersion, "kind": "VolumeSnapshotContent", "spec": spec,
		"metadata": metadata{Name: c.Metadata.Name, Labels: c.Metadata.Labels, Annotations: annotations},
	})
	if err != nil || m.Snapshot == nil {
		return err
	}
	var old item
	if err := json.Unmarshal(m.Snapshot, &old); err != nil {
		return err
	}
	delete(old.Metadata.Annotations, "kubectl.kubernetes.io/last-applied-configuration")
	return t.in(ref.Namespace).Create(ctx, fields{
		"apiVersion": snapshotVersion, "kind": "VolumeSnapshot", "spec": fields{"source": fields{"volumeSnapshotContentName": c.Metadata.Name}},
		"metadata": metadata{Name: ref.Name, Labels: old.Metadata.Labels, Annotations: old.Metadata.Annotations,
			OwnerReferences: old.Metadata.OwnerReferences},
	})
}

// deleteSnapshot leaves the VolumeSnapshot's finalizers to Kubernetes, which keeps it while a restore reads it.
func (t *Takeover) deleteSnapshot(ctx context.Context, m movable, now snapshotContent) error {
	if err := t.client.Patch(ctx, m.Object, deletionPolicy("Retain")); err != nil {
		return err
	}
	if ref := now.Spec.VolumeSnapshotRef; m.Snapshot != nil {
		if err := t.in(ref.Namespace).Delete(ctx, snapshotResource+"/"+ref.Name); err != nil {
			return err
		}
	}
	if err := t.client.Delete(ctx, m.Object, "--wait=false"); err != nil {
		return err
	}
	if err := removeFinalizers(ctx, t.client, m.Object); err != nil {
		return err
	}
	return t.client.Delete(ctx, m.Object)
}

func (t *Takeover) awaitSnapshot(ctx context.Context, target string) error {
	return await(ctx, func() error {
		var now snapshotContent
		err := t.client.Get(ctx, &now, target)
		if err == nil && !now.Status.ReadyToUse {
			err = errors.New(cmp.Or(now.Status.Error.Message, "it has not become ready"))
		}
		return err
	})
}
