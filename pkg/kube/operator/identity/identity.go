// Package identity keeps a cluster's FSID, keys and CA in Secrets, and issues its certificates.
package identity

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"
	"uuid"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/csiuser"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// Identity holds a cluster's irreplaceable ID and keys.
type Identity struct {
	FSID       string
	Keyring    []byte         // the keyring of the cluster's initial entities
	passphrase storage.Secret // the passphrase that wraps the keys of encrypted volumes
	CA         pki.Pair       // the CA of the coordinators and their clients
	Secret     *corev1.Secret
	Renewed    RenewedKeys
}

// Keys of the Secret for the CA.
const (
	caCert = "ca.crt"
	caKey  = "ca.key"
)

// annotationFormed is set on the Secret once the monitors are placed. From then on they have stores, and must not be created elsewhere.
const annotationFormed = "holdfast.io/formed"

// annotationFailover is on the Secret of a cluster that was created when failover was the default. Other clusters were told to omit a field
// in order to have none.
const annotationFailover = "holdfast.io/failover-by-default"

// FailsOver reports whether the pods of the cluster's dead nodes are moved.
func (id Identity) FailsOver(spec v1alpha1.CephClusterSpec) bool {
	return spec.DisruptionManagement.FailsOver(id.Secret.Annotations[annotationFailover] != "")
}

// Formed reports whether the cluster's monitors have been placed.
func (id Identity) Formed() bool { return id.Secret.Annotations[annotationFormed] != "" }

// MarkFormed records that the monitors are placed.
func (id Identity) MarkFormed(ctx context.Context, api client.Client) error {
	if id.Formed() {
		return nil
	}
	before := id.Secret.DeepCopy()
	metav1.SetMetaDataAnnotation(&id.Secret.ObjectMeta, annotationFormed, "true")
	metav1.SetMetaDataAnnotation(&id.Secret.ObjectMeta, pods.AnnotationHolds,
		"the keys of the Ceph cluster "+id.FSID+", without which its data is inaccessible")
	if err := api.Patch(ctx, id.Secret, client.MergeFrom(before), workloads.FieldOwner); err != nil {
		return fmt.Errorf("record that the cluster's monitors were created: %w", err)
	}
	return nil
}

// Managers returns a cluster's first n managers.
func Managers(n int) []config.Ref {
	return []config.Ref{{Kind: config.Mgr, ID: "a"}, {Kind: config.Mgr, ID: "b"}}[:n]
}

// MaxManagers is the number of managers that have a key.
const MaxManagers = 2

// Ensure reads a cluster's identity, or creates an identity for a new cluster. If the cluster already exists, the caller passes its
// FSID. If two operators create the identity concurrently, one of them gets a conflict.
func Ensure(
	ctx context.Context, api client.Client, cluster types.NamespacedName, version config.Version, known string,
) (Identity, error) {
	name := types.NamespacedName{Namespace: cluster.Namespace, Name: pods.IdentityName(cluster.Name)}
	var secret corev1.Secret
	err := api.Get(ctx, name, &secret)
	if apierrors.IsNotFound(err) && known != "" {
		return Identity{}, fault.New(fault.Precondition,
			"the Secret %s with the keys of the cluster %s is missing: restore it. Without the keys the cluster's data is inaccessible",
			name.Name, known)
	}
	if apierrors.IsNotFound(err) {
		created, makeErr := New(name, cluster.Name, version, uuid.NewV4().String())
		if makeErr != nil {
			return Identity{}, makeErr
		}
		metav1.SetMetaDataAnnotation(&created.ObjectMeta, annotationFailover, "true")
		if err = api.Create(ctx, created, workloads.FieldOwner); err == nil {
			secret = *created
		}
	}
	if err != nil {
		return Identity{}, fmt.Errorf("get or create the Secret with the cluster's fsid and keys: %w", err)
	}
	id := Identity{
		FSID: string(secret.Data["fsid"]), Keyring: secret.Data["keyring"], passphrase: storage.NewSecret(string(secret.Data[kms.Passphrase])),
		Secret: &secret,
	}
	id.CA = pki.Pair{Cert: secret.Data[caCert], Key: secret.Data[caKey]}
	if id.FSID == "" || len(id.Keyring) == 0 || id.passphrase.Reveal() == "" || len(id.CA.Key) == 0 {
		return id, fault.New(fault.Invalid, "the Secret %s lacks one of the entries fsid, keyring, "+kms.Passphrase+", "+caKey+": "+
			"restore it, because the cluster's data is inaccessible without it", name)
	}
	id.Renewed, err = id.LoadRenewedKeys(ctx, api)
	return id, err
}

