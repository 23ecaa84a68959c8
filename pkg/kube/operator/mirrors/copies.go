package mirrors

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/volumes"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/backups"
)

// nameFor returns a name for a volume. An admission policy in deploy/operator.yaml relies on its prefix.
func nameFor(text string) string {
	return fmt.Sprintf("holdfast-mirror-%.12x", sha256.Sum256([]byte(text)))
}

func (s *service) record(ctx context.Context, driver storage.Driver, kind, name string) (*record.Record, error) {
	cluster, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	return volumes.Cluster{Ceph: cluster}.Record(ctx, driver, kind, name)
}

func (s *service) handleOf(r *record.Record) string {
	return r.Handle(storage.ClusterID(s.fsid)).String()
}

// persistentVolumeOf returns nil if a volume has none.
func (s *service) persistentVolumeOf(ctx context.Context, r *record.Record) (*corev1.PersistentVolume, error) {
	var list corev1.PersistentVolumeList
	if err := s.API.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("list the PersistentVolumes: %w", err)
	}
	for _, v := range list.Items {
		if v.Spec.CSI != nil && v.Spec.CSI.VolumeHandle == s.handleOf(r) {
			return &v, nil
		}
	}
	return nil, nil
}

func (c *Controller) required() (*service, error) {
	c.isNeeded.Store(true)
	s, err := c.running()
	if s == nil {
		return nil, cmp.Or(err, errStarting)
	}
	return s, nil
}

// Find implements backups.Mirrors.
func (c *Controller) Find(ctx context.Context, r *v1alpha1.VolumeRestore, class *storagev1.StorageClass) (backups.Copy, error) {
	s, err := c.required()
	if err != nil {
		return backups.Copy{}, err
	}
	d, err := choose(r, s.inNamespace(r.Namespace))
	if err != nil {
		return backups.Copy{}, err
	}
	from, found := r.Spec.FromMirror, backups.Copy{
		ID: d.ID, Source: d.Volume, Name: d.Of.Name, Claim: d.Of.Claim, Time: d.Complete, WasNeverACopy: d.WasNeverACopy,
	}
	kind := record.KindVolume
	if from.Clone {
		kind, found.Source = record.KindSnapshot, ""
		for _, h := range d.History {
			if h.IsUnsent == from.Unsent && (r.Spec.Backup.At == nil || !h.Time.Truncate(time.Second).After(r.Spec.Backup.At.Time)) {
				found.Source, found.Time = h.Name, h.Time
			}
		}
	}
	if found.Source == "" || len(d.History) == 0 {
		return found, fault.New(fault.NotFound, "the copy of %s has no such complete state", d.Of.Name)
	}
	source, err := s.record(ctx, d.Driver, kind, found.Source)
	if errors.Is(err, fault.NotFound) || err == nil && source.State != record.Ready {
		return found, fault.New(fault.NotFound, "the %s of %s was deleted in this cluster. %s", kind, d.Of.Name, adviceOnDeletedClaim)
	} else if err != nil {
		return found, err
	}
	found.Bytes, found.Block, found.Encrypted = source.Size, source.Block, source.Encryption != nil
	if !from.Clone {
		if found.Volume, err = s.persistentVolumeOf(ctx, source); err != nil || found.Volume != nil {
			return found, err
		}
	}
	return found, s.checkClass(ctx, d, class, source)
}

// checkClass refuses a class that describes another pool, or whose passphrase may not open the volume.
func (s *service) checkClass(ctx context.Context, d mirrorapi.Details, class *storagev1.StorageClass, source *record.Record) error {
	wanted, err := s.classOf(ctx, d.Peer, d.Driver)
	switch {
	case err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Denied):
		return err
	case class.Provisioner != string(d.Driver):
		return fault.New(fault.Invalid, "the StorageClass %s is not for %s volumes", class.Name, backup.TypeOf(d.Driver))
	case class.Parameters["encrypted"] == "true" && source.Encryption == nil:
		return fault.New(fault.Invalid, "the StorageClass %s encrypts, but the copy is not encrypted", class.Name)
	case err == nil && (class.Parameters["pool"] != wanted.Parameters["pool"] || class.Parameters["fsName"] != wanted.Parameters["fsName"] ||
		source.Encryption != nil && secretOf(class, "node-stage").String() != secretOf(wanted, "node-stage").String()):
		return fault.New(fault.Invalid, "the copy has the pool and the Secrets of the StorageClass %s: choose that class", wanted.Name)
	}
	_, err = s.secretsOf(ctx, class)
	return err
}

