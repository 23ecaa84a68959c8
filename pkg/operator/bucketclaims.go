package operator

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

	"github.com/holdfast-storage/holdfast/pkg/api/claims"
	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/objectstore"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// bucketProvisioner is what StorageClasses for buckets name.
const bucketProvisioner = "holdfast.io/bucket"

// bucketClaims reconciles ObjectBucketClaims, in all namespaces.
func bucketClaims(c *clusters) *inside[*claims.ObjectBucketClaim] {
	return &inside[*claims.ObjectBucketClaim]{
		clusters: c, kind: "ObjectBucketClaim", everywhere: true,
		blank: func() *claims.ObjectBucketClaim { return &claims.ObjectBucketClaim{} },
		list:  func() client.ObjectList { return &claims.ObjectBucketClaimList{} },
		ours: func(ctx context.Context, claim *claims.ObjectBucketClaim) (bool, error) {
			if claim.Status.ObjectStore != "" { // whatever has become of its class
				return true, nil
			}
			class, err := c.classOf(ctx, claim)
			return class != nil, err
		},
		make: c.makeBucketClaim,
		end:  c.endBucketClaim,
	}
}

// classOf returns a claim's StorageClass; nil if it is another provider's, and fault.NotFound if there is none.
func (c *clusters) classOf(ctx context.Context, claim *claims.ObjectBucketClaim) (*storagev1.StorageClass, error) {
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
	case class.Provisioner != bucketProvisioner:
		return nil, nil
	}
	return &class, nil
}

// ownerOf is the user that has a claim's bucket. A claim that is made again finds its bucket by it.
func ownerOf(claim *claims.ObjectBucketClaim) string {
	return "claim." + claim.Namespace + "." + claim.Name
}

// makeBucketClaim makes a claim's bucket, with a user of its own, and says in a Secret and a ConfigMap how to use it.
func (c *clusters) makeBucketClaim(ctx context.Context, s *site, claim *claims.ObjectBucketClaim) error {
	claim.Status.Phase = cmp.Or(claim.Status.Phase, claims.Pending)
	if err := c.bind(ctx, claim); err != nil {
		return err
	}
	quota, err := quotaOf(claim.Spec.AdditionalConfig)
	if err != nil {
		return err
	}
	store, api, err := c.storeNamed(ctx, s, claim.Status.ObjectStore)
	if err != nil {
		return err
	}
	defer api.Close()
	if store.Status.Endpoint == "" {
		return fault.New(fault.Precondition, "the gateways of the CephObjectStore %s start", store.Name)
	}
	owner, err := api.Settle(ctx, objectstore.User{Name: ownerOf(claim), DisplayName: "the ObjectBucketClaim " + claim.Namespace + "/" + claim.Name})
	if err != nil {
		return err
	}
	bucket, err := c.bucketOf(ctx, api, claim, owner.Name)
	if err != nil {
		return err
	}
	if bucket.Quota != quota.Kept() {
		if err := api.SetBucketQuota(ctx, bucket, quota); err != nil {
			return err
		}
	}
	claim.Status.BucketName = bucket.Name
	holds := ""
	if deletes(claim) && bucket.Objects > 0 {
		holds = fmt.Sprintf("the bucket %s with %d objects (%s)", bucket.Name, bucket.Objects, bucket.Bytes)
	}
	if err := c.guard(ctx, claim.DeepCopy(), holds); err != nil {
		return err
	}
	access, err := accessOf(store, bucket.Name, owner.Keys[0], s.id.ca.Cert)
	if err != nil {
		return err
	}
	if err := c.handOver(ctx, claim, access); err != nil {
		return err
	}
	claim.Status.Phase = claims.Bound
	return nil
}

