package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Annotations of mirrors. Each new value is one request.
const (
	// MirrorNow makes a VolumeProtection send its claims.
	MirrorNow = "holdfast.io/mirror-now"
	// RenewInvitation makes a MirrorPeer that invites revoke the peer's key, and write a new token.
	RenewInvitation = "holdfast.io/renew-invitation"
	// DeleteCopy makes a MirrorPeer delete the copy with this ID, or the unsent snapshot with this name.
	DeleteCopy = "holdfast.io/delete-copy"
	// ConfirmPromotion lets a forced or long-waiting promotion continue. The Ready condition of its VolumeRestore has the value.
	ConfirmPromotion = "holdfast.io/confirm-promotion"
)

// Reasons of the Ready conditions of MirrorPeers, and of VolumeProtections and VolumeRestores with mirrors.
const (
	ReasonInvited              = "Invited" // the peer has not used its token yet
	ReasonNotConnected         = "NotConnected"
	ReasonFirstCopyPending     = "FirstCopyPending"
	ReasonMirrorUnknown        = "MirrorUnknown" // a new leader of the operators has not read the mirrors yet
	ReasonMirrorFailed         = "MirrorFailed"
	ReasonMirrorLate           = "MirrorLate"
	ReasonMirrorDiverged       = "MirrorDiverged"
	ReasonMirrorLocked         = "MirrorLocked"
	ReasonCopyUnavailable      = "CopyUnavailable" // the restore waits for the cause in the message
	ReasonConfirmationRequired = "ConfirmationRequired"
)

// MirrorPeer links this cluster to another one, with or without Kubernetes, so that each can keep standby copies of the other's volumes.
// Deleting it revokes the peer, and keeps the copies.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and so the links to other clusters"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z0-9-]{1,40}$') && self.metadata.name != 'none'",message="metadata.name: use at most 40 letters, digits and dashes, and not 'none'"
// +kubebuilder:printcolumn:name=Used,type=string,JSONPath=`.status.used`
// +kubebuilder:printcolumn:name=State,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name=Message,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type MirrorPeer struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec MirrorPeerSpec `json:"spec"`
	// +kubebuilder:default={}
	Status MirrorPeerStatus `json:"status,omitempty"`
}

// MirrorPeerList is a list of MirrorPeers.
//
// +kubebuilder:object:root=true
type MirrorPeerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []MirrorPeer `json:"items"`
}

// MirrorPeerSpec specifies a link, and its limits.
//
// +kubebuilder:validation:XValidation:rule="has(self.invite) == has(oldSelf.invite)",message="spec.invite: cannot be added or removed: create the MirrorPeer again"
// +kubebuilder:validation:XValidation:rule="self.?invite.?serviceType.orValue('LoadBalancer') != 'NodePort' || has(self.address)",message="spec.address: is required for a NodePort"
type MirrorPeerSpec struct {
	// TokenSecretName names a Secret in this namespace, whose key "token" has the other cluster's invitation. A new token replaces the link.
	// With spec.invite, the operator creates the Secret.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	TokenSecretName string `json:"tokenSecretName"`
	// Invite makes this the cluster that listens. The other one may be behind NAT.
	//
	// +optional
	Invite *MirrorInvitation `json:"invite,omitempty"`
	// Address is the HOST:PORT at which the cluster that invites is reached. It defaults to that of the Service, or of the token.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=300
	Address string `json:"address,omitempty"`
	// Namespaces may send claims to the peer, and get the copies of the peer's namespaces of the same names. The first one also gets the
	// copies of volumes that have no claim.
	//
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`
	Namespaces []string `json:"namespaces"`
	// Space limits the peer's copies and their snapshots in this cluster, before replication. That includes the changes that it sends back.
	Space resource.Quantity `json:"space"`
	// StorageClassNames has a class of RBD and one of CephFS for the peer's copies. Without one, copies of that type are refused.
	//
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=2
	StorageClassNames []string `json:"storageClassNames,omitempty"`
	// Keep is the rule for the snapshots of the copies. The default is {hourly: 24, daily: 7, weekly: 4}.
	//
	// +optional
	Keep *RetentionRule `json:"keep,omitempty"`
	// BandwidthLimit is the most bytes that this cluster sends to the peer in a second, such as 5Mi.
	//
	// +optional
	BandwidthLimit *resource.Quantity `json:"bandwidthLimit,omitempty"`
	// PassphraseSecretName names a Secret in this namespace whose values are the other cluster's passphrases, or files of `holdfast keys
	// export`. The operator uses them once for each encrypted copy, which it then stores under the passphrase of the StorageClass.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	PassphraseSecretName string `json:"passphraseSecretName,omitempty"`
}

