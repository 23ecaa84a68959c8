package check

import (
	"fmt"
	"maps"
	"slices"
)

// ObjectBuckets is the resource in which Rook records the bucket of each claim.
const ObjectBuckets = "objectbuckets.objectbucket.io"

// ObjectBucket is such a record.
type ObjectBucket struct {
	Metadata struct{ Name string }
	Spec     struct {
		AdditionalState                 struct{ CephUser, ObjectStoreName, ObjectStoreNamespace string }
		ClaimRef                        struct{ Namespace, Name, UID string }
		Endpoint                        struct{ BucketName string }
		ReclaimPolicy, StorageClassName string
	}
}

// IsIn reports whether the bucket belongs to the Rook cluster in a namespace.
func (b ObjectBucket) IsIn(namespace string) bool {
	return b.Spec.AdditionalState.ObjectStoreNamespace == namespace
}

func (c *check) checkBucketClaims() {
	for _, o := range c.claims {
		for _, key := range slices.Sorted(maps.Keys(c.resourceOf(o).Spec.AdditionalConfig)) {
			if !slices.Contains([]string{"maxSize", "maxObjects", "bucketMaxSize", "bucketMaxObjects"}, key) {
				c.refuse(Unsupported, o.String()+" in "+o.Metadata.Namespace, copyInstead, "Holdfast's claims have no additionalConfig.%s", key)
			}
		}
	}
	for _, b := range c.buckets {
		subject := "ObjectBucketClaim " + b.Spec.ClaimRef.Name + " in " + b.Spec.ClaimRef.Namespace
		switch {
		case !b.IsIn(c.namespace) || c.Plan.Objects == nil || c.classes == nil:
		case b.Spec.AdditionalState.CephUser == "" || b.Spec.Endpoint.BucketName == "":
			c.refuse(Unrecognized, subject, letRookWork, "its ObjectBucket names no user or no bucket")
		case c.converted("StorageClass", b.Spec.StorageClassName) == nil: // such as a class that shares an existing bucket
			c.refuse(Unsupported, subject, copyInstead, "its StorageClass %s is missing or cannot be converted", b.Spec.StorageClassName)
		}
	}
}

// gatewayPort is the port for plain HTTP in the pods of Rook's gateways and of Holdfast's.
const gatewayPort = "8080"

// keepGatewayServices gives Holdfast's gateways the labels by which users' own Services, such as a load balancer, select Rook's.
func (c *check) keepGatewayServices() {
	for _, d := range c.daemons("rgw") {
		for _, s := range c.services {
			if s.Metadata.Name == "rook-ceph-rgw-"+d.daemonID() || !selects(s.Spec.Selector, d.Spec.Template.Metadata.Labels) {
				continue
			}
			if slices.ContainsFunc(s.Spec.Ports, func(p struct{ TargetPort any }) bool { return fmt.Sprint(p.TargetPort) != gatewayPort }) {
				c.refuse(Preparation, "Service "+s.Metadata.Name, "send its clients to the Service rook-ceph-rgw-"+d.daemonID()+
					", and remove its selector", "it selects Rook's gateways, and Holdfast's listen on other ports")
			} else if store := c.converted("CephObjectStore", d.daemonID()); store != nil {
				for key, value := range s.Spec.Selector {
					mapAt(store, "spec", "gateway", "labels")[key] = value
				}
			}
		}
	}
}

func selects(selector, labels map[string]string) bool {
	for key, value := range selector {
		if labels[key] != value {
			return false
		}
	}
	return len(selector) > 0
}
