package operator

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/google/uuid"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/keys/csiuser"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/kubejoin"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// identity holds a cluster's irreplaceable ID and keys.
type identity struct {
	fsid       string
	keyring    []byte         // the keyring of the cluster's initial entities
	passphrase storage.Secret // the passphrase that wraps the keys of encrypted volumes
	ca         certs.Pair     // the CA of the coordinators and their clients
	secret     *corev1.Secret
	renewed    renewedKeys
}

// Keys of the Secret for the CA.
const (
	caCert = "ca.crt"
	caKey  = "ca.key"
)

// annotationFormed is set on the Secret once the monitors are placed. From then on they have stores, and must not be created elsewhere.
const annotationFormed = "holdfast.io/formed"

func (id identity) formed() bool { return id.secret.Annotations[annotationFormed] != "" }

// markFormed records that the monitors are placed.
func (id identity) markFormed(ctx context.Context, api client.Client) error {
	if id.formed() {
		return nil
	}
	before := id.secret.DeepCopy()
	metav1.SetMetaDataAnnotation(&id.secret.ObjectMeta, annotationFormed, "true")
	metav1.SetMetaDataAnnotation(&id.secret.ObjectMeta, pods.AnnotationHolds,
		"the keys of the Ceph cluster "+id.fsid+", without which its data is inaccessible")
	if err := api.Patch(ctx, id.secret, client.MergeFrom(before), workloads.FieldOwner); err != nil {
		return fmt.Errorf("record that the cluster's monitors were created: %w", err)
	}
	return nil
}

// managers returns a cluster's first n managers.
func managers(n int) []daemon.Ref {
	return []daemon.Ref{{Kind: daemon.Mgr, ID: "a"}, {Kind: daemon.Mgr, ID: "b"}}[:n]
}

const maxManagers = 2

// ensureIdentity reads a cluster's identity, or creates an identity for a new cluster. If the cluster already exists, the caller passes its
// FSID. If two operators create the identity concurrently, one of them gets a conflict.
func ensureIdentity(
	ctx context.Context, api client.Client, cluster types.NamespacedName, version daemon.Version, known string,
) (identity, error) {
	name := types.NamespacedName{Namespace: cluster.Namespace, Name: pods.IdentityName(cluster.Name)}
	var secret corev1.Secret
	err := api.Get(ctx, name, &secret)
	if apierrors.IsNotFound(err) && known != "" {
		return identity{}, fault.New(fault.Precondition,
			"the Secret %s with the keys of the cluster %s is missing: restore it. Without the keys the cluster's data is inaccessible",
			name.Name, known)
	}
	if apierrors.IsNotFound(err) {
		created, makeErr := newIdentity(name, cluster.Name, version, uuid.NewString())
		if makeErr != nil {
			return identity{}, makeErr
		}
		if err = api.Create(ctx, created, workloads.FieldOwner); err == nil {
			secret = *created
		}
	}
	if err != nil {
		return identity{}, fmt.Errorf("get or create the Secret with the cluster's fsid and keys: %w", err)
	}
	id := identity{
		fsid: string(secret.Data["fsid"]), keyring: secret.Data["keyring"], passphrase: storage.NewSecret(string(secret.Data[kms.Passphrase])),
		secret: &secret,
	}
	id.ca = certs.Pair{Cert: secret.Data[caCert], Key: secret.Data[caKey]}
	if id.fsid == "" || len(id.keyring) == 0 || id.passphrase.Reveal() == "" || len(id.ca.Key) == 0 {
		return id, fault.New(fault.Invalid, "the Secret %s lacks one of the entries fsid, keyring, "+kms.Passphrase+", "+caKey+": "+
			"restore it, because the cluster's data is inaccessible without it", name)
	}
	id.renewed, err = id.loadRenewedKeys(ctx, api)
	return id, err
}

func newIdentity(name types.NamespacedName, cluster string, version daemon.Version, fsid string) (*corev1.Secret, error) {
	entities := append(daemon.Entities(managers(maxManagers)), daemon.Entity{Name: daemon.Agent, Caps: daemon.AgentCaps()},
		daemon.Entity{Name: daemon.Coordinator, Caps: daemon.CoordinatorCaps()})
	for i := range entities {
		key, err := daemon.NewKey(rand.Reader, time.Now(), entities[i].KeyType(version))
		if err != nil {
			return nil, err
		}
		entities[i].Key = key
	}
	ca, err := certs.NewCA(fsid, time.Now())
	if err != nil {
		return nil, err
	}
	return identitySecret(name, cluster, map[string][]byte{
		"fsid": []byte(fsid), "keyring": daemon.EncodeKeyring(entities...), caCert: ca.Cert, caKey: ca.Key,
	}), nil
}

// identitySecret returns the Secret with data and a new passphrase for encrypted volumes.
func identitySecret(name types.NamespacedName, cluster string, data map[string][]byte) *corev1.Secret {
	data[kms.Passphrase] = []byte(rand.Text())
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: name.Namespace, Name: name.Name, Labels: map[string]string{pods.LabelCluster: cluster},
			Finalizers: []string{pods.FinalizerHolds},
		},
		Immutable: new(true), Data: data,
	}
}

// keyringOf returns the keyring of one daemon.
func (id identity) keyringOf(r daemon.Ref) ([]byte, error) {
	key, err := id.key(r.Name())
	return daemon.EncodeKeyring(daemon.Entity{Name: r.Name(), Key: key}), err
}

// csi returns the users of the CSI services.
func (id identity) csi() (kubejoin.Users, error) {
	users := kubejoin.Users{Entities: map[string]daemon.Entity{}, Passphrase: id.passphrase}
	generation, _ := id.csiGenerations()
	for _, role := range csiuser.Roles() {
		name := csiuser.Name(role, generation)
		key, err := id.key(name)
		if err != nil {
			return users, fmt.Errorf("read the key of %s: %w", name, err)
		}
		users.Entities[role] = daemon.Entity{Name: name, Key: key}
	}
	return users, nil
}

// admin returns the operator's endpoint and credentials for the cluster.
func (id identity) admin(monitors []string) (ceph.Endpoint, ceph.Credentials, error) {
	key, err := daemon.ParseKeyring(id.keyring, daemon.Admin)
	return ceph.Endpoint{ID: storage.ClusterID(id.fsid), Monitors: monitors}, ceph.Credentials{User: "admin", Key: key}, err
}