// Read reads the identity of an existing cluster, and never creates one.
func Read(ctx context.Context, api client.Client, cluster types.NamespacedName, fsid string) (Identity, error) {
	if fsid == "" {
		return Identity{}, fault.New(fault.Precondition, "the CephCluster %s has no keys yet", cluster.Name)
	}
	return Ensure(ctx, api, cluster, config.Version{}, fsid)
}

// Entities returns the entities whose keys an identity has, without the keys.
func Entities() []config.Entity {
	return append(config.Entities(Managers(MaxManagers)), config.Entity{Name: config.Agent, Caps: config.AgentCaps()},
		config.Entity{Name: config.Coordinator, Caps: config.CoordinatorCaps()})
}

// New returns the Secret of an identity with new keys, of a type that the Ceph version supports.
func New(name types.NamespacedName, cluster string, version config.Version, fsid string) (*corev1.Secret, error) {
	entities := Entities()
	for i := range entities {
		key, err := config.NewKey(rand.Reader, time.Now(), entities[i].KeyType(version))
		if err != nil {
			return nil, err
		}
		entities[i].Key = key
	}
	ca, err := pki.NewCA(fsid, time.Now())
	if err != nil {
		return nil, err
	}
	return NewSecret(name, cluster, map[string][]byte{
		"fsid": []byte(fsid), "keyring": config.EncodeKeyring(entities...), caCert: ca.Cert, caKey: ca.Key,
	}), nil
}

// NewSecret returns the Secret with data and a new passphrase for encrypted volumes.
func NewSecret(name types.NamespacedName, cluster string, data map[string][]byte) *corev1.Secret {
	data[kms.Passphrase] = []byte(rand.Text())
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: name.Namespace, Name: name.Name, Labels: map[string]string{pods.LabelCluster: cluster},
			Finalizers: []string{pods.FinalizerHolds},
		},
		Immutable: new(true), Data: data,
	}
}

// KeyringOf returns the keyring of one daemon.
func (id Identity) KeyringOf(r config.Ref) ([]byte, error) {
	key, err := id.Key(r.Name())
	return config.EncodeKeyring(config.Entity{Name: r.Name(), Key: key}), err
}

// CSI returns the users of the CSI services.
func (id Identity) CSI() (manifests.Users, error) {
	users := manifests.Users{Entities: map[string]config.Entity{}, Passphrase: id.passphrase}
	generation, _ := id.CSIGenerations()
	for _, role := range csiuser.Roles() {
		name := csiuser.Name(role, generation)
		key, err := id.Key(name)
		if err != nil {
			return users, fmt.Errorf("read the key of %s: %w", name, err)
		}
		users.Entities[role] = config.Entity{Name: name, Key: key}
	}
	return users, nil
}

// Admin returns the operator's endpoint and credentials for the cluster.
func (id Identity) Admin(monitors []string) (ceph.Endpoint, ceph.Credentials, error) {
	key, err := config.ParseKeyring(id.Keyring, config.Admin)
	return ceph.Endpoint{ID: storage.ClusterID(id.FSID), Monitors: monitors}, ceph.Credentials{User: "admin", Key: key}, err
}

// DeletionWarning returns a warning if a running cluster's Secret will be deleted with the cluster, and otherwise "".
func (id Identity) DeletionWarning() string {
	if id.Secret.DeletionTimestamp.IsZero() || !workloads.DeletionApproved(id.Secret) {
		return ""
	}
	return fmt.Sprintf("the Secret %s is marked for deletion and will be deleted together with this CephCluster. "+
		"Without its keys the data is inaccessible. To keep the Secret, run: kubectl -n %s annotate secret %[1]s %[3]s-",
		shell.Quote(id.Secret.Name), shell.Quote(id.Secret.Namespace), shell.Quote(workloads.AnnotationDelete))
}

// WhyUnreadable returns why a Ceph version cannot use the cluster's keys, or "" if it can.
func (id Identity) WhyUnreadable(version config.Version, inUse config.KeyType) string {
	key, _ := config.ParseKeyring(id.Keyring, config.Admin) // a damaged keyring is reported by Admin instead
	kind, _ := config.TypeOfKey(key.Reveal())
	if kind = max(kind, inUse); kind > version.KeyType() {
		return fmt.Sprintf("Ceph %s does not support the cluster's keys of type %s: use an image with a newer version", version, kind)
	}
	return ""
}

// ClientSecretName returns the name of the Secret that holds a user's key.
func ClientSecretName(user *v1alpha1.CephClient) string {
	return cmp.Or(user.Spec.SecretName, "ceph-client-"+user.Name)
}
