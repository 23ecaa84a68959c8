package resources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// ObjectStoreUsers reconciles CephObjectStoreUsers.
func ObjectStoreUsers(c *Controller) *Reconciler[*v1alpha1.CephObjectStoreUser] {
	return &Reconciler[*v1alpha1.CephObjectStoreUser]{
		Controller: c, Kind: "CephObjectStoreUser",
		NewObject: func() *v1alpha1.CephObjectStoreUser { return &v1alpha1.CephObjectStoreUser{} },
		newList:   func() client.ObjectList { return &v1alpha1.CephObjectStoreUserList{} },
		Ensure:    c.EnsureObjectStoreUser,
		cleanUp:   c.FinalizeObjectStoreUser,
	}
}

// storeNamed connects to an object store by name. It returns fault.NotFound if there is no such CephObjectStore.
func (c *Controller) storeNamed(
	ctx context.Context, s *Connection, name string,
) (*v1alpha1.CephObjectStore, *s3.Store, error) {
	var store v1alpha1.CephObjectStore
	err := c.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: name}, &store)
	if apierrors.IsNotFound(err) {
		return nil, nil, fault.New(fault.NotFound, "there is no CephObjectStore %s in the namespace %s", name, c.Namespace)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the CephObjectStore %s: %w", name, err)
	}
	api, err := c.OpenStore(ctx, s, &store)
	return &store, api, err
}

// EnsureObjectStoreUser creates a user, and writes its key to a Secret that the resource owns.
func (c *Controller) EnsureObjectStoreUser(ctx context.Context, s *Connection, user *v1alpha1.CephObjectStoreUser) error {
	store, api, err := c.storeNamed(ctx, s, user.Spec.Store)
	if err != nil {
		return err
	}
	defer api.Close()
	want := s3.User{Name: user.Name, DisplayName: cmp.Or(user.Spec.DisplayName, user.Name), Caps: map[string]string{}}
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
	settle := api.Settle
	if isTakenOver(user) {
		want.DisplayName, settle = user.Spec.DisplayName, keepingUnspecified(api)
	}
	created, err := settle(ctx, want)
	if err != nil {
		return err
	}
	buckets, err := api.Buckets(ctx, user.Name)
	if err != nil {
		return err
	}
	if err := workloads.SetDeletionGuard(ctx, c.Client, user.DeepCopy(), describeBuckets(buckets)); err != nil {
		return err
	}
	key := created.Keys[0]
	if len(want.Keys) > 0 {
		key = want.Keys[0]
	}
	if isTakenOver(user) {
		if err := c.updateRookSecret(ctx, user, created.Keys, key); err != nil {
			return err
		}
	}
	user.Status.SecretName = "ceph-object-user-" + store.Name + "-" + user.Name
	return c.Workloads.ApplyObject(ctx, s.secretFor(user, "CephObjectStoreUser", user.Status.SecretName, map[string][]byte{
		"AccessKey": []byte(key.ID), "SecretKey": []byte(key.Secret.Reveal()), "Endpoint": []byte(store.Status.Endpoint),
	}))
}

// updateRookSecret replaces a revoked key in the Secret that Rook wrote for a user, because applications still read that Secret.
func (c *Controller) updateRookSecret(ctx context.Context, user *v1alpha1.CephObjectStoreUser, valid []s3.Key, key s3.Key) error {
	name := client.ObjectKey{Namespace: user.Namespace, Name: "rook-ceph-object-user-" + user.Spec.Store + "-" + user.Name}
	var secret corev1.Secret
	if err := c.Get(ctx, name, &secret); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("read the Secret %s: %w", name.Name, err))
	}
	if slices.Contains(valid, s3.Key{ID: string(secret.Data["AccessKey"]), Secret: storage.NewSecret(string(secret.Data["SecretKey"]))}) {
		return nil
	}
	return workloads.AddToSecret(ctx, c.Client, name, map[string]string{"AccessKey": key.ID, "SecretKey": key.Secret.Reveal()})
}

// keepingUnspecified returns Settle for a user of Rook, whose limits and capabilities may have been set by hand.
func keepingUnspecified(api *s3.Store) func(context.Context, s3.User) (s3.User, error) {
	return func(ctx context.Context, want s3.User) (s3.User, error) {
		now, err := api.User(ctx, want.Name)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return now, err
		}
		want.DisplayName, want.MaxBuckets = cmp.Or(want.DisplayName, now.DisplayName, want.Name), cmp.Or(want.MaxBuckets, now.MaxBuckets)
		want.Quota = s3.Quota{Bytes: cmp.Or(want.Quota.Bytes, now.Quota.Bytes), Objects: cmp.Or(want.Quota.Objects, now.Quota.Objects)}
		if len(want.Caps) == 0 {
			want.Caps = now.Caps
		}
		return api.Settle(ctx, want)
	}
}

// capabilityOf returns the gateway's name for a capability.
func capabilityOf(kind string) string {
	if kind == "user" || kind == "bucket" {
		return kind + "s"
	}
	return kind
}

// ownKeys reads the keys that the user's spec refers to.
func (c *Controller) ownKeys(ctx context.Context, user *v1alpha1.CephObjectStoreUser) (keys []s3.Key, err error) {
	for i, k := range user.Spec.Keys {
		id, err := c.secretValue(ctx, user.Namespace, k.AccessKeyRef)
		if err != nil {
			return nil, fmt.Errorf("spec.keys[%d].accessKeyRef: %w", i, err)
		}
		secret, err := c.secretValue(ctx, user.Namespace, k.SecretKeyRef)
		if err != nil {
			return nil, fmt.Errorf("spec.keys[%d].secretKeyRef: %w", i, err)
		}
		keys = append(keys, s3.Key{ID: id, Secret: storage.NewSecret(secret)})
	}
	return keys, nil
}

// secretValue reads one value of a Secret.
func (c *Controller) secretValue(ctx context.Context, namespace string, ref corev1.SecretKeySelector) (string, error) {
	var secret corev1.Secret
	if err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: ref.Name}, &secret); err != nil {
		return "", fmt.Errorf("read the Secret %s: %w", ref.Name, err)
	}
	if len(secret.Data[ref.Key]) == 0 {
		return "", fault.New(fault.Precondition, "the Secret %s has no key %q", ref.Name, ref.Key)
	}
	return string(secret.Data[ref.Key]), nil
}

// FinalizeObjectStoreUser revokes the keys of a deleted user, and removes the user if it has no buckets.
func (c *Controller) FinalizeObjectStoreUser(ctx context.Context, s *Connection, user *v1alpha1.CephObjectStoreUser) error {
	_, api, err := c.storeNamed(ctx, s, user.Spec.Store)
	if errors.Is(err, fault.NotFound) {
		return c.revokeKeysWithoutGateways(ctx, s, user.Spec.Store, user.Name)
	}
	if err != nil {
		return err
	}
	defer api.Close()
	_, err = api.Retire(ctx, user.Name)
	return err
}
