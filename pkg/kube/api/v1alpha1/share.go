package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Reasons of the Ready condition of a Share.
const (
	ReasonClaimUnusable      = "ClaimUnusable"      // the claim is missing, unbound, or not a writable CephFS volume of this cluster
	ReasonClaimAlreadyShared = "ClaimAlreadyShared" // another Share has the claim
	ReasonPasswordMissing    = "PasswordMissing"    // a user cannot log in; the others can
	ReasonServerUnavailable  = "ServerUnavailable"
	ReasonNoAddress          = "NoAddress" // no load balancer has given the Service an address
)

// Share offers a CephFS claim of its namespace over SMB or NFS, under the Share's name. Deleting a Share disconnects its clients, and does
// not delete the claim.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and so the SMB and NFS shares"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 40",message="metadata.name: use at most 40 characters"
// +kubebuilder:printcolumn:name=Claim,type=string,JSONPath=`.spec.claimName`
// +kubebuilder:printcolumn:name=Address,type=string,JSONPath=`.status.address`
// +kubebuilder:printcolumn:name=SMB,type=string,JSONPath=`.status.smb.state`
// +kubebuilder:printcolumn:name=NFS,type=string,JSONPath=`.status.nfs.state`
// +kubebuilder:printcolumn:name=Ready,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name=Message,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Node,type=string,JSONPath=`.status.node`,priority=1
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type Share struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec ShareSpec `json:"spec"`
	// +kubebuilder:default={}
	Status ShareStatus `json:"status,omitempty"`
}

// ShareList is a list of Shares.
//
// +kubebuilder:object:root=true
type ShareList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []Share `json:"items"`
}

// ShareSpec specifies a claim, and who may use it.
//
// +kubebuilder:validation:XValidation:rule="has(self.smb) || has(self.nfs)",message="choose a protocol: smb, nfs or both"
// +kubebuilder:validation:XValidation:rule="!has(self.nfs) || self.nfs.?readOnly.orValue(false) || size(self.?smb.?write.orValue([])) == 0",message="only one protocol may write, because SMB and NFS do not see each other's locks: set nfs.readOnly, or move the users to smb.read"
type ShareSpec struct {
	// ClaimName names a CephFS claim of this namespace with the access mode ReadWriteMany. Pods can use it at the same time.
	//
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="cannot be changed: create another Share"
	ClaimName string `json:"claimName"`
	// +optional
	SMB *ShareSMB `json:"smb,omitempty"`
	// +optional
	NFS *ShareNFS `json:"nfs,omitempty"`
	// +optional
	Service ShareService `json:"service,omitzero"`
	// Resources are the requests and limits of the server's pod. By default, it requests 100m of CPU and 512Mi of memory.
	//
	// +optional
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
}

// ShareSMB names the users of a share.
//
// +kubebuilder:validation:XValidation:rule="size(self.?write.orValue([])) + size(self.?read.orValue([])) > 0",message="an SMB share has no guests: name its users in write or read"
// +kubebuilder:validation:XValidation:rule="!has(self.write) || !has(self.read) || self.write.all(name, !(name in self.read))",message="a user is in both write and read: choose one; write includes reading"
// +kubebuilder:validation:XValidation:rule="!self.?timeMachine.orValue(false) || size(self.?write.orValue([])) > 0",message="timeMachine needs a user in write"
type ShareSMB struct {
	// UsersSecret names a Secret of this namespace whose keys are the users' names, and whose values are their passwords. For another name
	// than the default, the operator needs a Role that lets it get the Secret.
	//
	// +optional
	// +kubebuilder:default=holdfast-share-users
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	UsersSecret string `json:"usersSecret,omitempty"`
	// Write lists the users who may read and write.
	//
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=200
	// +kubebuilder:validation:items:MaxLength=32
	// +kubebuilder:validation:items:Pattern=`^[a-z][a-z0-9._-]*$`
	Write []string `json:"write,omitempty"`
	// Read lists the users who may only read.
	//
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=200
	// +kubebuilder:validation:items:MaxLength=32
	// +kubebuilder:validation:items:Pattern=`^[a-z][a-z0-9._-]*$`
	Read []string `json:"read,omitempty"`
	// TimeMachine lets Macs use the share for their backups.
	//
	// +optional
	TimeMachine bool `json:"timeMachine,omitempty"`
	// PrepareFiles lets the users in write change all files, whoever has created them. All files and folders, also later ones, get an ACL
	// that lets these users and the file's group read and change them. If the field is not set and the claim is empty when it is
	// shared, only the files that the users can already read get the ACL, so private files stay private.
	//
	// +optional
	PrepareFiles *bool `json:"prepareFiles,omitempty"`
}

