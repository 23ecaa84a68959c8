package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephCluster is a Ceph cluster whose daemons run in pods.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and the daemons that run for them"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:printcolumn:name=Health,type=string,JSONPath=`.status.health`
// +kubebuilder:printcolumn:name=Mons,type=string,JSONPath=`.status.mons`
// +kubebuilder:printcolumn:name=OSDs,type=string,JSONPath=`.status.osds`
// +kubebuilder:printcolumn:name=Usable,type=string,JSONPath=`.status.usable`
// +kubebuilder:printcolumn:name=Used,type=string,JSONPath=`.status.used`
// +kubebuilder:printcolumn:name=Ceph,type=string,JSONPath=`.status.ceph`,priority=1
// +kubebuilder:printcolumn:name=Task,type=string,JSONPath=`.status.task`,priority=1
// +kubebuilder:printcolumn:name=Warnings,type=string,JSONPath=`.status.warnings`,priority=1
// +kubebuilder:printcolumn:name=Problems,type=string,JSONPath=`.status.conditions[?(@.type=="Healthy")].message`
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Since,type=date,JSONPath=`.status.conditions[?(@.type=="Ready")].lastTransitionTime`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 40",message="metadata.name: at most 40 characters, because this name is the prefix of the names of the daemons' Kubernetes objects"
type CephCluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:default={}
	Spec CephClusterSpec `json:"spec,omitempty"`
	// +kubebuilder:default={}
	Status CephClusterStatus `json:"status,omitempty"`
}

// CephClusterList is a list of clusters.
//
// +kubebuilder:object:root=true
type CephClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []CephCluster `json:"items"`
}

