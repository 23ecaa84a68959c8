package resources

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// BucketProvisioner is the provisioner name in StorageClasses for buckets.
const BucketProvisioner = "holdfast.io/bucket"

// BucketClaims reconciles ObjectBucketClaims, in all namespaces.
func BucketClaims(c *Controller) *Reconciler[*objectbucket.ObjectBucketClaim] {
	return &Reconciler[*objectbucket.ObjectBucketClaim]{
		Controller: c, Kind: "ObjectBucketClaim", allNamespaces: true,
		NewObject: func() *objectbucket.ObjectBucketClaim { return &objectbucket.ObjectBucketClaim{} },
		newList:   func() client.ObjectList { return &objectbucket.ObjectBucketClaimList{} },
		IsOurs: func(ctx context.Context, claim *objectbucket.ObjectBucketClaim) (bool, error) {
			if claim.Status.ObjectStore != "" { // use the recorded store, even if the class changed later
				return true, nil
			}
			class, err := c.classOf(ctx, claim)
			return class != nil, err
		},
		Ensure:  c.EnsureBucketClaim,
		cleanUp: c.FinalizeBucketClaim,
	}
}

// classOf returns a claim's StorageClass. It returns nil if the class belongs to another provisioner, and fault.NotFound if the class does
// not exist.
func (c *Controller) classOf(ctx context.Context, claim *objectbucket.ObjectBucketClaim) (*storagev1.StorageClass, error) {
	if claim.Spec.StorageClassName == "" {
		return nil, nil
	}
	var class storagev1.StorageClass
	err := c.Get(ctx, client.ObjectKey{Name: claim.Spec.StorageClassName}, &class)
	switch {
	case apierrors.IsNotFound(err):
		return nil, fault.New(fault.NotFound, "there is no StorageClass %s", claim.Spec.StorageClassName)
	case err != nil:
		return nil, fmt.Errorf("read the StorageClass %s: %w", claim.Spec.StorageClassName, err)
	case class.Provisioner != BucketProvisioner:
		return nil, nil
	}
	return &class, nil
}

// OwnerOf returns the user that owns a claim's bucket. A recreated claim finds its bucket through this user.
func OwnerOf(claim *objectbucket.ObjectBucketClaim) string {
	return cmp.Or(claim.Status.Owner, "claim."+claim.Namespace+"."+claim.Name)
}

// EnsureBucketClaim creates a claim's bucket and user, and writes the access details to a Secret and a ConfigMap.
func (c *Controller) EnsureBucketClaim(ctx context.Context, s *Connection, claim *objectbucket.ObjectBucketClaim) error {
	claim.Status.Phase = cmp.Or(claim.Status.Phase, objectbucket.Pending)
	if err := c.bindClaim(ctx, claim); err != nil {
		return err
	}
	quota, err := QuotaOf(claim.Spec.AdditionalConfig)
	if err != nil {
		return err
	}
	store, api, err := c.storeNamed(ctx, s, claim.Status.ObjectStore)
	if err != nil {
		return err
	}
	defer api.Close()
	if store.Status.Endpoint == "" {
		return fault.New(fault.Precondition, "the gateways of the CephObjectStore %s are starting", store.Name)
	}
	want := s3.User{Name: OwnerOf(claim), DisplayName: "the ObjectBucketClaim " + claim.Namespace + "/" + claim.Name}
	settle := api.Settle
	keepsLimits := claim.Status.Owner != "" && quota == s3.Quota{} // only a claim of Rook has a recorded owner
	if keepsLimits {
		want.DisplayName, settle = "", keepingUnspecified(api)
	}
	owner, err := settle(ctx, want)
	if err != nil {
		return err
	}
	bucket, err := c.ensureBucket(ctx, api, claim, owner.Name)
	if err != nil {
		return err
	}
	if bucket.Quota != quota.Kept() && !keepsLimits {
		if err := api.SetBucketQuota(ctx, bucket, quota); err != nil {
			return err
		}
	}
	claim.Status.BucketName = bucket.Name
	holds := ""
	if deletesBucket(claim) && bucket.Objects > 0 {
		holds = fmt.Sprintf("the bucket %s with %d objects (%s)", bucket.Name, bucket.Objects, bucket.Bytes)
	}
	if err := workloads.SetDeletionGuard(ctx, c.Client, claim.DeepCopy(), holds); err != nil {
		return err
	}
	access, err := accessOf(store, bucket.Name, owner.Keys[0], s.ID.CA.Cert)
	if err != nil {
		return err
	}
	if err := c.writeClaimAccess(ctx, claim, access); err != nil {
		return err
	}
	claim.Status.Phase = objectbucket.Bound
	return nil
}

