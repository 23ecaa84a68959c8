package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephFilesystem is a CephFS file system in the CephCluster of its namespace. Its pools are called NAME-metadata and NAME-data0, unless
// dataPools names them. Deleting it does not delete the pools.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and the daemons that run for them"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:printcolumn:name=Active,type=string,JSONPath=`.status.active`
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Since,type=date,JSONPath=`.status.conditions[?(@.type=="Ready")].lastTransitionTime`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 40",message="metadata.name: at most 40 characters, because this name is the prefix of the names of the daemons' Kubernetes objects"
// +kubebuilder:validation:XValidation:rule="!self.metadata.name.contains('.')",message="metadata.name: must not contain dots, because this name is the prefix of the daemons' names"
type CephFilesystem struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:default={}
	Spec CephFilesystemSpec `json:"spec,omitempty"`
	// +kubebuilder:default={}
	Status CephFilesystemStatus `json:"status,omitempty"`
}

// CephFilesystemList is a list of file systems.
//
// +kubebuilder:object:root=true
type CephFilesystemList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []CephFilesystem `json:"items"`
}

// CephFilesystemSpec is the desired state of a file system.
type CephFilesystemSpec struct {
	// +kubebuilder:default={}
	MetadataServer MetadataServerSpec `json:"metadataServer,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.erasureCoded)",message="spec.metadataPool.erasureCoded: a metadata pool must be replicated: set replicated.size"
	// +kubebuilder:validation:XValidation:rule="!has(self.policy) || !has(self.policy.profile) || self.policy.profile == 'cephfs'",message="spec.metadataPool.policy.profile: is always cephfs: leave it out"
	MetadataPool *PoolSpec `json:"metadataPool,omitempty"`
	// DataPools store the files. New files go to the first pool, unless a directory's layout names another.
	//
	// +optional
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:XValidation:rule="self.size() == 0 || !has(self[0].erasureCoded)",message="spec.dataPools[0].erasureCoded: the first data pool also stores a backtrace of each file, so it must be replicated: add the erasure-coded pool as a second data pool"
	// +kubebuilder:validation:XValidation:rule="self.all(p, !has(p.name) || self.exists_one(q, has(q.name) && q.name == p.name))",message="spec.dataPools: two pools have the same name"
	// +kubebuilder:validation:XValidation:rule="self.size() > 0 || oldSelf.size() == 0",message="spec.dataPools: cannot be emptied, because data pools are never removed from a file system"
	DataPools []DataPoolSpec `json:"dataPools,omitempty"`

	RefusedOfFilesystem `json:",inline"`
}

// DataPoolSpec is the desired state of a data pool.
//
// +kubebuilder:validation:XValidation:rule="!has(self.policy) || !has(self.policy.profile) || self.policy.profile == 'cephfs'",message="policy.profile: is always cephfs: leave it out, and set erasureCoded to use less space"
type DataPoolSpec struct {
	// Name is appended to the file system's name to form the pool's name. The defaults are data0, data1 and so on.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=60
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_.-]+$')",message="name: want letters, digits, '-', '_' or '.'"
	// +kubebuilder:validation:XValidation:rule="self != 'metadata'",message="name: the name metadata is reserved for the metadata pool: choose another name"
	Name string `json:"name,omitempty"`

	PoolSpec `json:",inline"`
}

// MetadataServerSpec is the desired state of the metadata servers. One more runs as a standby.
type MetadataServerSpec struct {
	// +kubebuilder:default=1
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 16",message="spec.metadataServer.activeCount: want 1 to 16"
	ActiveCount int `json:"activeCount,omitempty"`
	// ActiveStandby runs a standby for each active server, which follows its journal and so takes over faster.
	//
	// +optional
	ActiveStandby bool `json:"activeStandby,omitempty"`
	// +optional
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`

	PodSettings `json:",inline"`
}

// CephFilesystemStatus is the observed state of a file system.
type CephFilesystemStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Active shows the number of active metadata servers and the desired number.
	//
	// +optional
	Active string `json:"active,omitempty"`
	// +optional
	Pools []PoolStatus `json:"pools,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Conditions returns the file system's conditions.
func (f *CephFilesystem) Conditions() *[]metav1.Condition { return &f.Status.Conditions }

// SetObservedGeneration sets status.observedGeneration.
func (f *CephFilesystem) SetObservedGeneration(generation int64) {
	f.Status.ObservedGeneration = generation
}
