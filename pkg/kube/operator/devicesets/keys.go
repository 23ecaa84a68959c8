package devicesets

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// syncKeys copies an OSD's keys from the monitors to its Secret, and a LUKS key that the monitors have lost back to them. It reports
// whether the OSD has a LUKS key. The Secret is read first and patched conditionally, so that a key renewal in between is not undone.
func (p *pass) syncKeys(ctx context.Context, o *OSD) (isEncrypted bool, err error) {
	secret, err := p.readSecret(ctx, o)
	if err != nil {
		return false, err
	}
	before := secret.DeepCopy()
	key, err := commands.OSDKey(ctx, p.Ceph, o.entry.ID)
	if errors.Is(err, fault.NotFound) {
		key, err = p.recreateKey(ctx, o)
	}
	if err != nil {
		return false, fmt.Errorf("read its key: %w", err)
	}
	secret.Data[daemon.KeyringFile] = config.EncodeKeyring(config.Entity{Name: config.OSDRef(o.entry.ID).Name(), Key: key})
	luks, err := commands.ConfigKeyGet(ctx, p.Ceph, osd.EncryptionKeyName(o.UUID))
	switch saved := secret.Data[pods.LUKSKeyFile]; {
	case err == nil:
		secret.Data[pods.LUKSKeyFile] = bytes.TrimSpace(luks)
	case errors.Is(err, fault.NotFound) && len(saved) > 0:
		err = commands.ConfigKeySetSecret(ctx, p.Ceph, osd.EncryptionKeyName(o.UUID), storage.NewSecret(string(saved)))
	case errors.Is(err, fault.NotFound):
		err = nil
	}
	if err != nil {
		return false, fmt.Errorf("copy its LUKS key: %w", err)
	}
	metav1.SetMetaDataAnnotation(&secret.ObjectMeta, pods.AnnotationHolds, "the keys of "+o.String())
	if secret.ResourceVersion == "" {
		err = p.API.Create(ctx, secret)
	} else if !equality.Semantic.DeepEqual(before, secret) {
		err = p.API.Patch(ctx, secret, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	}
	if err != nil {
		return false, fmt.Errorf("store its keys: %w", err)
	}
	return len(secret.Data[pods.LUKSKeyFile]) > 0, nil
}

// recreateKey gives a new key to an OSD that could not be read when the monitors were rebuilt.
func (p *pass) recreateKey(ctx context.Context, o *OSD) (storage.Secret, error) {
	r := config.OSDRef(o.entry.ID)
	user, err := admin.EnsureUser(ctx, p.Ceph, config.Entity{Name: r.Name(), Caps: config.CapsOf(r)})
	return user.Key, err
}

// readSecret returns an OSD's Secret, or a new one. It has no owner, so that it survives the claim and can be restored from a copy.
func (p *pass) readSecret(ctx context.Context, o *OSD) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	switch err := p.API.Get(ctx, client.ObjectKeyFromObject(o.Data), secret); {
	case apierrors.IsNotFound(err):
		secret.Namespace, secret.Name = o.Data.Namespace, o.Data.Name
		secret.Labels = map[string]string{pods.LabelCluster: p.Objects.Name, pods.LabelDeviceSet: o.Set, pods.LabelOSDUUID: o.UUID}
	case err != nil:
		return nil, fmt.Errorf("read its Secret: %w", err)
	case secret.Labels[pods.LabelOSDUUID] != o.UUID:
		return nil, fault.New(fault.Precondition, "the Secret %s does not belong to this OSD: give the claim another name", secret.Name)
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	return secret, nil
}

// releaseSecret lets Kubernetes delete the Secret of a removed OSD together with its claim. The operator may not delete Secrets.
func (p *pass) releaseSecret(ctx context.Context, o *OSD) error {
	var secret corev1.Secret
	err := p.API.Get(ctx, client.ObjectKey{Namespace: p.Objects.Namespace, Name: o.Claim()}, &secret)
	if err != nil || secret.Labels[pods.LabelOSDUUID] != o.UUID {
		return client.IgnoreNotFound(err)
	}
	before := secret.DeepCopy()
	owner := metav1.OwnerReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Name: o.Claim(), UID: types.UID(o.UUID)} // no such object
	if o.Data != nil {
		owner.UID = o.Data.UID
	}
	secret.OwnerReferences = []metav1.OwnerReference{owner}
	delete(secret.Annotations, pods.AnnotationHolds)
	return client.IgnoreNotFound(p.API.Patch(ctx, &secret, client.MergeFrom(before)))
}
