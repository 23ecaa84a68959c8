package backups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/bucket"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// bucketPrefix starts the name of an ObjectBucketClaim in a status, because a PersistentVolumeClaim may have the same.
const bucketPrefix = "obc/"

func isBucket(c v1alpha1.ProtectedClaim) bool { return c.Type == backup.TypeBucket }

// selectBuckets skips the claims of other providers, and those that are incomplete.
func (p *protection) selectBuckets(ctx context.Context) error {
	var list objectbucket.ObjectBucketClaimList
	if err := p.listSelected(ctx, "spec.bucketSelector", p.object.Spec.BucketSelector, &list); err != nil {
		return err
	}
	p.buckets = map[string]*objectbucket.ObjectBucketClaim{}
	for _, claim := range list.Items {
		known := p.statusOf(bucketPrefix + claim.Name)
		if known != nil && known.UID == claim.UID || claim.HasAccess() && claim.AccessName() == claim.Name && claim.DeletionTimestamp == nil {
			p.buckets[bucketPrefix+claim.Name] = &claim
		}
	}
	return nil
}

func (p *protection) bucketStatuses() (list []v1alpha1.ProtectedClaim) {
	for _, name := range slices.Sorted(maps.Keys(p.buckets)) {
		claim := p.buckets[name]
		status := p.newStatus(name, claim.UID)
		if known := p.statusOf(name); known != nil && known.UID == claim.UID {
			status = *known
		}
		status.Type, status.Bucket = backup.TypeBucket, claim.Status.BucketName
		list = append(list, status)
	}
	return list
}

// describeBucket completes the request for a bucket's backup.
func (p *protection) describeBucket(status *v1alpha1.ProtectedClaim, request *backupjob.Request) {
	claim, v := p.buckets[status.Name], &request.Backup.Volume
	quota, _ := resources.QuotaOf(claim.Spec.AdditionalConfig) // the claim reports a mistake
	v.Name, v.Claim.Labels, v.Parameters, v.Snapshots = claim.Name, claim.Labels, bucket.Parameters(quota), RuleOf(nil)
	if claim.Spec.BucketName != "" {
		v.Parameters[bucket.FixedName] = claim.Spec.BucketName
	}
	request.BucketAccess, request.MayBePlaceholder = claim.AccessName(), p.mayBePlaceholder(status, claim.Annotations)
}

// restoresBucket reports whether the new claim's class is one for buckets.
func (s *restore) restoresBucket(ctx context.Context) (bool, error) {
	var class storagev1.StorageClass
	if err := s.Client.Get(ctx, client.ObjectKey{Name: s.object.Spec.Claim.StorageClassName}, &class); client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("read the StorageClass: %w", err)
	}
	return class.Provisioner == resources.BucketProvisioner, nil
}

// bucketClaim returns the ObjectBucketClaim that has the requested name, or nil.
func (s *restore) bucketClaim(ctx context.Context) (*objectbucket.ObjectBucketClaim, error) {
	var claim objectbucket.ObjectBucketClaim
	err := s.Client.Get(ctx, client.ObjectKey{Namespace: s.object.Namespace, Name: s.object.Spec.Claim.Name}, &claim)
	if apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the ObjectBucketClaim %s: %w", s.object.Spec.Claim.Name, err)
	}
	return &claim, nil
}

// isNameTaken is false for an incomplete bucket, with which a restore of the same backup continues.
func (s *restore) isNameTaken(ctx context.Context) (bool, error) {
	isOfBuckets, err := s.restoresBucket(ctx)
	if err != nil {
		return false, err
	}
	if !isOfBuckets {
		claim, err := s.newClaim(ctx)
		return claim != nil, err
	}
	claim, err := s.bucketClaim(ctx)
	return claim != nil && (claim.Annotations[objectbucket.Restoring] == "" || claim.DeletionTimestamp != nil), err
}

// fillBucket creates the claim, and starts the Job once the bucket exists.
func (s *restore) fillBucket(ctx context.Context, r run) error {
	claim, err := s.bucketClaim(ctx)
	switch id := s.object.Status.Backup.ID; {
	case err != nil:
		return err
	case claim == nil:
		r.Waits = "the ObjectBucketClaim " + s.object.Spec.Claim.Name
		if err := s.Client.Create(ctx, s.newBucketClaim()); err != nil {
			return fmt.Errorf("create the ObjectBucketClaim: %w", err)
		}
	case claim.Annotations[objectbucket.Restoring] != id:
		return fault.New(fault.Exists, "the ObjectBucketClaim %s exists, and not from a restore of backup %.8s: choose another name",
			claim.Name, id)
	case claim.HasAccess():
		return r.startJob(ctx, backupjob.Request{
			Selector: backup.Selector{ID: id}, BucketAccess: claim.AccessName(), BucketRules: s.object.Spec.Claim.BucketRules,
		}, nil)
	default:
		if ready := meta.FindStatusCondition(claim.Status.Conditions, v1alpha1.Ready); ready != nil {
			r.Waits = shorten("the ObjectBucketClaim " + claim.Name + ": " + ready.Message)
		}
	}
	return nil
}

// newBucketClaim keeps the bucket's name only under the claim's own name, because the original may still exist otherwise.
func (s *restore) newBucketClaim() *objectbucket.ObjectBucketClaim {
	wanted, found := s.object.Spec.Claim, s.object.Status.Backup
	claim := &objectbucket.ObjectBucketClaim{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: s.object.Namespace, Name: wanted.Name, Labels: s.claimLabels(), Annotations: map[string]string{},
		},
		Spec: objectbucket.ObjectBucketClaimSpec{StorageClassName: wanted.StorageClassName},
	}
	maps.Copy(claim.Annotations, wanted.Annotations)
	claim.Annotations[annotationRestore], claim.Annotations[objectbucket.Restoring] = s.object.Name, found.ID
	if found.Volume == wanted.Name {
		claim.Spec.BucketName = found.Bucket.Name
	}
	return claim
}

func quotaConfig(b *v1alpha1.OriginalBucket) map[string]string {
	config := map[string]string{}
	for name, limit := range map[string]int64{bucket.MaxSize: b.MaxSize, bucket.MaxObjects: b.MaxObjects} {
		if limit > 0 {
			config[name] = strconv.FormatInt(limit, 10)
		}
	}
	return config
}

// releaseBucket lets a complete bucket have the Secret and the ConfigMap that applications use.
func (s *restore) releaseBucket(ctx context.Context, r run) error {
	claim, err := s.bucketClaim(ctx)
	switch {
	case err != nil:
		return err
	case claim == nil || claim.Annotations[annotationRestore] == "":
		s.fail(r, "the restored ObjectBucketClaim was deleted")
	case claim.Annotations[objectbucket.Restoring] != "":
		patch := client.MergeFromWithOptions(claim.DeepCopy(), client.MergeFromWithOptimisticLock{})
		delete(claim.Annotations, objectbucket.Restoring)
		claim.Spec.AdditionalConfig = quotaConfig(s.object.Status.Backup.Bucket) // not earlier, because the objects may exceed it
		if err := s.Client.Patch(ctx, claim, patch); err != nil {
			return fmt.Errorf("release the ObjectBucketClaim %s: %w", claim.Name, err)
		}
	case claim.HasAccess():
		s.succeed(r)
	default:
		s.setState(v1alpha1.ReasonRestoring, "waiting for the Secret of the ObjectBucketClaim "+claim.Name)
	}
	return nil
}
