package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// CephBlockPool is a pool for RBD volumes in the CephCluster of its namespace. Deleting it does not delete the pool or its data.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and the daemons that run for them"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:printcolumn:name=Size,type=integer,JSONPath=`.status.pool.size`
// +kubebuilder:printcolumn:name=Domain,type=string,JSONPath=`.status.pool.failureDomain`
// +kubebuilder:printcolumn:name=PGs,type=integer,JSONPath=`.status.pool.pgs`
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Since,type=date,JSONPath=`.status.conditions[?(@.type=="Ready")].lastTransitionTime`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type CephBlockPool struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:default={}
	// +kubebuilder:validation:XValidation:rule="has(self.erasureCoded) == has(oldSelf.erasureCoded)",message="spec.erasureCoded: a pool cannot change between replication and erasure coding: create another pool, and move the data"
	// +kubebuilder:validation:XValidation:rule="!has(self.erasureCoded) || !has(oldSelf.erasureCoded) || self.erasureCoded == oldSelf.erasureCoded",message="spec.erasureCoded: cannot be changed: create another pool, and move the data"
	// +kubebuilder:validation:XValidation:rule="!has(self.policy) || !has(self.policy.profile) || self.policy.profile != 'cephfs'",message="spec.policy.profile: cephfs is for the pools of a CephFilesystem"
	Spec PoolSpec `json:"spec,omitempty"`
	// +kubebuilder:default={}
	Status CephBlockPoolStatus `json:"status,omitempty"`
}

// CephBlockPoolList is a list of pools.
//
// +kubebuilder:object:root=true
type CephBlockPoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []CephBlockPool `json:"items"`
}

// CephBlockPoolStatus is the observed state of a pool.
type CephBlockPoolStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +optional
	Pool *PoolStatus `json:"pool,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Conditions returns the pool's conditions.
func (p *CephBlockPool) Conditions() *[]metav1.Condition { return &p.Status.Conditions }

// SetObservedGeneration sets status.observedGeneration.
func (p *CephBlockPool) SetObservedGeneration(generation int64) {
	p.Status.ObservedGeneration = generation
}