// bindClaim copies the StorageClass's settings to the claim's status. The copied settings still apply if the class changes later, because
// the bucket's data has already been placed.
func (c *Controller) bindClaim(ctx context.Context, claim *objectbucket.ObjectBucketClaim) error {
	class, err := c.classOf(ctx, claim)
	if errors.Is(err, fault.NotFound) && claim.Status.ObjectStore != "" {
		return nil
	}
	if err != nil || class == nil {
		return err
	}
	store, err := c.storeOfClass(class)
	if err != nil {
		return err
	}
	if is := claim.Status.ObjectStore; is != "" && is != store {
		return fault.New(fault.Precondition,
			"the bucket is in the object store %s, but the StorageClass %s now specifies %s, and buckets cannot be moved: "+
				"revert objectStoreName in the StorageClass",
			is, class.Name, store)
	}
	if claim.Status.Owner != "" && !deletesBucket(claim) { // Rook kept the policy for each bucket
		return nil
	}
	claim.Status.ObjectStore, claim.Status.ReclaimPolicy = store, string(corev1.PersistentVolumeReclaimDelete)
	if class.ReclaimPolicy != nil {
		claim.Status.ReclaimPolicy = string(*class.ReclaimPolicy)
	}
	return nil
}

// deletesBucket reports whether the bucket is deleted with its claim.
func deletesBucket(claim *objectbucket.ObjectBucketClaim) bool {
	return claim.Status.ReclaimPolicy == string(corev1.PersistentVolumeReclaimDelete)
}

// storeOfClass returns the object store that a StorageClass names.
func (c *Controller) storeOfClass(class *storagev1.StorageClass) (string, error) {
	for name, value := range class.Parameters {
		switch {
		case name == "objectStoreName", name == "region", name == "objectStoreNamespace" && value == c.Namespace:
		case name == "objectStoreNamespace":
			return "", fault.New(fault.Invalid, "StorageClass %s: objectStoreNamespace is %s, but object stores are in the namespace %s",
				class.Name, value, c.Namespace)
		default:
			return "", fault.New(fault.Invalid, "StorageClass %s has the unknown parameter %s: only objectStoreName is supported", class.Name, name)
		}
	}
	store := class.Parameters["objectStoreName"]
	if store == "" {
		return "", fault.New(fault.Invalid, "StorageClass %s lacks the parameter objectStoreName: set it to the name of a CephObjectStore",
			class.Name)
	}
	return store, nil
}

// QuotaOf reads a claim's quota. If a limit is given twice, the smaller one applies.
func QuotaOf(config map[string]string) (quota s3.Quota, err error) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		value := config[name]
		switch name {
		case "maxSize", "bucketMaxSize":
			size, err := storage.ParseBytes(value)
			if err != nil {
				return quota, fault.New(fault.Invalid, "spec.additionalConfig.%s: %w", name, err)
			}
			quota.Bytes = smallerLimit(quota.Bytes, size)
		case "maxObjects", "bucketMaxObjects":
			n, err := strconv.ParseUint(value, 10, 62)
			if err != nil {
				return quota, fault.New(fault.Invalid, "spec.additionalConfig.%s is %q, but must be a whole number, or 0 for no limit", name, value)
			}
			quota.Objects = smallerLimit(quota.Objects, int64(n))
		default:
			return quota, fault.New(fault.Invalid,
				"spec.additionalConfig.%s is not supported: only maxSize and maxObjects are. Configure other settings through the S3 API with the "+
					"bucket's keys",
				name)
		}
	}
	return quota, nil
}

// smallerLimit returns the smaller of two limits, where 0 means unlimited.
func smallerLimit[N storage.Bytes | int64](a, b N) N {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// ensureBucket creates a claim's bucket, or finds the existing one.
func (c *Controller) ensureBucket(
	ctx context.Context, api *s3.Store, claim *objectbucket.ObjectBucketClaim, owner string,
) (s3.Bucket, error) {
	has, err := api.Buckets(ctx, owner)
	if err != nil {
		return s3.Bucket{}, err
	}
	wanted := cmp.Or(claim.Status.BucketName, claim.Spec.BucketName)
	for _, b := range has {
		if b.Name == wanted || wanted == "" && strings.HasPrefix(b.Name, claim.Spec.GenerateBucketName) {
			return b, nil
		}
	}
	if wanted == "" { // include the UID, so that a later claim of the same name does not collide with a retained bucket
		wanted = strings.Trim(cmp.Or(claim.Spec.GenerateBucketName, claim.Name), "-") + "-" + strings.ReplaceAll(string(claim.UID), "-", "")
		wanted = wanted[:min(len(wanted), maxBucketName)]
	}
	b, err := api.CreateBucket(ctx, owner, wanted, false)
	if errors.Is(err, fault.Exists) {
		return b, fault.New(fault.Precondition, "%w: choose another spec.bucketName, or set spec.generateBucketName", err)
	}
	return b, err
}

// maxBucketName is the maximum length of a bucket name.
const maxBucketName = 63

// accessOf returns the data for a claim's Secret and ConfigMap. The ca parameter is the cluster's CA.
func accessOf(store *v1alpha1.CephObjectStore, bucket string, key s3.Key, ca []byte) (access [2]map[string]string, err error) {
	at, err := url.Parse(store.Status.Endpoint)
	if err != nil {
		return access, fmt.Errorf("read the endpoint of object store %s: %w", store.Name, err)
	}
	port := at.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[at.Scheme]
	}
	access = [2]map[string]string{
		{"AWS_ACCESS_KEY_ID": key.ID, "AWS_SECRET_ACCESS_KEY": key.Secret.Reveal()},
		{
			"BUCKET_HOST": at.Hostname(), "BUCKET_PORT": port, "BUCKET_NAME": bucket, "BUCKET_REGION": region, "BUCKET_SUBREGION": "",
			"AWS_ENDPOINT_URL": store.Status.Endpoint, "AWS_REGION": region,
			s3.ChecksumVariable: s3.ChecksumValue,
		},
	}
	if at.Scheme == "https" && store.Spec.Gateway.SSLCertificateRef == "" {
		access[1]["ca.crt"] = string(ca)
	}
	return access, nil
}

