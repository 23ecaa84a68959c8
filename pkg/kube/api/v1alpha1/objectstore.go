package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephObjectStore is an object store that S3 clients use through its gateways. Deleting it does not delete its pools, NAME.rgw.*.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and the daemons that run for them"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:printcolumn:name=Gateways,type=string,JSONPath=`.status.gateways`
// +kubebuilder:printcolumn:name=Endpoint,type=string,JSONPath=`.status.endpoint`
// +kubebuilder:printcolumn:name=Buckets,type=integer,JSONPath=`.status.buckets`
// +kubebuilder:printcolumn:name=Used,type=string,JSONPath=`.status.used`
// +kubebuilder:printcolumn:name=Garbage,type=integer,JSONPath=`.status.garbage`,priority=1
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 40",message="metadata.name: at most 40 characters, because this name is the prefix of the names of the daemons' Kubernetes objects"
// +kubebuilder:validation:XValidation:rule="!self.metadata.name.contains('.')",message="metadata.name: must not contain dots, because this name is part of the gateways' host name"
// +kubebuilder:validation:XValidation:rule="self.metadata.name != 'default'",message="metadata.name: Ceph reserves the name default: choose another name"
type CephObjectStore struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:default={}
	Spec CephObjectStoreSpec `json:"spec,omitempty"`
	// +kubebuilder:default={}
	Status CephObjectStoreStatus `json:"status,omitempty"`
}

// CephObjectStoreList is a list of object stores.
//
// +kubebuilder:object:root=true
type CephObjectStoreList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []CephObjectStore `json:"items"`
}

// CephObjectStoreSpec is the desired state of an object store.
type CephObjectStoreSpec struct {
	// +kubebuilder:default={}
	Gateway GatewaySpec `json:"gateway,omitempty"`
	// MetadataPool configures the pools for everything except object data, such as users and bucket indexes.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.erasureCoded)",message="spec.metadataPool.erasureCoded: a metadata pool must be replicated: set replicated.size"
	MetadataPool *PoolSpec `json:"metadataPool,omitempty"`
	// +optional
	DataPool *PoolSpec `json:"dataPool,omitempty"`

	RefusedOfObjectStore `json:",inline"`
}

// GatewaySpec is the desired state of the gateways.
//
// +kubebuilder:validation:XValidation:rule="!has(self.port) || self.port != self.securePort",message="spec.gateway.port: must differ from spec.gateway.securePort"
// +kubebuilder:validation:XValidation:rule="!has(self.hostPort) || self.hostPort == 0 || (has(self.port) ? self.port != 0 : !has(self.sslCertificateRef))",message="spec.gateway.hostPort: the gateways have no plain HTTP port: set port, or use secureHostPort"
// +kubebuilder:validation:XValidation:rule="!has(self.hostPort) || !has(self.secureHostPort) || self.hostPort == 0 || self.hostPort != self.secureHostPort",message="spec.gateway.hostPort: must differ from spec.gateway.secureHostPort"
type GatewaySpec struct {
	// Port is the plain HTTP port, or 0 for none. The default is 80, unless SSLCertificateRef is set.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 0 && self <= 65535",message="spec.gateway.port: want 1 to 65535, or 0 for none"
	Port *int32 `json:"port,omitempty"`
	// +kubebuilder:default=443
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 65535",message="spec.gateway.securePort: want 1 to 65535"
	SecurePort int32 `json:"securePort,omitempty"`
	// HostPort makes Port reachable at this port of each node that runs a gateway. A node then runs at most one gateway of the store.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 0 && self <= 65535",message="spec.gateway.hostPort: want 1 to 65535, or 0 for none"
	HostPort int32 `json:"hostPort,omitempty"`
	// SecureHostPort is like HostPort, for SecurePort.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= 0 && self <= 65535",message="spec.gateway.secureHostPort: want 1 to 65535, or 0 for none"
	SecureHostPort int32 `json:"secureHostPort,omitempty"`
	// SSLCertificateRef names a Secret of type kubernetes.io/tls. If it is omitted, the cluster's CA issues the certificate.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	SSLCertificateRef string `json:"sslCertificateRef,omitempty"`
	// +kubebuilder:default=1
	// +kubebuilder:validation:XValidation:rule="self >= 1 && self <= 100",message="spec.gateway.instances: want 1 to 100"
	Instances int32 `json:"instances,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxItems=100
	// +kubebuilder:validation:XValidation:rule="self.size() == 0",message="spec.gateway.externalRgwEndpoints: external gateways are not supported: leave it out"
	ExternalEndpoints []Refused `json:"externalRgwEndpoints,omitempty"`
	// +optional
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`

	PodSettings `json:",inline"`
}

// DefaultPort is the default plain HTTP port.
const DefaultPort = 80

// Plain returns the plain HTTP port, or 0 for none.
func (g GatewaySpec) Plain() int32 {
	switch {
	case g.Port != nil:
		return *g.Port
	case g.SSLCertificateRef != "":
		return 0
	}
	return DefaultPort
}

// CephObjectStoreStatus is the observed state of an object store.
type CephObjectStoreStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Gateways shows the number of working gateways and the desired number.
	//
	// +optional
	Gateways string `json:"gateways,omitempty"`
	// Endpoint is the store's URL inside of Kubernetes.
	//
	// +optional
	Endpoint string `json:"endpoint,omitempty"`
	// SecureEndpoint is the store's HTTPS URL inside of Kubernetes.
	//
	// +optional
	SecureEndpoint string `json:"secureEndpoint,omitempty"`
	// +optional
	Buckets int `json:"buckets,omitempty"`
	// +optional
	Objects int64 `json:"objects,omitempty"`
	// Used is the total size of all objects.
	//
	// +optional
	Used string `json:"used,omitempty"`
	// Garbage is the number of RADOS objects with deleted data that the gateways have yet to remove. Each is up to 4 MiB. The field is
	// omitted if gateways are missing or counting failed.
	//
	// +optional
	Garbage *int `json:"garbage,omitempty"`
	// +optional
	Pools []PoolStatus `json:"pools,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Conditions returns the object store's conditions.
func (s *CephObjectStore) Conditions() *[]metav1.Condition { return &s.Status.Conditions }

// SetObservedGeneration sets status.observedGeneration.
func (s *CephObjectStore) SetObservedGeneration(generation int64) {
	s.Status.ObservedGeneration = generation
}