// bind notes in a claim what its StorageClass says. It holds from then on, whatever becomes of the class: the claim's data is there.
func (c *clusters) bind(ctx context.Context, claim *claims.ObjectBucketClaim) error {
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
		return fault.New(fault.Precondition, "the bucket is in the object store %s, and the StorageClass %s names %s now: a bucket does not move. Give the class its store back", is, class.Name, store)
	}
	claim.Status.ObjectStore, claim.Status.ReclaimPolicy = store, string(corev1.PersistentVolumeReclaimDelete)
	if class.ReclaimPolicy != nil {
		claim.Status.ReclaimPolicy = string(*class.ReclaimPolicy)
	}
	return nil
}

// deletes reports whether a bucket is to end with its claim.
func deletes(claim *claims.ObjectBucketClaim) bool {
	return claim.Status.ReclaimPolicy == string(corev1.PersistentVolumeReclaimDelete)
}

// storeOfClass is the object store that a StorageClass names.
func (c *clusters) storeOfClass(class *storagev1.StorageClass) (string, error) {
	for name, value := range class.Parameters {
		switch {
		case name == "objectStoreName", name == "region", name == "objectStoreNamespace" && value == c.Namespace:
		case name == "objectStoreNamespace":
			return "", fault.New(fault.Invalid, "StorageClass %s: objectStoreNamespace is %s, and object stores are in %s", class.Name, value, c.Namespace)
		default:
			return "", fault.New(fault.Invalid, "StorageClass %s: the parameter %s is not known: want objectStoreName", class.Name, name)
		}
	}
	store := class.Parameters["objectStoreName"]
	if store == "" {
		return "", fault.New(fault.Invalid, "StorageClass %s: the parameter objectStoreName is missing: want the name of a CephObjectStore", class.Name)
	}
	return store, nil
}

// quotaOf reads what a claim says of its bucket's limits: the smallest, where there are two.
func quotaOf(config map[string]string) (quota objectstore.Quota, err error) {
	for _, name := range slices.Sorted(maps.Keys(config)) {
		value := config[name]
		switch name {
		case "maxSize", "bucketMaxSize":
			size, err := storage.ParseBytes(value)
			if err != nil {
				return quota, fault.New(fault.Invalid, "spec.additionalConfig.%s: %w", name, err)
			}
			quota.Bytes = least(quota.Bytes, size)
		case "maxObjects", "bucketMaxObjects":
			n, err := strconv.ParseUint(value, 10, 62)
			if err != nil {
				return quota, fault.New(fault.Invalid, "spec.additionalConfig.%s is %q: want a whole number, or 0 for no limit", name, value)
			}
			quota.Objects = least(quota.Objects, int64(n))
		default:
			return quota, fault.New(fault.Invalid, "spec.additionalConfig.%s is not known: want maxSize or maxObjects, and set all else with the bucket's keys", name)
		}
	}
	return quota, nil
}

// least is the smaller one of two limits, of which 0 is none.
func least[N storage.Bytes | int64](a, b N) N {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// bucketOf makes a claim's bucket, or finds it.
func (c *clusters) bucketOf(ctx context.Context, api *objectstore.Store, claim *claims.ObjectBucketClaim, owner string) (objectstore.Bucket, error) {
	has, err := api.Buckets(ctx, owner)
	if err != nil {
		return objectstore.Bucket{}, err
	}
	wanted := cmp.Or(claim.Status.BucketName, claim.Spec.BucketName)
	for _, b := range has {
		if b.Name == wanted || wanted == "" && strings.HasPrefix(b.Name, claim.Spec.GenerateBucketName) {
			return b, nil
		}
	}
	if wanted == "" { // a claim of the same name that is made later must not hit the name of a bucket that has stayed
		wanted = strings.Trim(cmp.Or(claim.Spec.GenerateBucketName, claim.Name), "-") + "-" + strings.ReplaceAll(string(claim.UID), "-", "")
		wanted = wanted[:min(len(wanted), longestName)]
	}
	b, err := api.CreateBucket(ctx, owner, wanted, false)
	if errors.Is(err, fault.Exists) {
		return b, fault.New(fault.Precondition, "%w: choose another spec.bucketName, or say spec.generateBucketName", err)
	}
	return b, err
}

// longestName is how long the name of a bucket may be.
const longestName = 63

// accessOf says how clients use a bucket: what is secret, and what is not. ca is the cluster's own.
func accessOf(store *v1alpha1.CephObjectStore, bucket string, key objectstore.Key, ca []byte) (access [2]map[string]string, err error) {
	at, err := url.Parse(store.Status.Endpoint)
	if err != nil {
		return access, fmt.Errorf("read the endpoint of %s: %w", store.Name, err)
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
		},
	}
	if at.Scheme == "https" && store.Spec.Gateway.SSLCertificateRef == "" {
		access[1]["ca.crt"] = string(ca)
	}
	return access, nil
}

