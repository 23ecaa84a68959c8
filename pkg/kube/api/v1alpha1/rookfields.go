package v1alpha1

import "encoding/json"

// The types in this file have the fields of Rook's CephCluster that Holdfast ignores, or refuses with a reason.

// RookClusterFields has Rook's unsupported fields of spec.
type RookClusterFields struct {
	// WaitTimeoutForHealthyOSDInMinutes is ignored: an upgrade waits without a time limit until a restart is safe for the data.
	//
	// +optional
	WaitTimeoutForHealthyOSDInMinutes int `json:"waitTimeoutForHealthyOSDInMinutes,omitempty"`
	// UpgradeOSDRequiresHealthyPGs is ignored: OSDs are never restarted while data is degraded.
	//
	// +optional
	UpgradeOSDRequiresHealthyPGs bool `json:"upgradeOSDRequiresHealthyPGs,omitempty"`
	// CrashCollector is ignored: crashes are in the pods' logs.
	//
	// +optional
	CrashCollector *Refused `json:"crashCollector,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.enabled) || !self.enabled",message="spec.monitoring.enabled: the operator creates no ServiceMonitors: leave it out, and apply deploy/monitoring (docs/guides/monitoring.md)"
	Monitoring *Off `json:"monitoring,omitempty"`
	// Security is not used. CephClusterSpec.SecuritySettings has the field spec.security.
	Security *Refused `json:"-"`
	// +optional
	CSI *RookCSI `json:"csi,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.cephConfigFromSecret: options are not read from Secrets: use spec.cephConfig"
	CephConfigFromSecret *Refused `json:"cephConfigFromSecret,omitempty"`
}

// RookVersionFields has Rook's unsupported fields of spec.cephVersion.
type RookVersionFields struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.cephVersion.allowUnsupported: only the supported releases of Ceph are started (docs/reference/compatibility.md): leave it out"
	AllowUnsupported bool `json:"allowUnsupported,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="self in ['', 'IfNotPresent']",message="spec.cephVersion.imagePullPolicy: only IfNotPresent is supported: leave it out, and use a new tag for each new image"
	ImagePullPolicy string `json:"imagePullPolicy,omitempty"`
}

// RookMonFields has Rook's unsupported fields of spec.mon.
type RookMonFields struct {
	// VolumeClaimTemplate is not used. MonSpec.ClaimTemplate has the field spec.mon.volumeClaimTemplate.
	VolumeClaimTemplate *Refused `json:"-"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.mon.stretchCluster: stretch mode is not supported: leave it out"
	StretchCluster *Refused `json:"stretchCluster,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="self in ['', 'topology.kubernetes.io/zone']",message="spec.mon.failureDomainLabel: monitors are spread by topology.kubernetes.io/zone: leave it out"
	FailureDomainLabel string `json:"failureDomainLabel,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.size() == 0",message="spec.mon.zones: monitors are spread over all zones: leave it out, and restrict them by spec.placement.mon"
	Zones *[]Refused `json:"zones,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.size() == 0",message="spec.mon.externalMonIDs: all monitors run in pods: leave it out"
	ExternalMonIDs *[]string `json:"externalMonIDs,omitempty"`
}

// RookMgrFields has Rook's unsupported fields of spec.mgr.
type RookMgrFields struct {
	// AllowMultiplePerNode is ignored: managers share a node only if the scheduler finds no other.
	//
	// +optional
	AllowMultiplePerNode bool `json:"allowMultiplePerNode,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.mgr.hostNetwork: managers use the network of spec.network.provider: leave it out"
	HostNetwork *bool `json:"hostNetwork,omitempty"`
}