// CephClusterSpec is the desired state of a cluster.
//
// +kubebuilder:validation:XValidation:rule="!has(self.mon) || !has(self.mon.allowMultiplePerNode) || !self.mon.allowMultiplePerNode || self.mon.count == 1 || !has(self.network) || self.network.provider != 'host'",message="spec.mon.allowMultiplePerNode: with spec.network.provider host, a node has only one address, so it can run only one monitor: leave it out"
// +kubebuilder:validation:XValidation:rule="!has(self.mon) || !has(self.mon.volumeClaimTemplate) || !has(self.network) || self.network.provider != 'host'",message="spec.mon.volumeClaimTemplate: with spec.network.provider host, a monitor has its node's address and cannot follow a claim: remove one of the two"
type CephClusterSpec struct {
	// +optional
	CephVersion CephVersion `json:"cephVersion,omitempty"`
	// DataDirHostPath is the directory on the nodes for the monitors' stores, which are in a subdirectory with the cluster's ID.
	//
	// +kubebuilder:default="/var/lib/holdfast"
	// +kubebuilder:validation:XValidation:rule="self.startsWith('/')",message="spec.dataDirHostPath: want an absolute path"
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.dataDirHostPath: cannot be changed, because the monitors store their data in this directory"
	// +kubebuilder:validation:MaxLength=200
	DataDirHostPath string `json:"dataDirHostPath,omitempty"`
	// Adopt is the FSID of a Ceph cluster whose data is still on the nodes, but whose Kubernetes objects were lost. The operator restores that
	// cluster with its data.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=36
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`
	Adopt string `json:"adopt,omitempty"`
	// +kubebuilder:default={}
	Mon MonSpec `json:"mon,omitempty"`
	// +kubebuilder:default={}
	Mgr MgrSpec `json:"mgr,omitempty"`
	// +optional
	Storage StorageSpec `json:"storage,omitempty"`
	// Policy is the default for pools that have no policy of their own.
	//
	// +optional
	Policy *PolicySpec `json:"policy,omitempty"`
	// +kubebuilder:default={}
	Network Network `json:"network,omitempty"`
	// CephConfig sets Ceph options, by section: global, osd, mds.files-a.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=100
	CephConfig map[string]map[string]string `json:"cephConfig,omitempty"`
	// Resources sets the requests and limits of daemons, by kind: mon, mgr, mds, osd, rgw.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=10
	// +kubebuilder:validation:XValidation:rule="self.all(kind, kind in ['mon', 'mgr', 'mds', 'osd', 'rgw'])",message="spec.resources: want mon, mgr, mds, osd or rgw"
	Resources map[string]corev1.ResourceRequirements `json:"resources,omitempty"`
	// Placement selects the nodes of daemons, by kind: all, mon, mgr, osd, mds, rgw. The fields for a specific kind override those under
	// "all", except that tolerations are merged.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=20
	// +kubebuilder:validation:XValidation:rule="self.all(kind, kind in ['all', 'mon', 'mgr', 'osd', 'mds', 'rgw'])",message="spec.placement: Holdfast runs no other kinds of pods: want all, mon, mgr, osd, mds or rgw"
	Placement map[string]Placement `json:"placement,omitempty"`
	// PriorityClassNames sets the priority classes of pods, by kind: all, mon, mgr, osd, mds, rgw, agent. The default is system-node-critical
	// for monitors, OSDs and agents, and system-cluster-critical for the others.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=20
	// +kubebuilder:validation:XValidation:rule="self.all(kind, kind in ['all', 'mon', 'mgr', 'osd', 'mds', 'rgw', 'agent'])",message="spec.priorityClassNames: Holdfast runs no other kinds of pods: want all, mon, mgr, osd, mds, rgw or agent"
	PriorityClassNames map[string]string `json:"priorityClassNames,omitempty"`
	// Labels adds labels to pods, by kind: all, mon, mgr, osd, mds, rgw, agent.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=20
	// +kubebuilder:validation:XValidation:rule="self.all(kind, kind in ['all', 'mon', 'mgr', 'osd', 'mds', 'rgw', 'agent'])",message="spec.labels: Holdfast runs no other kinds of pods: want all, mon, mgr, osd, mds, rgw or agent"
	Labels map[string]PodLabels `json:"labels,omitempty"`
	// Annotations adds annotations to pods, by kind: all, mon, mgr, osd, mds, rgw, agent.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=20
	// +kubebuilder:validation:XValidation:rule="self.all(kind, kind in ['all', 'mon', 'mgr', 'osd', 'mds', 'rgw', 'agent'])",message="spec.annotations: Holdfast runs no other kinds of pods: want all, mon, mgr, osd, mds, rgw or agent"
	Annotations map[string]PodAnnotations `json:"annotations,omitempty"`

	// +optional
	DisruptionManagement DisruptionManagement `json:"disruptionManagement,omitempty"`
	// +optional
	HealthCheck HealthCheck `json:"healthCheck,omitempty"`
	// Notifications lists the targets that get a message when a health code appears or clears, and when a plan needs approval,
	// finishes or fails.
	//
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=10
	Notifications []NotificationTarget `json:"notifications,omitempty"`
	// RemoveOSDsIfOutAndSafeToRemove removes the OSD of a failing or missing disk without an approval, once the OSD is out and all its data
	// has been recovered elsewhere.
	//
	// +optional
	RemoveOSDsIfOutAndSafeToRemove bool `json:"removeOSDsIfOutAndSafeToRemove,omitempty"`
	// +optional
	Toolbox Toolbox `json:"toolbox,omitzero"`
	// +optional
	SecuritySettings *SecuritySpec `json:"security,omitempty"`
	// +optional
	UI UISpec `json:"ui,omitzero"`

	RefusedOfCluster  `json:",inline"`
	RookClusterFields `json:",inline"`
}

// Toolbox is a Deployment with Ceph's command-line tools and the administrator's key.
type Toolbox struct {
	// +optional
	Enabled bool `json:"enabled,omitempty"`
}

// StorageSpec selects the disks that become OSDs.
//
// +kubebuilder:validation:XValidation:rule="!has(self.nodes) || self.nodes.size() == 0 || !has(self.useAllNodes) || !self.useAllNodes",message="spec.storage.useAllNodes: cannot be true if spec.storage.nodes lists nodes: remove one of the two fields"
// +kubebuilder:validation:XValidation:rule="!has(self.useAllNodes) || self.useAllNodes || has(self.nodes) && self.nodes.size() > 0",message="spec.storage.useAllNodes: false selects no node: list nodes in spec.storage.nodes, or leave it out"
// +kubebuilder:validation:XValidation:rule="(!has(self.nearFullRatio) || !has(self.backfillFullRatio) || self.backfillFullRatio == 0.0 || self.nearFullRatio <= self.backfillFullRatio) && (!has(self.nearFullRatio) || self.nearFullRatio <= (has(self.fullRatio) && self.fullRatio > 0.0 ? self.fullRatio : 0.95)) && (!has(self.backfillFullRatio) || self.backfillFullRatio <= (has(self.fullRatio) && self.fullRatio > 0.0 ? self.fullRatio : 0.95))",message="spec.storage: want nearFullRatio <= backfillFullRatio <= fullRatio, which is 0.95 by default"
type StorageSpec struct {
	// Match selects disks by their properties: size=100GB.., rotational=false, model=WDC*. Blank disks that match become OSDs at once. A
	// disk that once had an OSD is skipped.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="!self.matches('(^|,) *(name|dev|device|path) *=')",message="spec.storage.match: names of devices such as sdb change between boots: want size=, model=, serial=, by-id=, bus= or rotational="
	// +kubebuilder:validation:XValidation:rule="!self.matches('(^|,) *count *=')",message="spec.storage.match: count= is only for plans on the command line: remove it, because the operator uses every matching disk"
	Match string `json:"match,omitempty"`
	// DefaultMatch is set by the Helm chart for values that select no disks. It has an effect only in a cluster that has always taken its
	// disks by this selector.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	DefaultMatch string `json:"defaultMatch,omitempty"`
	// UseAllDevices also selects all other blank disks. These disks become OSDs only after a single approval for all of them, because they may
	// be volumes of another storage system.
	//
	// +optional
	UseAllDevices bool `json:"useAllDevices,omitempty"`
	// Devices selects disks by their names in /dev/disk/by-id or /dev/disk/by-path. A disk that is listed by its kernel name, such as sdb, is
	// used only after an approval.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=500
	Devices []StorageDevice `json:"devices,omitempty"`
	// UseAllNodes allows OSDs on all nodes. This is the default unless Nodes is set.
	//
	// +optional
	UseAllNodes *bool `json:"useAllNodes,omitempty"`
	// Nodes restricts OSDs to the listed nodes. A node inherits the settings that it omits.
	//
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=500
	Nodes []StorageNode `json:"nodes,omitempty"`
	// DeviceSets creates OSDs on PersistentVolumeClaims. The other fields of spec.storage that select or configure disks do not apply to them.
	//
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=100
	DeviceSets []DeviceSet `json:"storageClassDeviceSets,omitempty"`

	RefusedOfStorage  `json:",inline"`
	RookStorageFields `json:",inline"`
}

// Encrypted reports whether new OSDs are encrypted.
func (s StorageSpec) Encrypted() bool { return s.Config != nil && s.Config.EncryptedDevice == "true" }

// StorageNode selects the disks of one node that become OSDs.
type StorageNode struct {
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// +optional
	// +kubebuilder:validation:MaxLength=1000
	// +kubebuilder:validation:XValidation:rule="!self.matches('(^|,) *(name|dev|device|path|count) *=')",message="spec.storage.nodes.match: want size=, model=, serial=, by-id=, bus= or rotational="
	Match string `json:"match,omitempty"`
	// +optional
	UseAllDevices *bool `json:"useAllDevices,omitempty"`
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	Devices []StorageDevice `json:"devices,omitempty"`

	RefusedOfStorageNode `json:",inline"`
	RookNodeFields       `json:",inline"`
}

// StorageDevice selects a disk, a partition or a logical volume by its name.
type StorageDevice struct {
	// +kubebuilder:validation:MaxLength=300
	// +kubebuilder:validation:XValidation:rule="self.startsWith('/dev/disk/by-id/') || self.startsWith('/dev/disk/by-path/') || self.startsWith('/dev/disk/by-part') || self.startsWith('/dev/') && !self.startsWith('/dev/disk/') || !self.contains('/')",message="devices.name: want a path below /dev/disk/by-id, by-path, by-partlabel or by-partuuid, a logical volume as /dev/VG/LV, or a kernel name such as sdb"
	Name string `json:"name"`

	RefusedOfDevice  `json:",inline"`
	RookDeviceFields `json:",inline"`
}

// CephVersion selects the version of Ceph.
type CephVersion struct {
	// Image is a container image with Ceph and Holdfast. The default is the operator's own image.
	//
	// +optional
	Image string `json:"image,omitempty"`

	RookVersionFields `json:",inline"`
}

// MonSpec is the desired state of the monitors.
type MonSpec struct {
	// +kubebuilder:default=3
	// +kubebuilder:validation:XValidation:rule="self in [1, 3, 5]",message="spec.mon.count: want 1, 3 or 5, because a quorum needs a majority of the monitors"
	Count int `json:"count,omitempty"`
	// AllowMultiplePerNode lets several monitors run on one node. Use it only for tests: if a node fails, all its monitors fail with it.
	//
	// +optional
	AllowMultiplePerNode bool `json:"allowMultiplePerNode,omitempty"`
	// ClaimTemplate puts each monitor's store on a PersistentVolumeClaim, of 10 GiB by default. Adding or removing it replaces the monitors.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="!has(self.spec.volumeMode) || self.spec.volumeMode == 'Filesystem'",message="spec.mon.volumeClaimTemplate: a monitor needs a file system: leave out spec.volumeMode"
	ClaimTemplate *ClaimTemplate `json:"volumeClaimTemplate,omitempty"`

	RookMonFields `json:",inline"`
}

// MgrSpec is the desired state of the managers.
type MgrSpec struct {
	// +kubebuilder:default=2
	// +kubebuilder:validation:XValidation:rule="self in [1, 2]",message="spec.mgr.count: want 1 or 2: one manager is active, and the second is a standby"
	Count int `json:"count,omitempty"`
	// Modules enables or disables modules of the manager. A module that is not listed keeps its state.
	//
	// +optional
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=100
	Modules *[]MgrModule `json:"modules,omitempty"`

	RookMgrFields `json:",inline"`
}

// MgrModule is the desired state of a manager module.
//
// +kubebuilder:validation:XValidation:rule="self.name != 'rook' || !has(self.enabled) || !self.enabled",message="spec.mgr.modules: the module rook only works with Rook's operator: leave it out"
// +kubebuilder:validation:XValidation:rule="self.name != 'dashboard' || !has(self.enabled) || !self.enabled",message="spec.mgr.modules: Ceph's dashboard is not supported, because changes made in it would bypass Holdfast's plans and approvals: leave it out"
type MgrModule struct {
	// +kubebuilder:validation:MaxLength=100
	// +kubebuilder:validation:Pattern=`^[a-z][a-z0-9_]*$`
	Name string `json:"name"`
	// +optional
	Enabled bool `json:"enabled,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="spec.mgr.modules.settings: Ceph's balancer stays off, because Holdfast balances the data itself: leave it out"
	Settings *Refused `json:"settings,omitempty"`
}

