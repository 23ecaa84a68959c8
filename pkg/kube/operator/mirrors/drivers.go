package mirrors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/cephfs"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/controller"
	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// sidecarPrefix marks the parameters of a class that the CSI sidecars read.
const sidecarPrefix = "csi.storage.k8s.io/"

// drivers has CSI controllers of its own, because the sockets of the others are in their pods. The leases of the records keep them apart,
// and the others do the background work.
type drivers struct {
	*service

	servers map[storage.Driver]*controller.Server
}

func newDrivers(s *service) *drivers {
	d := &drivers{s, map[storage.Driver]*controller.Server{}}
	for _, backend := range []controller.Backend{&rbd.Backend{Runner: command.System{}}, &cephfs.Backend{Log: s.Log}} {
		d.servers[backend.Driver()] = controller.New(controller.Config{
			Backend: backend, Dialer: s.Dialer, Clusters: ownCluster{s}, Owner: "mirror in " + s.Pod, Log: s.Log, Now: time.Now,
		})
	}
	return d
}

func (d *drivers) wait() {
	for _, server := range d.servers {
		server.Close()
	}
}

// Probe has nothing to check, because the controllers run in this process.
func (*drivers) Probe(context.Context) error { return nil }

// Close does nothing, because all jobs share the controllers.
func (*drivers) Close() {}

func (s *service) peer(ctx context.Context, name string) (*v1alpha1.MirrorPeer, error) {
	var object v1alpha1.MirrorPeer
	if err := s.API.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: name}, &object); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read the MirrorPeer %s: %w", name, err)
	} else if err != nil {
		return nil, fault.New(fault.NotFound, "the MirrorPeer %s does not exist in the namespace %s", name, s.Namespace)
	}
	return &object, nil
}

// classOf returns the class of a peer's copies.
func (s *service) classOf(ctx context.Context, peer string, driver storage.Driver) (*storagev1.StorageClass, error) {
	object, err := s.peer(ctx, peer)
	if err != nil {
		return nil, err
	}
	for _, name := range object.Spec.StorageClassNames {
		var class storagev1.StorageClass
		if err := s.API.Get(ctx, client.ObjectKey{Name: name}, &class); err != nil {
			return nil, fmt.Errorf("read the StorageClass %s: %w", name, err)
		}
		if class.Provisioner == string(driver) {
			return &class, nil
		}
	}
	return nil, fault.New(fault.Denied, "spec.storageClassNames of the MirrorPeer %s has no class for %s volumes", peer, backup.TypeOf(driver))
}

func secretOf(class *storagev1.StorageClass, purpose string) *corev1.SecretReference {
	prefix := sidecarPrefix + purpose + "-secret-"
	if class.Parameters[prefix+"name"] == "" {
		return nil
	}
	return &corev1.SecretReference{Name: class.Parameters[prefix+"name"], Namespace: class.Parameters[prefix+"namespace"]}
}

func (s *service) secretsOf(ctx context.Context, class *storagev1.StorageClass) (map[string]string, error) {
	ref := secretOf(class, "provisioner")
	if ref == nil || ref.Namespace != s.Namespace || strings.Contains(fmt.Sprint(class.Parameters), "${") {
		return nil, fault.New(fault.Precondition, "the StorageClass %s must name its Secrets without templates, in the namespace %s",
			class.Name, s.Namespace)
	}
	var secret corev1.Secret
	if err := s.API.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: ref.Name}, &secret); err != nil {
		return nil, fmt.Errorf("read the Secret of the StorageClass %s: %w", class.Name, err)
	}
	values := map[string]string{}
	for key, value := range secret.Data {
		values[key] = string(value)
	}
	return values, nil
}

func (d *drivers) CreateCopy(ctx context.Context, peer string, r csiclient.Request) error {
	class, err := d.classOf(ctx, peer, r.Driver)
	if err != nil {
		return err
	}
	if class.Parameters["encrypted"] == "true" {
		return fault.New(fault.Precondition, "the StorageClass %s encrypts, but a copy has the encryption of its source: choose another class",
			class.Name)
	}
	return d.create(ctx, class, r)
}

func (d *drivers) create(ctx context.Context, class *storagev1.StorageClass, r csiclient.Request) error {
	secrets, err := d.secretsOf(ctx, class)
	if err != nil {
		return err
	}
	parameters := map[string]string{}
	maps.Copy(parameters, class.Parameters)
	maps.DeleteFunc(parameters, func(key, _ string) bool { return strings.HasPrefix(key, sidecarPrefix) })
	for err = record.ErrCopying; errors.Is(err, record.ErrCopying); { // each call waits for the copy
		_, err = d.servers[r.Driver].CreateVolume(ctx, r.ForCSI(parameters, secrets))
	}
	return err
}

func (d *drivers) SnapshotWith(ctx context.Context, v csiclient.Volume, name string, with map[string]string) (csiclient.Snapshot, error) {
	response, err := d.servers[v.Driver].CreateSnapshot(ctx, &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: v.ID, Parameters: with})
	return csiclient.Snapshot{ID: response.GetSnapshot().GetSnapshotId(), Driver: v.Driver}, err
}

func (d *drivers) DeleteSnapshot(ctx context.Context, s csiclient.Snapshot) error {
	_, err := d.servers[s.Driver].DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: s.ID})
	return err
}

func (d *drivers) Rewrap(ctx context.Context, peer, id string, old []byte) error {
	class, err := d.classOf(ctx, peer, storage.RBD)
	if err != nil {
		return err
	}
	secrets, err := d.secretsOf(ctx, class)
	if err != nil {
		return err
	}
	secrets[kms.OldPassphrase] = string(old)
	if err = d.servers[storage.RBD].Admin.CheckKey(ctx, id, secrets); err == nil {
		_, err = d.servers[storage.RBD].Admin.Rewrap(ctx, id, secrets)
	}
	return err
}

// ownCluster is the cluster map with only the operator's cluster.
type ownCluster struct{ s *service }

func (o ownCluster) Clusters() ([]clustermap.Cluster, error) {
	ctx, cancel := context.WithTimeout(o.s.tasks.lifetime, passTimeout)
	defer cancel()
	var config corev1.ConfigMap
	if err := o.s.API.Get(ctx, client.ObjectKey{Namespace: o.s.Namespace, Name: manifests.ConfigMap}, &config); err != nil {
		return nil, fault.New(fault.Unavailable, "read the cluster map: %w", err)
	}
	entries, err := clustermap.Parse([]byte(config.Data[manifests.MapFile]))
	return slices.DeleteFunc(entries, func(e clustermap.Cluster) bool { return string(e.ID) != o.s.fsid }), err
}

func (o ownCluster) Cluster(id storage.ClusterID) (clustermap.Cluster, error) {
	entries, err := o.Clusters()
	if err != nil {
		return clustermap.Cluster{}, err
	}
	if len(entries) == 0 || entries[0].ID != id && !slices.Contains(entries[0].CephCSI.Aliases, string(id)) {
		return clustermap.Cluster{}, fault.New(fault.Precondition, "a mirror needs the operator's Ceph cluster, and its default subvolume group")
	}
	return entries[0], nil
}

func (o ownCluster) Credentials(storage.ClusterID) (ceph.Credentials, error) {
	ctx, cancel := context.WithTimeout(o.s.tasks.lifetime, passTimeout)
	defer cancel()
	cluster, err := o.s.cluster(ctx)
	return cluster.Admin, err
}