// region is what clients sign requests for. The gateways take any.
const region = "us-east-1"

// handOver writes a claim's Secret and ConfigMap. The operator may make and delete them, and not read those of other people: so it knows by the claim's status
// what it has written.
func (c *clusters) handOver(ctx context.Context, claim *claims.ObjectBucketClaim, access [2]map[string]string) error {
	meta := metav1.ObjectMeta{
		Namespace: claim.Namespace, Name: claim.Name, Labels: map[string]string{labelManager: managerName},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(claim, claims.Version.WithKind("ObjectBucketClaim"))},
	}
	secret := &corev1.Secret{ObjectMeta: meta, Type: corev1.SecretTypeOpaque, StringData: access[0]}
	config := &corev1.ConfigMap{ObjectMeta: meta, Data: access[1]}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %v %s", claim.UID, access[1], access[0]["AWS_ACCESS_KEY_ID"]))
	written := hex.EncodeToString(sum[:8])
	for _, object := range []client.Object{config, secret} {
		err := c.Create(ctx, object, fieldOwner)
		switch {
		case claim.Status.Written == written && (apierrors.IsAlreadyExists(err) || apierrors.IsForbidden(err)): // it is there, or the namespace is at its quota
		case apierrors.IsAlreadyExists(err):
			err := c.Delete(ctx, object)
			if apierrors.IsForbidden(err) {
				return fault.New(fault.Precondition, "the namespace %s has a Secret or ConfigMap %s that is not this claim's: choose another name for the claim", claim.Namespace, claim.Name)
			}
			if client.IgnoreNotFound(err) == nil {
				object.SetResourceVersion("")
				err = c.Create(ctx, object, fieldOwner)
			}
			if err != nil {
				return fmt.Errorf("say anew how to use the bucket: %w", err)
			}
		case err != nil:
			return fmt.Errorf("say how to use the bucket: %w", err)
		}
	}
	claim.Status.Written = written
	return nil
}

// endBucketClaim ends a claim's keys. Its bucket goes, too, where the StorageClass has said so: with objects in it only if a person has agreed. What stays belongs
// to the next claim of the same name.
func (c *clusters) endBucketClaim(ctx context.Context, s *site, claim *claims.ObjectBucketClaim) error {
	if claim.Status.ObjectStore == "" {
		return nil
	}
	_, api, err := c.storeNamed(ctx, s, claim.Status.ObjectStore)
	if errors.Is(err, fault.NotFound) {
		return c.endKeysWithoutGateways(ctx, s, claim.Status.ObjectStore, ownerOf(claim))
	}
	if err != nil {
		return err
	}
	defer api.Close()
	left, err := api.Retire(ctx, ownerOf(claim)) // first the keys, so that nobody writes meanwhile
	if err != nil || left == 0 {
		return err
	}
	if deletes(claim) {
		agreed := mayEnd(claim)
		err := api.DeleteBucket(ctx, claim.Status.BucketName, agreed)
		if err != nil && !errors.Is(err, fault.NotFound) && (agreed || !errors.Is(err, fault.Precondition)) {
			return err
		}
		if left, err = api.Retire(ctx, ownerOf(claim)); err != nil {
			return err
		}
	}
	if left > 0 {
		c.Log.Info("a bucket outlives its claim", "claim", claim.Namespace+"/"+claim.Name, "bucket", claim.Status.BucketName)
	}
	return nil
}
