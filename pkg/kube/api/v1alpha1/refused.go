package v1alpha1

import "encoding/json"

// Refused is a Rook field that is only in the schema so that the API server can reject it with a reason.
//
// +kubebuilder:pruning:PreserveUnknownFields
type Refused struct{}

// Off is a Rook field for a feature that Holdfast does not have. It is accepted if it turns the feature off.
//
// +kubebuilder:pruning:PreserveUnknownFields
type Off struct {
	// +optional
	Enabled bool `json:"enabled,omitempty"`
}

// RefusedOfCluster contains the unsupported fields of Rook's CephCluster.
type RefusedOfCluster struct {
	// Dashboard runs Holdfast's web page if it is enabled; see also spec.ui. Rook's port and urlPrefix apply. The page always uses TLS, so
	// status.warnings reports ssl: false as ignored.
	//
	// +optional
	Dashboard *Off `json:"dashboard,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.enabled) || !self.enabled",message="spec.logCollector.enabled: there are no log files to collect, because daemons log to stdout: leave it out"
	LogCollector *Off `json:"logCollector,omitempty"`
	// +optional
	External *External `json:"external,omitempty"`
	// +optional
	CleanupPolicy *CleanupPolicy `json:"cleanupPolicy,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.skipUpgradeChecks: the checks cannot be skipped, because Holdfast stops a daemon only if the data stays available: leave it out"
	SkipUpgradeChecks bool `json:"skipUpgradeChecks,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.continueUpgradeAfterChecksEvenIfNotHealthy: the checks cannot be skipped, because Holdfast stops a daemon only if the data stays available: leave it out"
	ContinueUpgrade bool `json:"continueUpgradeAfterChecksEvenIfNotHealthy,omitempty"`
}

// External is Rook's field for connecting to an existing Ceph cluster.
//
// +kubebuilder:pruning:PreserveUnknownFields
type External struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.external.enable: an external Ceph cluster needs no CephCluster: docs/guides/kubernetes.md explains how to connect to one"
	Enable bool `json:"enable,omitempty"`
}

// CleanupPolicy is Rook's field for erasing disks.
//
// +kubebuilder:pruning:PreserveUnknownFields
type CleanupPolicy struct {
	// +optional
	// +kubebuilder:validation:MaxLength=100
	// +kubebuilder:validation:XValidation:rule="self == ''",message="spec.cleanupPolicy.confirmation: disks are not erased when the cluster is deleted: leave it out, and erase the disks afterwards with `holdfast disks wipe`"
	Confirmation string `json:"confirmation,omitempty"`
}

// RefusedOfStorage contains Rook's fields for selecting disks and laying out OSDs. Despite the type's name, some of these fields are
// supported.
type RefusedOfStorage struct {
	// DeviceFilter is a regular expression for kernel device names, such as ^sd[b-d]$. Matching disks become OSDs only after an approval.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="''.matches(self) == ''.matches(self)",message="spec.storage.deviceFilter: want a regular expression"
	DeviceFilter string `json:"deviceFilter,omitempty"`
	// DevicePathFilter is a regular expression for the paths of disks. A disk that matches by a link in /dev/disk/by-id or /dev/disk/by-path
	// becomes an OSD at once. A disk that matches only as /dev/NAME needs an approval first.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="''.matches(self) == ''.matches(self)",message="spec.storage.devicePathFilter: want a regular expression"
	DevicePathFilter string `json:"devicePathFilter,omitempty"`
	// StorageClassDeviceSets is not used. StorageSpec.DeviceSets has the field spec.storage.storageClassDeviceSets.
	StorageClassDeviceSets []Refused `json:"-"`
	// +optional
	Config *StorageConfig `json:"config,omitempty"`
}

// RefusedOfStorageNode contains Rook's fields for selecting the disks of one node. Despite the type's name, some of these fields are
// supported.
type RefusedOfStorageNode struct {
	// DeviceFilter is a regular expression for kernel device names, such as ^sd[b-d]$. Matching disks become OSDs only after an approval.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="''.matches(self) == ''.matches(self)",message="spec.storage.nodes.deviceFilter: want a regular expression"
	DeviceFilter string `json:"deviceFilter,omitempty"`
	// DevicePathFilter is a regular expression for the paths of disks. A disk that matches by a link in /dev/disk/by-id or /dev/disk/by-path
	// becomes an OSD at once. A disk that matches only as /dev/NAME needs an approval first.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="''.matches(self) == ''.matches(self)",message="spec.storage.nodes.devicePathFilter: want a regular expression"
	DevicePathFilter string `json:"devicePathFilter,omitempty"`
	// Config may have deviceClass, metadataDevice and databaseSizeMB. They override those of spec.storage.config for the node's new OSDs.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=10
	// +kubebuilder:validation:XValidation:rule="self.size() == ['deviceClass', 'metadataDevice', 'databaseSizeMB'].filter(key, key in self).size()",message="spec.storage.nodes.config: only deviceClass, metadataDevice and databaseSizeMB can differ between nodes: remove the other keys; encryptedDevice belongs in spec.storage.config"
	Config map[string]string `json:"config,omitempty"`
}

// RefusedOfDevice contains Rook's fields for the OSD of one disk. Despite the type's name, some of these fields are supported.
type RefusedOfDevice struct {
	// Config may have deviceClass, the CRUSH device class of the disk's new OSD.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=10
	// +kubebuilder:validation:XValidation:rule="self.size() == ('deviceClass' in self ? 1 : 0)",message="devices.config: only deviceClass can differ between disks: remove the other keys; metadataDevice and databaseSizeMB belong in the config of the node, and encryptedDevice in spec.storage.config"
	Config map[string]string `json:"config,omitempty"`
}

// StorageConfig contains Rook's fields for laying out OSDs.
//
// +kubebuilder:pruning:PreserveUnknownFields
// +kubebuilder:validation:XValidation:rule="!has(self.osdsPerDevice) || self.osdsPerDevice == '1'",message="spec.storage.config.osdsPerDevice: Holdfast creates exactly one OSD on each disk: leave it out"
// +kubebuilder:validation:XValidation:rule="!has(self.walSizeMB)",message="spec.storage.config.walSizeMB: the WAL is part of the DB: leave it out, and set databaseSizeMB"
// +kubebuilder:validation:XValidation:rule="!has(self.encryptedDevice) || self.encryptedDevice in ['true', 'false']",message="spec.storage.config.encryptedDevice: want 'true' or 'false'"
type StorageConfig struct {
	// MetadataDevice is a fast disk for the DBs of a node's new OSDs: its serial number, or a name below /dev/disk. A kernel name
	// such as nvme0n1 needs an approval.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	MetadataDevice string `json:"metadataDevice,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=100
	OSDsPerDevice string `json:"osdsPerDevice,omitempty"`
	// DatabaseSizeMB is the size of each DB on the metadataDevice, in MiB. The default is 2% of the OSD's disk.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=100
	DatabaseSizeMB string `json:"databaseSizeMB,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=100
	WALSizeMB string `json:"walSizeMB,omitempty"`
	// DeviceClass is the CRUSH device class of new OSDs. The default is hdd for rotational disks, and otherwise ssd.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=100
	DeviceClass string `json:"deviceClass,omitempty"`
	// EncryptedDevice encrypts new OSDs if it is set to "true".
	//
	// +optional
	// +kubebuilder:validation:MaxLength=100
	EncryptedDevice string `json:"encryptedDevice,omitempty"`

	// IgnoredKeys lists the other keys of the decoded object, separated by commas.
	IgnoredKeys string `json:"-"`
}

// RefusedOfPool contains the unsupported fields of Rook's pools.
type RefusedOfPool struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.enabled) || !self.enabled",message="mirroring.enabled: mirroring pools to another Ceph cluster is not supported: leave it out, and mirror claims with a MirrorPeer and spec.mirror of a VolumeProtection"
	Mirroring *Off `json:"mirroring,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="enableCrushUpdates: changes of failureDomain and deviceClass are always applied: leave it out"
	EnableCrushUpdates bool `json:"enableCrushUpdates,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="enableRBDStats: per-image metrics are not supported: leave it out"
	EnableRBDStats bool `json:"enableRBDStats,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=100
	// +kubebuilder:validation:XValidation:rule="self == ''",message="compressionMode: set parameters.compression_mode"
	CompressionMode string `json:"compressionMode,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=100
	// +kubebuilder:validation:XValidation:rule="self in ['', 'default']",message="crushRoot: pools always use the CRUSH root named default: leave it out, and choose disks by deviceClass"
	CrushRoot string `json:"crushRoot,omitempty"`
}

// RefusedOfReplicated contains further fields of Rook's replicated pools. Despite the type's name, some of these fields are supported.
//
// +kubebuilder:validation:XValidation:rule="!has(self.hybridStorage)",message="replicated.hybridStorage: all copies are on disks of one class: leave it out, and set deviceClass"
type RefusedOfReplicated struct {
	// ReplicasPerFailureDomain is the number of copies in each failure domain. It cannot change once the pool exists.
	//
	// +optional
	ReplicasPerFailureDomain int `json:"replicasPerFailureDomain,omitempty"`
	// SubFailureDomain is the CRUSH type that separates the copies within a failure domain. The default is host.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=100
	SubFailureDomain string `json:"subFailureDomain,omitempty"`
	// +optional
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=number
	// +kubebuilder:validation:XValidation:rule="self == 0.0",message="replicated.targetSizeRatio: give the expected amount of data in policy.bytes, or set parameters.target_size_ratio"
	TargetSizeRatio json.Number `json:"targetSizeRatio,omitempty"`
	// +optional
	HybridStorage *Refused `json:"hybridStorage,omitempty"`
}

// RefusedOfFilesystem contains the unsupported fields of Rook's CephFilesystem.
type RefusedOfFilesystem struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.enabled) || !self.enabled",message="spec.mirroring.enabled: mirroring file systems to another Ceph cluster is not supported: leave it out, and mirror claims with a MirrorPeer and spec.mirror of a VolumeProtection"
	Mirroring *Off `json:"mirroring,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self",message="spec.preserveFilesystemOnDelete: the file system is always preserved when its CephFilesystem is deleted: leave it out"
	PreserveFilesystem *bool `json:"preserveFilesystemOnDelete,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self",message="spec.preservePoolsOnDelete: the pools are always preserved when this resource is deleted: leave it out"
	PreservePools *bool `json:"preservePoolsOnDelete,omitempty"`
}

// RefusedOfObjectStore contains the unsupported fields of Rook's CephObjectStore.
type RefusedOfObjectStore struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.name) || self.name == ''",message="spec.zone: multisite object stores are not supported: leave it out"
	Zone *ZoneRef `json:"zone,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.sharedPools: each object store has its own pools: leave it out, and set metadataPool and dataPool"
	SharedPools *Refused `json:"sharedPools,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self",message="spec.preservePoolsOnDelete: the pools are always preserved when this resource is deleted: leave it out"
	PreservePools *bool `json:"preservePoolsOnDelete,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.security: server-side encryption of objects is not supported: leave it out, and encrypt the disks with spec.storage.config.encryptedDevice of the CephCluster"
	Security *Refused `json:"security,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.hosting: virtual-hosted-style bucket addresses are not supported, so clients must use path-style addresses: leave it out"
	Hosting *Refused `json:"hosting,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:XValidation:rule="self.size() == 0",message="spec.allowUsersInNamespaces: users must be in the namespace of their store: leave it out. An ObjectBucketClaim may be in any namespace"
	UserNamespaces []string `json:"allowUsersInNamespaces,omitempty"`
	// HealthCheck is accepted and ignored.
	//
	// +optional
	HealthCheck *Refused `json:"healthCheck,omitempty"`
}

// ZoneRef is Rook's field for multisite object stores.
type ZoneRef struct {
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
}