// region is the region that clients sign requests for. The gateways accept any.
const region = "us-east-1"

// writeClaimAccess writes a claim's Secret and ConfigMap. The operator may create and delete them but not read them, so it tracks what it
// wrote in the claim's status.
func (c *Controller) writeClaimAccess(ctx context.Context, claim *objectbucket.ObjectBucketClaim, access [2]map[string]string) error {
	meta := metav1.ObjectMeta{
		Namespace: claim.Namespace, Name: claim.AccessName(), Labels: map[string]string{workloads.LabelManager: workloads.ManagerName},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(claim, objectbucket.Version.WithKind("ObjectBucketClaim"))},
	}
	secret := &corev1.Secret{ObjectMeta: meta, Type: corev1.SecretTypeOpaque, StringData: access[0]}
	config := &corev1.ConfigMap{ObjectMeta: meta, Data: access[1]}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %v %s", claim.UID, access[1], access[0]["AWS_ACCESS_KEY_ID"]))
	written := hex.EncodeToString(sum[:8]) + strings.TrimPrefix(meta.Name, claim.Name)
	for _, object := range []client.Object{config, secret} {
		err := c.Create(ctx, object, workloads.FieldOwner)
		switch {
		// The object already exists, or the namespace has reached its quota.
		case claim.Status.Written == written && (apierrors.IsAlreadyExists(err) || apierrors.IsForbidden(err)):
		case apierrors.IsAlreadyExists(err):
			err := c.Delete(ctx, object)
			if apierrors.IsForbidden(err) {
				return fault.New(fault.Precondition,
					"the namespace %s has a Secret or ConfigMap %s that does not belong to this claim: choose another name for the claim",
					claim.Namespace, claim.Name)
			}
			if client.IgnoreNotFound(err) == nil {
				object.SetResourceVersion("")
				err = c.Create(ctx, object, workloads.FieldOwner)
			}
			if err != nil {
				return fmt.Errorf("update the ObjectBucketClaim's Secret and ConfigMap: %w", err)
			}
		case err != nil:
			return fmt.Errorf("write the ObjectBucketClaim's Secret and ConfigMap: %w", err)
		}
	}
	if claim.Status.Written != written && claim.Annotations[objectbucket.RestoredBy] != "" && meta.Name == claim.Name {
		meta.Name += objectbucket.RestoringSuffix
		for _, object := range []client.Object{&corev1.ConfigMap{ObjectMeta: meta}, &corev1.Secret{ObjectMeta: meta}} {
			if err := c.Delete(ctx, object); client.IgnoreNotFound(err) != nil && !apierrors.IsForbidden(err) {
				return fmt.Errorf("delete the Secret and ConfigMap of the restore: %w", err)
			}
		}
	}
	claim.Status.Written = written
	return nil
}

// FinalizeBucketClaim revokes a claim's keys. If the reclaim policy is Delete, it also deletes the bucket, but a bucket that is not empty
// requires the user's approval. A retained bucket is reused by the next claim with the same name.
func (c *Controller) FinalizeBucketClaim(ctx context.Context, s *Connection, claim *objectbucket.ObjectBucketClaim) error {
	if claim.Status.ObjectStore == "" {
		return nil
	}
	_, api, err := c.storeNamed(ctx, s, claim.Status.ObjectStore)
	if errors.Is(err, fault.NotFound) {
		return c.revokeKeysWithoutGateways(ctx, s, claim.Status.ObjectStore, OwnerOf(claim))
	}
	if err != nil {
		return err
	}
	defer api.Close()
	left, err := api.Retire(ctx, OwnerOf(claim)) // revoke the keys first, so that no client writes meanwhile
	if err != nil || left == 0 {
		return err
	}
	if deletesBucket(claim) {
		agreed := workloads.DeletionApproved(claim)
		err := api.DeleteBucket(ctx, claim.Status.BucketName, agreed)
		if err != nil && !errors.Is(err, fault.NotFound) && (agreed || !errors.Is(err, fault.Precondition)) {
			return err
		}
		if left, err = api.Retire(ctx, OwnerOf(claim)); err != nil {
			return err
		}
	}
	if left > 0 {
		c.Log.Info("bucket is retained after the deletion of its ObjectBucketClaim", "claim", claim.Namespace+"/"+claim.Name, "bucket",
			claim.Status.BucketName)
	}
	return nil
}