// RookNetworkFields has Rook's unsupported fields of spec.network.
type RookNetworkFields struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.network.hostNetwork: set spec.network.provider to host"
	HostNetwork bool `json:"hostNetwork,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.network.selectors: Multus is not supported: leave it out"
	Selectors *Refused `json:"selectors,omitempty"`
	// IPFamily is IPv4 or IPv6. The operator only validates this field. Daemons use the IP family of the public address range, or else
	// Kubernetes' primary IP family.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="self in ['', 'IPv4', 'IPv6']",message="spec.network.ipFamily: want IPv4 or IPv6"
	IPFamily string `json:"ipFamily,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.network.dualStack: daemons use either IPv4 or IPv6, not both: leave it out"
	DualStack bool `json:"dualStack,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.enabled) || !self.enabled",message="spec.network.multiClusterService.enabled: daemons are not exported to other Kubernetes clusters: leave it out"
	MultiClusterService *Off `json:"multiClusterService,omitempty"`
}

// RookStorageFields has Rook's further fields of spec.storage. Only the ratios are supported.
type RookStorageFields struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.storage.allowDeviceClassUpdate: the operator does not change the device class of an existing OSD: leave it out"
	AllowDeviceClassUpdate bool `json:"allowDeviceClassUpdate,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.storage.allowOsdCrushWeightUpdate: when a disk has grown, the operator proposes a plan in status.plans that updates the CRUSH weight: leave it out"
	AllowOsdCrushWeightUpdate bool `json:"allowOsdCrushWeightUpdate,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.storage.scheduleAlways: cordoned nodes get no new OSDs: leave it out"
	ScheduleAlways bool `json:"scheduleAlways,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.storage.onlyApplyOSDPlacement: the fields of spec.placement.osd already override those of spec.placement.all: leave it out"
	OnlyApplyOSDPlacement bool `json:"onlyApplyOSDPlacement,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == 0",message="spec.storage.flappingRestartIntervalHours: an OSD that exits is restarted without this delay: leave it out"
	FlappingRestartIntervalHours int `json:"flappingRestartIntervalHours,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self == 0",message="spec.storage.osdMaxUpdatesInParallel: the OSDs of one node restart together, if Ceph allows it: leave it out"
	OSDMaxUpdatesInParallel int `json:"osdMaxUpdatesInParallel,omitempty"`
	// FullRatio is the used fraction of an OSD at which Ceph stops all writes. The default is 0.95, or less in a small cluster.
	//
	// +optional
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=number
	// +kubebuilder:validation:XValidation:rule="self >= 0.0 && self <= 0.96",message="spec.storage.fullRatio: want a ratio of at most 0.96, because an OSD drops all writes at 0.97, even those that free space"
	FullRatio json.Number `json:"fullRatio,omitempty"`
	// BackfillFullRatio is the used fraction at which an OSD gets no more data from other OSDs. The default is 0.9.
	//
	// +optional
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=number
	// +kubebuilder:validation:XValidation:rule="self >= 0.0 && self <= 0.96",message="spec.storage.backfillFullRatio: want a ratio of at most 0.96, because an OSD drops all writes at 0.97, even those that free space"
	BackfillFullRatio json.Number `json:"backfillFullRatio,omitempty"`
	// NearFullRatio is the used fraction of an OSD at which Ceph warns. The default is 0.85.
	//
	// +optional
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=number
	// +kubebuilder:validation:XValidation:rule="self >= 0.0 && self <= 0.96",message="spec.storage.nearFullRatio: want a ratio of at most 0.96, because an OSD drops all writes at 0.97, even those that free space"
	NearFullRatio json.Number `json:"nearFullRatio,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.storage.store: all OSDs use BlueStore: leave it out"
	Store *Refused `json:"store,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.storage.migration: existing OSDs are not rebuilt: leave it out"
	Migration *Refused `json:"migration,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.size() == 0",message="spec.storage.volumeClaimTemplates: only device sets have OSDs on claims: use spec.storage.storageClassDeviceSets"
	VolumeClaimTemplates *[]Refused `json:"volumeClaimTemplates,omitempty"`
}

// RookNodeFields has Rook's unsupported fields of spec.storage.nodes.
type RookNodeFields struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.storage.nodes.resources: all OSDs have the same resources: set spec.resources.osd"
	Resources *Refused `json:"resources,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.size() == 0",message="spec.storage.nodes.volumeClaimTemplates: only device sets have OSDs on claims: use spec.storage.storageClassDeviceSets"
	VolumeClaimTemplates *[]Refused `json:"volumeClaimTemplates,omitempty"`
}

// RookDeviceFields has Rook's unsupported fields of spec.storage.devices.
type RookDeviceFields struct {
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="self == ''",message="devices.fullpath: put the path in the field name instead"
	Fullpath string `json:"fullpath,omitempty"`
}

// RookCSI has Rook's fields of spec.csi.
type RookCSI struct {
	// ReadAffinity lets kernel mounts read from the nearest copy, based on the host and the topology labels of their node.
	//
	// +optional
	ReadAffinity *Off `json:"readAffinity,omitempty"`
	// +optional
	Cephfs *RookCephFS `json:"cephfs,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="!self",message="spec.csi.skipUserCreation: the operator creates the users of its CSI services: leave it out"
	SkipUserCreation bool `json:"skipUserCreation,omitempty"`
}

// RookCephFS has Rook's unsupported fields of spec.csi.cephfs.
type RookCephFS struct {
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="self == ''",message="spec.csi.cephfs.kernelMountOptions: set the parameter kernelMountOptions of the StorageClass"
	KernelMountOptions string `json:"kernelMountOptions,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="self == ''",message="spec.csi.cephfs.fuseMountOptions: set the parameter fuseMountOptions of the StorageClass"
	FuseMountOptions string `json:"fuseMountOptions,omitempty"`
}