// MirrorInvitation configures the Service holdfast-mirror-NAME, which has the port 7490.
type MirrorInvitation struct {
	// ServiceType defaults to LoadBalancer.
	//
	// +optional
	// +kubebuilder:validation:Enum=LoadBalancer;NodePort;ClusterIP
	ServiceType corev1.ServiceType `json:"serviceType,omitempty"`
	// NodePort defaults to a free one.
	//
	// +optional
	NodePort int32 `json:"nodePort,omitempty"`
	// Annotations configure the load balancer.
	//
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
}

// MirrorPeerStatus is the observed state of a link.
type MirrorPeerStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Used is the part of spec.space that the copies occupy.
	//
	// +optional
	Used *resource.Quantity `json:"used,omitempty"`
	// Mirrors are the volumes that this cluster sends to the peer, and the copies that it gets.
	//
	// +optional
	// +listType=atomic
	Mirrors []ClaimMirror `json:"mirrors,omitempty"`
	// RenewRequest is the last value of the annotation holdfast.io/renew-invitation that was carried out.
	//
	// +optional
	RenewRequest string `json:"renewRequest,omitempty"`
	// DeleteRequest is the last value of the annotation holdfast.io/delete-copy that was carried out.
	//
	// +optional
	DeleteRequest string `json:"deleteRequest,omitempty"`
}

// MirrorSpec keeps a standby copy of each claim in another cluster.
type MirrorSpec struct {
	// Peer names a MirrorPeer that lists this namespace.
	//
	// +kubebuilder:validation:Pattern=`^[a-z0-9-]{1,40}$`
	Peer string `json:"peer"`
	// Schedule defaults to the shortest period of spec.snapshots, or else to hourly.
	//
	// +optional
	// +kubebuilder:validation:Enum=quarter-hourly;hourly;daily;weekly
	Schedule string `json:"schedule,omitempty"`
}

// ClaimMirror is the state of a mirrored volume in this cluster.
type ClaimMirror struct {
	// +optional
	ID string `json:"id,omitempty"`
	// Claim is NAMESPACE/NAME. The claim of a copy may not exist here.
	//
	// +optional
	Claim string `json:"claim,omitempty"`
	Peer  string `json:"peer"`
	// Role is primary or copy. It is empty if the mirror could not start.
	//
	// +optional
	Role string `json:"role,omitempty"`
	// Complete is the time of the data in the newest complete copy.
	//
	// +optional
	Complete *metav1.Time `json:"complete,omitempty"`
	// Percent is the progress of a transfer.
	//
	// +optional
	Percent *int `json:"percent,omitempty"`
	// Reason and Message describe a problem, or why a copy gets no more updates.
	//
	// +optional
	Reason string `json:"reason,omitempty"`
	// +optional
	Message string `json:"message,omitempty"`
	// UnsentSnapshot has the content that the volume had when the peer's promotion made it the copy. It never expires.
	//
	// +optional
	UnsentSnapshot string `json:"unsentSnapshot,omitempty"`
}

// FromMirror selects a standby copy of this namespace. It is promoted, unless clone is set.
//
// +kubebuilder:validation:XValidation:rule="!self.?force.orValue(false) || !self.?clone.orValue(false)",message="a clone needs no force"
// +kubebuilder:validation:XValidation:rule="!self.?unsent.orValue(false) || self.?clone.orValue(false)",message="unsent writes can only be cloned"
type FromMirror struct {
	// ClaimName is the name of the claim or volume in the other cluster. It defaults to the new claim's.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	ClaimName string `json:"claimName,omitempty"`
	// ID is needed only if several copies have that name.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=64
	ID string `json:"id,omitempty"`
	// Force promotes the newest complete copy without the other cluster. The Ready condition first shows its age, and how to confirm.
	//
	// +optional
	Force bool `json:"force,omitempty"`
	// Clone creates an independent claim, and the mirror continues. spec.backup.at selects an earlier state.
	//
	// +optional
	Clone bool `json:"clone,omitempty"`
	// Unsent clones the writes that this cluster had not sent when the other one was promoted by force.
	//
	// +optional
	Unsent bool `json:"unsent,omitempty"`
}