// Promote implements backups.Mirrors.
func (c *Controller) Promote(_ context.Context, r *v1alpha1.VolumeRestore, mayStart bool) (bool, error) {
	s, err := c.required()
	if err != nil {
		return false, err
	}
	d, err := choose(r, s.inNamespace(r.Namespace))
	if err != nil || d.IsStopped { // only a primary stops
		return err == nil, err
	}
	key := "promote/" + string(r.UID)
	if !mayStart && d.Role == statusapi.MirrorCopy && !s.tasks.isUnderWay(key) {
		return false, backups.ErrNotStarted
	}
	request := mirrorapi.VolumeRequest{Volume: d.Volume, Force: r.Spec.FromMirror.Force, AcceptPrimary: true}
	return s.tasks.run(key, func(ctx context.Context) error {
		_, err := s.commands.Promote(ctx, request, func(string) {})
		return err
	})
}

// Provision implements backups.Mirrors.
func (c *Controller) Provision(
	_ context.Context, r *v1alpha1.VolumeRestore, class *storagev1.StorageClass, claim *corev1.PersistentVolumeClaim,
) (bool, error) {
	s, err := c.required()
	if err != nil {
		return false, err
	}
	driver, name, isClone := storage.Driver(class.Provisioner), r.Status.MirrorSource, r.Spec.FromMirror.Clone
	return s.tasks.run("provision/"+string(r.UID), func(ctx context.Context) error {
		owner := &corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: claim.Namespace, Name: claim.Name}
		if isClone { // only a clone is deleted if its claim is already gone
			if err := s.clone(ctx, class, name, claim); err != nil {
				return err
			}
			name, owner.UID = claim.Spec.VolumeName, claim.UID
		}
		volume, err := s.giveToClaim(ctx, driver, name, claim)
		if err != nil {
			return err
		}
		created := s.persistentVolumeFor(volume, class, claim)
		created.Spec.ClaimRef = owner
		return client.IgnoreAlreadyExists(s.API.Create(ctx, created))
	})
}

func (s *service) giveToClaim(
	ctx context.Context, driver storage.Driver, name string, claim *corev1.PersistentVolumeClaim,
) (*record.Record, error) {
	cluster, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	volume, err := volumes.Cluster{Ceph: cluster, Holder: "mirror in " + s.Pod}.Volume(ctx, driver, name)
	if err != nil {
		return nil, err
	}
	if volume.Mirror() != "" {
		return nil, fault.New(fault.Aborted, "the volume is still a standby copy")
	}
	err = volume.SetClaim(ctx, claim.Namespace, claim.Name, claim.Spec.VolumeName)
	return volume.Record, err
}

// VolumeName implements backups.Mirrors.
func (*Controller) VolumeName(r *v1alpha1.VolumeRestore) string {
	if r.Spec.FromMirror.Clone {
		return nameFor(string(r.UID))
	}
	return nameFor(r.Status.MirrorSource) // two restores cannot give one volume two names
}

func (s *service) clone(ctx context.Context, class *storagev1.StorageClass, snapshot string, claim *corev1.PersistentVolumeClaim) error {
	source, err := s.record(ctx, storage.Driver(class.Provisioner), record.KindSnapshot, snapshot)
	if err != nil {
		return fmt.Errorf("find snapshot %s: %w", snapshot, err)
	}
	request := csiclient.Request{
		Name: claim.Spec.VolumeName, Driver: source.Driver, Bytes: source.Size, Block: source.Block, Filesystem: source.FsType,
		FromSnapshot: s.handleOf(source),
	}
	if source.Encryption != nil {
		request.Parameters = map[string]string{"encrypted": "true"}
	}
	return s.drivers.create(ctx, class, request)
}