// ShareNFS names the clients of a share. NFS has no passwords and no encryption.
type ShareNFS struct {
	// Allow lists the networks or addresses that may mount the share, such as 192.168.1.0/24. With a load balancer, a network does not
	// include the addresses and podCIDRs of the nodes.
	//
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=100
	// +kubebuilder:validation:items:MaxLength=49
	Allow []string `json:"allow"`
	// AllowPods confirms that the pods of all tenants may mount the share. Without it, a new network that has the addresses of pods is
	// refused, unless the Service has the type ClusterIP.
	//
	// +optional
	AllowPods bool `json:"allowPods,omitempty"`
	// +optional
	ReadOnly bool `json:"readOnly,omitempty"`
	// NoRootSquash gives the clients' root all rights, instead of those of nobody.
	//
	// +optional
	NoRootSquash bool `json:"noRootSquash,omitempty"`
}

// ShareService configures the share's Service, which is in the operator's namespace.
//
// +kubebuilder:validation:XValidation:rule="self.?type.orValue('LoadBalancer') == 'LoadBalancer' || !has(self.loadBalancerSourceRanges) && !has(self.loadBalancerClass)",message="loadBalancerSourceRanges and loadBalancerClass need the type LoadBalancer"
type ShareService struct {
	// Type defaults to LoadBalancer. With ClusterIP, only pods and nodes reach the share.
	//
	// +optional
	// +kubebuilder:validation:Enum=LoadBalancer;ClusterIP
	Type corev1.ServiceType `json:"type,omitempty"`
	// Annotations configure the load balancer, for example its address.
	//
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
	// AllocateLoadBalancerNodePorts also opens the share on a port of its node, as the load balancers of some clouds require. That port
	// ignores loadBalancerSourceRanges, and stays open until the Share is deleted.
	//
	// +optional
	AllocateLoadBalancerNodePorts bool `json:"allocateLoadBalancerNodePorts,omitempty"`
	// LoadBalancerClass selects one of several load balancers. Kubernetes does not allow a change.
	//
	// +optional
	LoadBalancerClass string `json:"loadBalancerClass,omitempty"`
	// LoadBalancerSourceRanges lists the networks that the load balancer admits. The default is the networks of nfs.allow, and for SMB the
	// private networks.
	//
	// +optional
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=100
	LoadBalancerSourceRanges []string `json:"loadBalancerSourceRanges,omitempty"`
}

// ShareStatus is the observed state of a share.
type ShareStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Address is the IP address or host name for clients.
	//
	// +optional
	Address string `json:"address,omitempty"`
	// Server is the name of the share's Service and Deployment in the operator's namespace.
	//
	// +optional
	Server string `json:"server,omitempty"`
	// Node runs the server.
	//
	// +optional
	Node string `json:"node,omitempty"`
	// +optional
	SMB *ShareEndpoint `json:"smb,omitempty"`
	// +optional
	NFS *ShareEndpoint `json:"nfs,omitempty"`
	// Space is Available, NearlyFull or Full. It is missing if the claim's free space is unknown.
	//
	// +optional
	Space ShareSpace `json:"space,omitempty"`
	// Warnings describes what should be changed, although the share works.
	//
	// +optional
	// +listType=atomic
	Warnings []string `json:"warnings,omitempty"`
}

// ShareSpace describes the free space of a shared claim.
type ShareSpace string

// The values of ShareSpace.
const (
	ShareHasSpace   ShareSpace = "Available"
	ShareNearlyFull ShareSpace = "NearlyFull"
	ShareFull       ShareSpace = "Full"
)

// ShareEndpoint is the state of one protocol of a share.
type ShareEndpoint struct {
	// State is available, recovering, starting, unavailable or unknown.
	State string `json:"state"`
	// +optional
	Reason string `json:"reason,omitempty"`
	// Path is the source for a client's mount, such as //192.168.1.50/photos or 192.168.1.50:/photos.
	//
	// +optional
	Path string `json:"path,omitempty"`
	// ClientCount is missing if the clients are unknown.
	//
	// +optional
	ClientCount *int `json:"clientCount,omitempty"`
	// Clients lists up to 50 connected clients.
	//
	// +optional
	// +listType=atomic
	Clients []string `json:"clients,omitempty"`
	// Limits describes what clients cannot do, such as the locks that they do not share with pods, and the alternatives.
	//
	// +optional
	// +listType=atomic
	Limits []string `json:"limits,omitempty"`
}
