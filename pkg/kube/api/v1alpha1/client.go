package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// CephClient is a Ceph user, whose key is in a Secret.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and the daemons that run for them"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:printcolumn:name=Secret,type=string,JSONPath=`.status.secretName`
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Since,type=date,JSONPath=`.status.conditions[?(@.type=="Ready")].lastTransitionTime`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name != 'admin' && !self.metadata.name.startsWith('hf-') && !self.metadata.name.startsWith('bootstrap-') && !self.metadata.name.startsWith('crash')",message="metadata.name: admin, hf-, bootstrap- and crash are reserved for Ceph's and Holdfast's own users: choose another name"
type CephClient struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec CephClientSpec `json:"spec"`
	// +kubebuilder:default={}
	Status CephClientStatus `json:"status,omitempty"`
}

// CephClientList is a list of users.
//
// +kubebuilder:object:root=true
type CephClientList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []CephClient `json:"items"`
}

// CephClientSpec is the desired state of a Ceph user.
type CephClientSpec struct {
	// Caps are the user's capabilities, by the kind of daemon: "mon: profile rbd".
	//
	// +kubebuilder:validation:MaxProperties=20
	// +kubebuilder:validation:XValidation:rule="self.all(k, k in ['mon', 'osd', 'mgr', 'mds'])",message="spec.caps: want capabilities for mon, osd, mgr or mds"
	// +kubebuilder:validation:XValidation:rule="'mon' in self",message="spec.caps.mon: is missing, so the user could not connect: set it to 'allow r' or 'profile rbd'"
	// +kubebuilder:validation:XValidation:rule="self.all(k, self[k] != '')",message="spec.caps: a capability is empty: leave it out"
	Caps map[string]string `json:"caps"`
	// SecretName is the Secret that receives the key. The default is ceph-client-NAME.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$')",message="spec.secretName: want the name of a Secret: lowercase letters, digits, '-' or '.'"
	SecretName string `json:"secretName,omitempty"`
}

// CephClientStatus is the observed state of a Ceph user.
type CephClientStatus struct {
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
func (c *CephClient) Conditions() *[]metav1.Condition { return &c.Status.Conditions }

// SetObservedGeneration sets status.observedGeneration.
func (c *CephClient) SetObservedGeneration(generation int64) {
	c.Status.ObservedGeneration = generation
}
