package objectbucket

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Version is the group and the version of claims.
var Version = schema.GroupVersion{Group: "objectbucket.io", Version: "v1alpha1"}

// AddToScheme registers the types with a scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(Version, &ObjectBucketClaim{}, &ObjectBucketClaimList{})
	metav1.AddToGroupVersion(scheme, Version)
	return nil
}

// ObjectBucketClaim requests a bucket. A Secret and a ConfigMap with the claim's name contain its keys and its address.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all claims of buckets"
// +kubebuilder:metadata:labels="holdfast.io/shared=true"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=obc;obcs
// +kubebuilder:printcolumn:name=Storage-Class,type=string,JSONPath=`.spec.storageClassName`
// +kubebuilder:printcolumn:name=Phase,type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name=Bucket,type=string,JSONPath=`.status.bucketName`
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type ObjectBucketClaim struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   ObjectBucketClaimSpec   `json:"spec,omitempty"`
	Status ObjectBucketClaimStatus `json:"status,omitempty"`
}

// ObjectBucketClaimList is a list of claims.
//
// +kubebuilder:object:root=true
type ObjectBucketClaimList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []ObjectBucketClaim `json:"items"`
}

// ObjectBucketClaimSpec is the desired state of a bucket.
type ObjectBucketClaimSpec struct {
	// StorageClassName selects the provider of the bucket.
	//
	// +optional
	StorageClassName string `json:"storageClassName,omitempty"`
	// BucketName is the name of the bucket. If it is omitted, a name is generated with the prefix GenerateBucketName.
	//
	// +optional
	BucketName string `json:"bucketName,omitempty"`
	// +optional
	GenerateBucketName string `json:"generateBucketName,omitempty"`
	// AdditionalConfig is passed to the provider.
	//
	// +optional
	// +nullable
	AdditionalConfig map[string]string `json:"additionalConfig,omitempty"`
	// ObjectBucketName is for providers that create an ObjectBucket for each bucket.
	//
	// +optional
	ObjectBucketName string `json:"objectBucketName,omitempty"`
}

// Phases of a claim.
const (
	Pending = "Pending"
	Bound   = "Bound"
)

// ObjectBucketClaimStatus is the observed state of a bucket. Providers may add their own fields.
//
// +kubebuilder:pruning:PreserveUnknownFields
type ObjectBucketClaimStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It has no default, because other providers never set it.
	//
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +optional
	Phase string `json:"phase,omitempty"`
	// +optional
	BucketName string `json:"bucketName,omitempty"`
	// ObjectStore is the store that contains the bucket.
	//
	// +optional
	ObjectStore string `json:"objectStore,omitempty"`
	// +optional
	ReclaimPolicy string `json:"reclaimPolicy,omitempty"`
	// Owner is the S3 user of a claim that was taken over from Rook.
	//
	// +optional
	Owner string `json:"owner,omitempty"`
	// Written identifies the version of the Secret and the ConfigMap that was last written.
	//
	// +optional
	Written string `json:"written,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Conditions returns the claim's conditions.
func (c *ObjectBucketClaim) Conditions() *[]metav1.Condition { return &c.Status.Conditions }

// SetObservedGeneration sets status.observedGeneration.
func (c *ObjectBucketClaim) SetObservedGeneration(generation int64) {
	c.Status.ObservedGeneration = generation
}

// Restoring is the annotation of a claim that a VolumeRestore has not filled yet. Its value is the backup's ID. An admission policy in
// deploy/operator.yaml relies on it.
const Restoring = "holdfast.io/restoring"

// RestoredBy is the annotation that names the VolumeRestore that has created a claim.
const RestoredBy = "holdfast.io/restored-by"

// RestoringSuffix is added to the names of such a claim's Secret and ConfigMap, so that no application can use an incomplete bucket.
const RestoringSuffix = "-holdfast-restoring"

// HasAccess reports whether the Secret and the ConfigMap of AccessName have been written.
func (c *ObjectBucketClaim) HasAccess() bool {
	return c.Status.Phase == Bound && c.Status.Written != "" &&
		strings.HasSuffix(c.Status.Written, RestoringSuffix) == (c.Annotations[Restoring] != "")
}

// AccessName returns the name of the claim's Secret and ConfigMap.
func (c *ObjectBucketClaim) AccessName() string {
	if c.Annotations[Restoring] != "" {
		return c.Name + RestoringSuffix
	}
	return c.Name
}
