package v1alpha1

// SecuritySpec has Rook's fields for renewing keys.
type SecuritySpec struct {
	// +optional
	CephX CephXSpec `json:"cephx,omitzero"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.security.kms: the monitors store the keys of encrypted OSDs: leave it out"
	KMS *Refused `json:"kms,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.enabled) || !self.enabled",message="spec.security.keyRotation.enabled: the keys of encrypted OSDs are not rotated: leave it out"
	KeyRotation *Off `json:"keyRotation,omitempty"`
}

// CephXSpec requests new cephx keys.
type CephXSpec struct {
	// Daemon renews the keys of managers, OSDs, metadata servers and S3 gateways, which restart one after another.
	//
	// +optional
	Daemon DaemonKeysSpec `json:"daemon,omitzero"`
	// CSI renews the keys of the CSI services. A mounted volume keeps its key until it is mounted again.
	//
	// +optional
	CSI CSIKeysSpec `json:"csi,omitzero"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.security.cephx.rbdMirrorPeer: mirroring is not supported: leave it out"
	RBDMirrorPeer *Refused `json:"rbdMirrorPeer,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.size() == 0",message="spec.security.cephx.allowedCiphers: the monitors allow all key types, because the keys of monitors, agents and the administrator are not renewed: leave it out"
	AllowedCiphers *[]string `json:"allowedCiphers,omitempty"`
}

// KeyGenerationPolicy is the value of keyRotationPolicy that lets keyGeneration take effect.
const KeyGenerationPolicy = "KeyGeneration"

// KeyRenewal is a counter that requests new keys.
type KeyRenewal struct {
	// KeyRotationPolicy must be KeyGeneration for keys to be renewed. The default is Disabled.
	//
	// +optional
	// +kubebuilder:validation:Enum="";Disabled;KeyGeneration
	KeyRotationPolicy string `json:"keyRotationPolicy,omitempty"`
	// KeyGeneration renews the keys once if it is higher than the generation in status.cephx, which starts at 0.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	KeyGeneration int64 `json:"keyGeneration,omitempty"`
}

// DaemonKeysSpec requests new keys for the daemons.
type DaemonKeysSpec struct {
	KeyRenewal `json:",inline"`

	// +optional
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule="self == ''",message="spec.security.cephx.daemon.keyType: daemons get the newest type that all of them support: leave it out"
	KeyType string `json:"keyType,omitempty"`
}

// CSIKeysSpec requests new keys for the CSI services.
type CSIKeysSpec struct {
	KeyRenewal `json:",inline"`

	// KeepPriorKeyCountMax is how many earlier generations stay valid. An older one is removed once no client has been connected with it
	// for two minutes.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10
	KeepPriorKeyCountMax int `json:"keepPriorKeyCountMax,omitempty"`
	// KeyType is the type of the next generation's keys. Kernels before Linux 7.0 support only aes. By default the type stays the same.
	//
	// +optional
	// +kubebuilder:validation:Enum="";aes;aes256k
	KeyType string `json:"keyType,omitempty"`
}

// CephXStatus has the generations of the keys that are in use.
type CephXStatus struct {
	Daemon DaemonKeysStatus `json:"daemon"`
	CSI    CSIKeysStatus    `json:"csi"`
}

// DaemonKeysStatus describes the daemons' keys.
type DaemonKeysStatus struct {
	// KeyGeneration is the last renewal that has finished.
	KeyGeneration int64 `json:"keyGeneration"`
}

// CSIKeysStatus describes the keys of the CSI services.
type CSIKeysStatus struct {
	// KeyGeneration is the generation that new mounts use.
	KeyGeneration int64 `json:"keyGeneration"`
	// PriorKeyCount is the number of earlier generations that are still valid.
	PriorKeyCount int `json:"priorKeyCount"`
	// KeyType is the type of the nodes' key.
	//
	// +optional
	KeyType string `json:"keyType,omitempty"`
}
