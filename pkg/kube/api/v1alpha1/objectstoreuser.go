package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephObjectStoreUser is a user of an object store, whose key is in a Secret.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and the daemons that run for them"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:printcolumn:name=Store,type=string,JSONPath=`.spec.store`
// +kubebuilder:printcolumn:name=Secret,type=string,JSONPath=`.status.secretName`
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name != 'holdfast-admin' && !self.metadata.name.startsWith('claim.')",message="metadata.name: holdfast-admin and claim.* are reserved for Holdfast's own users: choose another name"
type CephObjectStoreUser struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec CephObjectStoreUserSpec `json:"spec"`
	// +kubebuilder:default={}
	Status CephObjectStoreUserStatus `json:"status,omitempty"`
}

// CephObjectStoreUserList is a list of users.
//
// +kubebuilder:object:root=true
type CephObjectStoreUserList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []CephObjectStoreUser `json:"items"`
}

// CephObjectStoreUserSpec is the desired state of an S3 user.
type CephObjectStoreUserSpec struct {
	// Store is the CephObjectStore that the user belongs to.
	//
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self != ''",message="spec.store: want the name of a CephObjectStore"
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.store: cannot be changed: create another CephObjectStoreUser for the other store"
	Store string `json:"store"`
	// +optional
	// +kubebuilder:validation:MaxLength=253
	DisplayName string `json:"displayName,omitempty"`
	// +optional
	Quotas *UserQuotaSpec `json:"quotas,omitempty"`
	// Capabilities grant access to the gateway's admin API, by type: "buckets: read". S3 access needs none.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=20
	// +kubebuilder:validation:XValidation:rule="self.all(k, k in ['user', 'users', 'bucket', 'buckets', 'metadata', 'usage', 'zone', 'roles', 'info', 'user-policy', 'ratelimit', 'amz-cache', 'bilog', 'mdlog', 'datalog', 'oidc-provider'])",message="spec.capabilities: want users, buckets, metadata, usage, zone, roles, info, user-policy, ratelimit, amz-cache, bilog, mdlog, datalog or oidc-provider"
	// +kubebuilder:validation:XValidation:rule="!('user' in self && 'users' in self) && !('bucket' in self && 'buckets' in self)",message="spec.capabilities: user is an alias of users, and bucket is an alias of buckets: set only one of each pair"
	Capabilities map[string]Capability `json:"capabilities,omitempty"`
	// Keys supplies the user's keys instead of a generated one. All other keys of the user are revoked.
	//
	// +optional
	// +kubebuilder:validation:MaxItems=10
	Keys []UserKeySpec `json:"keys,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self == ''",message="spec.clusterNamespace: a user must be in the namespace of its store: leave it out"
	ClusterNamespace string `json:"clusterNamespace,omitempty"`
}

// Capability is the access that a user has to one part of the admin API.
//
// +kubebuilder:validation:MaxLength=20
// +kubebuilder:validation:XValidation:rule="self in ['*', 'read', 'write', 'read, write']",message="spec.capabilities: want '*', read, write or 'read, write'"
type Capability string

// UserKeySpec selects the Secret entries that contain the access key and the secret key.
type UserKeySpec struct {
	AccessKeyRef corev1.SecretKeySelector `json:"accessKeyRef"`
	SecretKeyRef corev1.SecretKeySelector `json:"secretKeyRef"`
}

// UserQuotaSpec limits a user's total usage across all buckets.
type UserQuotaSpec struct {
	// MaxBuckets defaults to 1000.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 1",message="spec.quotas.maxBuckets: want 1 or more"
	MaxBuckets int `json:"maxBuckets,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=30
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')",message="spec.quotas.maxSize: want a size such as 10Gi or 500GB"
	MaxSize string `json:"maxSize,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 0",message="spec.quotas.maxObjects: want 0 (no limit) or more"
	MaxObjects int64 `json:"maxObjects,omitempty"`
}

// CephObjectStoreUserStatus is the observed state of an S3 user.
type CephObjectStoreUserStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +optional
	SecretName string `json:"secretName,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Conditions returns the user's conditions.
func (u *CephObjectStoreUser) Conditions() *[]metav1.Condition { return &u.Status.Conditions }

// SetObservedGeneration sets status.observedGeneration.
func (u *CephObjectStoreUser) SetObservedGeneration(generation int64) {
	u.Status.ObservedGeneration = generation
}
