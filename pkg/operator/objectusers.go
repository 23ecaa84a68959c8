package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/objectstore"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// objectStoreUsers reconciles CephObjectStoreUsers.
func objectStoreUsers(c *clusters) *inside[*v1alpha1.CephObjectStoreUser] {
	return &inside[*v1alpha1.CephObjectStoreUser]{
		clusters: c, kind: "CephObjectStoreUser",
		blank: func() *v1alpha1.CephObjectStoreUser { return &v1alpha1.CephObjectStoreUser{} },
		list:  func() client.ObjectList { return &v1alpha1.CephObjectStoreUserList{} },
		make:  c.makeObjectStoreUser,
		end:   c.endObjectStoreUser,
	}
}

// storeNamed connects to the object store of a name; fault.NotFound if nobody describes one.
func (c *clusters) storeNamed(ctx context.Context, s *site, name string) (*v1alpha1.CephObjectStore, *objectstore.Store, error) {
	var store v1alpha1.CephObjectStore
	err := c.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: name}, &store)
	if apierrors.IsNotFound(err) {
		return nil, nil, fault.New(fault.NotFound, "there is no CephObjectStore %s in the namespace %s", name, c.Namespace)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the CephObjectStore %s: %w", name, err)
	}
	api, err := c.openStore(ctx, s, &store)
	return &store, api, err
}

// makeObjectStoreUser makes a user, and puts its key into a Secret that goes with the object.
func (c *clusters) makeObjectStoreUser(ctx context.Context, s *site, user *v1alpha1.CephObjectStoreUser) error {
	store, api, err := c.storeNamed(ctx, s, user.Spec.Store)
	if err != nil {
		return err
	}
	defer api.Close()
	want := objectstore.User{Name: user.Name, DisplayName: cmp.Or(user.Spec.DisplayName, user.Name), Caps: map[string]string{}}
	if q := user.Spec.Quotas; q != nil {
		want.MaxBuckets, want.Quota.Objects = q.MaxBuckets, q.MaxObjects
		if q.MaxSize != "" {
			if want.Quota.Bytes, err = storage.ParseBytes(q.MaxSize); err != nil {
				return fault.New(fault.Invalid, "spec.quotas.maxSize: %w", err)
			}
		}
	}
	for kind, right := range user.Spec.Capabilities {
		want.Caps[capabilityOf(kind)] = string(right)
	}
	if want.Keys, err = c.ownKeys(ctx, user); err != nil {
		return err
	}
	made, err := api.Settle(ctx, want)
	if err != nil {
		return err
	}
	buckets, err := api.Buckets(ctx, user.Name)
	if err != nil {
		return err
	}
	if err := c.guard(ctx, user.DeepCopy(), holdsBuckets(buckets)); err != nil {
		return err
	}
	key := made.Keys[0]
	if len(want.Keys) > 0 {
		key = want.Keys[0]
	}
	user.Status.SecretName = "ceph-object-user-" + store.Name + "-" + user.Name
	return c.apply(ctx, s.secretFor(user, "CephObjectStoreUser", user.Status.SecretName, map[string][]byte{
		"AccessKey": []byte(key.ID), "SecretKey": []byte(key.Secret.Reveal()), "Endpoint": []byte(store.Status.Endpoint),
	}))
}

// capabilityOf is what a right is for, as the gateway says it.
func capabilityOf(kind string) string {
	if kind == "user" || kind == "bucket" {
		return kind + "s"
	}
	return kind
}

// ownKeys reads the keys that a person has chosen for a user.
func (c *clusters) ownKeys(ctx context.Context, user *v1alpha1.CephObjectStoreUser) (keys []objectstore.Key, err error) {
	for i, k := range user.Spec.Keys {
		id, err := c.partOf(ctx, user.Namespace, k.AccessKeyRef)
		if err != nil {
			return nil, fmt.Errorf("spec.keys[%d].accessKeyRef: %w", i, err)
		}
		secret, err := c.partOf(ctx, user.Namespace, k.SecretKeyRef)
		if err != nil {
			return nil, fmt.Errorf("spec.keys[%d].secretKeyRef: %w", i, err)
		}
		keys = append(keys, objectstore.Key{ID: id, Secret: storage.NewSecret(secret)})
	}
	return keys, nil
}

// partOf reads one value of a Secret.
func (c *clusters) partOf(ctx context.Context, namespace string, ref corev1.SecretKeySelector) (string, error) {
	var secret corev1.Secret
	if err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: ref.Name}, &secret); err != nil {
		return "", fmt.Errorf("read the Secret %s: %w", ref.Name, err)
	}
	if len(secret.Data[ref.Key]) == 0 {
		return "", fault.New(fault.Precondition, "the Secret %s has no key %q", ref.Name, ref.Key)
	}
	return string(secret.Data[ref.Key]), nil
}

// endObjectStoreUser ends the keys of a user that nobody describes any more, and the user itself if it has no buckets.
func (c *clusters) endObjectStoreUser(ctx context.Context, s *site, user *v1alpha1.CephObjectStoreUser) error {
	_, api, err := c.storeNamed(ctx, s, user.Spec.Store)
	if errors.Is(err, fault.NotFound) {
		return c.endKeysWithoutGateways(ctx, s, user.Spec.Store, user.Name)
	}
	if err != nil {
		return err
	}
	defer api.Close()
	_, err = api.Retire(ctx, user.Name)
	return err
}