// CephClusterStatus is the observed state of a cluster.
type CephClusterStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +optional
	FSID string `json:"fsid,omitempty"`
	// ClusterVersion rises when all coordinators and agents have been upgraded, and never falls. Images with an older Holdfast are then
	// refused.
	//
	// +optional
	ClusterVersion int `json:"clusterVersion,omitempty"`
	// Health is the severity of the most severe check: HEALTH_OK, HEALTH_WARN or HEALTH_ERR, or HEALTH_UNKNOWN if the monitors do not
	// respond.
	//
	// +optional
	Health string `json:"health,omitempty"`
	// Verdict reports whether the data is safe and writes work.
	//
	// +optional
	Verdict *Verdict `json:"verdict,omitempty"`
	// Checks are the health checks that determine Health, the most severe first.
	//
	// +optional
	// +listType=atomic
	Checks []StatusCheck `json:"checks,omitempty"`
	// Mons shows the number of monitors in quorum and the total number. OSDs shows the same for OSDs that are up.
	//
	// +optional
	Mons string `json:"mons,omitempty"`
	// +optional
	OSDs string `json:"osds,omitempty"`
	// Ceph is the version that the daemons run. During an upgrade it lists both versions, with the number of daemons.
	//
	// +optional
	Ceph string `json:"ceph,omitempty"`
	// Usable is the cluster's capacity after replication, and Used is the part of it that is in use.
	//
	// +optional
	Usable string `json:"usable,omitempty"`
	// +optional
	Used string `json:"used,omitempty"`
	// Failover says whether the pods of a dead node move to other nodes, and how to turn that on.
	//
	// +optional
	Failover string `json:"failover,omitempty"`
	// Task is the work in progress, such as moving data to new OSDs.
	//
	// +optional
	Task string `json:"task,omitempty"`
	// Warnings lists the parts of the spec, and the node labels, that are not in effect, each with the next step. The cluster works
	// without them.
	//
	// +optional
	// +listType=atomic
	Warnings []string `json:"warnings,omitempty"`
	// DisksLeft lists the disks that do not become OSDs, each with the reason.
	//
	// +optional
	// +listType=atomic
	DisksLeft []DiskLeft `json:"disksLeft,omitempty"`
	// DisksApproved lists the unselected blank disks that an administrator has approved, each as NODE/DISK. An approval that
	// lasts only until the match changes is NODE/match:CHECKSUM/DISK.
	//
	// +optional
	// +listType=atomic
	DisksApproved []string `json:"disksApproved,omitempty"`
	// MetadataDevicesApproved has the identity of each metadataDevice that the spec selects by its kernel name.
	//
	// +optional
	// +listType=atomic
	MetadataDevicesApproved []ApprovedDevice `json:"metadataDevicesApproved,omitempty"`
	// Plans lists the plans that wait for approval, for example to use a grown disk or to replace a failing one.
	//
	// +optional
	// +listType=atomic
	Plans []ProposedPlan `json:"plans,omitempty"`
	// Notifications has the state of the deliveries to each target of spec.notifications.
	//
	// +optional
	// +listType=atomic
	Notifications []NotificationStatus `json:"notifications,omitempty"`
	// CephX has the generations of the keys. It is set if the spec has the field security, or a key was renewed.
	//
	// +optional
	CephX *CephXStatus `json:"cephx,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ProposedPlan is a plan of the coordinators that waits for approval.
type ProposedPlan struct {
	ID string `json:"id"`
	// +optional
	Node string `json:"node,omitempty"`
	// +optional
	Disks []string `json:"disks,omitempty"`
	// Capacity is the capacity before and after the plan.
	//
	// +optional
	Capacity string `json:"capacity,omitempty"`
	// Lasts is the plan's estimated duration.
	//
	// +optional
	Lasts string `json:"lasts,omitempty"`

	PlanStatus `json:",inline"`
}

// Ready is the condition that reports whether an object is usable. If it is false, its message gives the cause.
const Ready = "Ready"

// DiskLeft is a disk that does not become an OSD.
type DiskLeft struct {
	Node string `json:"node"`
	Disk string `json:"disk"`
	// +optional
	Size string `json:"size,omitempty"`
	// +optional
	Serial string `json:"serial,omitempty"`
	Why    string `json:"why"`
}

// ApprovedDevice is the disk or partition that had a kernel name when an administrator approved it.
type ApprovedDevice struct {
	Node string `json:"node"`
	Name string `json:"name"`
	ID   string `json:"id"`
}