// persistentVolumeFor returns what the provisioner would have created.
func (s *service) persistentVolumeFor(
	r *record.Record, class *storagev1.StorageClass, claim *corev1.PersistentVolumeClaim,
) *corev1.PersistentVolume {
	const deletion = "volume.kubernetes.io/provisioner-deletion-secret-"
	provisioner := cmp.Or(secretOf(class, "provisioner"), &corev1.SecretReference{})
	return &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: claim.Spec.VolumeName, Annotations: map[string]string{
			"pv.kubernetes.io/provisioned-by": class.Provisioner, deletion + "name": provisioner.Name, deletion + "namespace": provisioner.Namespace,
		}},
		Spec: corev1.PersistentVolumeSpec{
			Capacity:    corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(int64(r.Size), resource.BinarySI)},
			AccessModes: claim.Spec.AccessModes, VolumeMode: claim.Spec.VolumeMode, StorageClassName: class.Name, MountOptions: class.MountOptions,
			PersistentVolumeReclaimPolicy: *cmp.Or(class.ReclaimPolicy, new(corev1.PersistentVolumeReclaimDelete)),
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{
				Driver: class.Provisioner, VolumeHandle: s.handleOf(r), FSType: r.FsType, VolumeAttributes: r.Context,
				ControllerPublishSecretRef: secretOf(class, "controller-publish"), ControllerExpandSecretRef: secretOf(class, "controller-expand"),
				NodeStageSecretRef: secretOf(class, "node-stage"), NodePublishSecretRef: secretOf(class, "node-publish"),
				NodeExpandSecretRef: secretOf(class, "node-expand"),
			}},
		},
	}
}

// deleteOnRequest deletes a copy that has no claim, or an unsent snapshot. The mirror then deletes the copy's snapshots.
func (s *service) deleteOnRequest(ctx context.Context, object *v1alpha1.MirrorPeer) (err error) {
	wanted, all := object.Annotations[v1alpha1.DeleteCopy], s.mirrors.Details()
	if wanted != "" && wanted != object.Status.DeleteRequest && object.Status.Used != nil { // a new object may come from a saved manifest
		slices.SortStableFunc(all, func(a, b mirrorapi.Details) int { return a.Complete.Compare(b.Complete) })
		i := slices.IndexFunc(all, func(d mirrorapi.Details) bool { return isListed(object, d) && (d.ID == wanted || d.Unsent == wanted) })
		if i < 0 {
			return fault.New(fault.Invalid, "the annotation %s names nothing in status.mirrors", v1alpha1.DeleteCopy)
		}
		err = s.delete(ctx, all[i], all[i].Unsent == wanted)
	}
	if err == nil {
		object.Status.DeleteRequest = wanted
	}
	return err
}

func (s *service) delete(ctx context.Context, d mirrorapi.Details, onlyUnsent bool) error {
	if onlyUnsent {
		snapshot, err := s.record(ctx, d.Driver, record.KindSnapshot, d.Unsent)
		if err != nil {
			return err
		}
		return s.drivers.DeleteSnapshot(ctx, csiclient.Snapshot{ID: s.handleOf(snapshot), Driver: d.Driver})
	}
	volume, err := s.record(ctx, d.Driver, record.KindVolume, d.Volume)
	if err != nil {
		return err
	}
	if used, err := s.persistentVolumeOf(ctx, volume); err != nil || used != nil || volume.Context[volumeid.StandbyCopy] == "" {
		return cmp.Or(err, fault.New(fault.Invalid, "%s is not deleted, because it is a primary or has a PersistentVolume", d.Claim))
	}
	_, err = s.drivers.servers[d.Driver].DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: s.handleOf(volume)})
	return err
}
