package v1alpha1

import "cmp"

// HostNetwork is the network provider that puts the daemons on the networks of their nodes.
const HostNetwork = "host"

// MonitorIP is a Node annotation that sets the address of the node's monitor. It is needed if none of the addresses in the Node's status is
// in spec.network.addressRanges.public. It has the same name as in Rook.
const MonitorIP = "network.rook.io/mon-ip"

// Network configures how daemons and clients reach each other.
//
// +kubebuilder:validation:XValidation:rule="!has(self.addressRanges) || self.provider == 'host'",message="spec.network.addressRanges: pods have only one address: set spec.network.provider to host, or leave it out"
type Network struct {
	// Provider is empty for the pod network, or host for the nodes' network. The nodes' network is faster, and works when the pod network
	// does not.
	//
	// +kubebuilder:default=""
	// +kubebuilder:validation:MaxLength=100
	// +kubebuilder:validation:XValidation:rule="self in ['', 'host']",message="spec.network.provider: want host, or leave it out to use the pod network"
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.network.provider: cannot be changed after the cluster was created, because the monitors' addresses belong to that network"
	Provider string `json:"provider,omitempty"`
	// +kubebuilder:default={}
	Connections Connections `json:"connections,omitempty"`
	// +optional
	AddressRanges *AddressRanges `json:"addressRanges,omitempty"`

	RookNetworkFields `json:",inline"`
}

// Ranges returns the address ranges, which may be empty.
func (n Network) Ranges() AddressRanges {
	if n.AddressRanges == nil {
		return AddressRanges{}
	}
	return *n.AddressRanges
}

// AddressRanges select the networks of daemons on nodes with several addresses.
type AddressRanges struct {
	// Public has the CIDRs in which clients reach the daemons. The default is each node's primary address.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=43
	// +kubebuilder:validation:XValidation:rule="self.all(r, r.matches('^([0-9]{1,3}([.][0-9]{1,3}){3}|[0-9a-fA-F]*:[0-9a-fA-F:]*)/[0-9]{1,3}$'))",message="spec.network.addressRanges.public: want CIDRs, such as 10.1.0.0/24 or fd00:1::/64"
	Public []string `json:"public,omitempty"`
	// Cluster has the CIDRs in which OSDs replicate and recover data. The default is the public address.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=43
	// +kubebuilder:validation:XValidation:rule="self.all(r, r.matches('^([0-9]{1,3}([.][0-9]{1,3}){3}|[0-9a-fA-F]*:[0-9a-fA-F:]*)/[0-9]{1,3}$'))",message="spec.network.addressRanges.cluster: want CIDRs, such as 10.2.0.0/24 or fd00:2::/64"
	Cluster []string `json:"cluster,omitempty"`
}

// Connections configures how data is sent over the network.
type Connections struct {
	// +kubebuilder:default={}
	Encryption Encryption `json:"encryption,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.enabled) || !self.enabled",message="spec.network.connections.compression.enabled: compression of network traffic is not supported: leave it out"
	Compression *Off `json:"compression,omitempty"`
	// RequireMsgr2 turns off the v1 protocol and its port 6789. Kernel mounts then need Linux 5.11. Encryption implies it.
	//
	// +kubebuilder:default=false
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.network.connections.requireMsgr2: cannot be changed after the cluster was created, because mounted volumes may use the v1 protocol"
	RequireMsgr2 bool `json:"requireMsgr2,omitempty"`
}

// Encryption encrypts all connections between daemons and with clients. Kernel mounts then need Linux 5.11.
type Encryption struct {
	// Enabled is true by default for a new cluster. An existing cluster keeps its setting.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.network.connections.encryption.enabled: cannot be changed after the cluster was created"
	Enabled *bool `json:"enabled,omitempty"`
}

// IsEnabledOr returns the setting, or the given one if the spec has none.
func (e Encryption) IsEnabledOr(otherwise bool) bool { return *cmp.Or(e.Enabled, &otherwise) }
