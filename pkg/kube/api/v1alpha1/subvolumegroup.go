package v1alpha1

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephFilesystemSubVolumeGroup is a directory of a file system that contains a separate set of volumes. StorageClasses refer to it by its
// clusterID. Deleting it does not delete the directory or its volumes.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and the daemons that run for them"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:printcolumn:name=Filesystem,type=string,JSONPath=`.spec.filesystemName`
// +kubebuilder:printcolumn:name=Cluster ID,type=string,JSONPath=`.status.clusterID`
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Since,type=date,JSONPath=`.status.conditions[?(@.type=="Ready")].lastTransitionTime`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type CephFilesystemSubVolumeGroup struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec SubVolumeGroupSpec `json:"spec"`
	// +kubebuilder:default={}
	Status SubVolumeGroupStatus `json:"status,omitempty"`
}

// CephFilesystemSubVolumeGroupList is a list of groups.
//
// +kubebuilder:object:root=true
type CephFilesystemSubVolumeGroupList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []CephFilesystemSubVolumeGroup `json:"items"`
}

// SubVolumeGroupSpec is the desired state of a subvolume group.
//
// +kubebuilder:validation:XValidation:rule="has(self.name) == has(oldSelf.name)",message="spec.name: cannot be changed, because the group may contain volumes: create another CephFilesystemSubVolumeGroup"
// +kubebuilder:validation:XValidation:rule="has(self.clusterID) == has(oldSelf.clusterID)",message="spec.clusterID: cannot be changed, because the IDs of volumes contain it: create another CephFilesystemSubVolumeGroup"
type SubVolumeGroupSpec struct {
	// FilesystemName is the name of a CephFilesystem.
	//
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_-]+$')",message="spec.filesystemName: want the name of a CephFilesystem"
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.filesystemName: cannot be changed, because the group may contain volumes: create another CephFilesystemSubVolumeGroup"
	FilesystemName string `json:"filesystemName"`
	// Name is the group's name in Ceph. The default is the object's name.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9][A-Za-z0-9_.-]*$')",message="spec.name: want letters, digits, '-', '_' or '.'"
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.name: cannot be changed, because the group may contain volumes: create another CephFilesystemSubVolumeGroup"
	Name string `json:"name,omitempty"`
	// ClusterID is the name by which StorageClasses refer to the group. By default it is generated.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=100
	// +kubebuilder:validation:XValidation:rule="self.matches('^[A-Za-z0-9_-]{1,40}$')",message="spec.clusterID: want 1 to 40 letters, digits, '-' or '_'"
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec.clusterID: cannot be changed, because the IDs of volumes contain it: create another CephFilesystemSubVolumeGroup"
	ClusterID string `json:"clusterID,omitempty"`
	// Quota limits the total size of the group's volumes.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=30
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9]+([.][0-9]+)?([kKMGTP]i?)?B?$')",message="spec.quota: want a size such as 10Gi or 500GB"
	Quota string `json:"quota,omitempty"`
	// DataPoolName is the data pool for new files, by its name in the CephFilesystem. The default is the first one.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=100
	DataPoolName string `json:"dataPoolName,omitempty"`
	// +optional
	Pinning *Pinning `json:"pinning,omitempty"`
}

// Pinning spreads the group over the active metadata servers. By default each volume is pinned to one of them (distributed: 1).
//
// +kubebuilder:validation:XValidation:rule="(has(self.export) ? 1 : 0) + (has(self.distributed) ? 1 : 0) + (has(self.random) ? 1 : 0) <= 1",message="spec.pinning: want one of export, distributed and random"
type Pinning struct {
	// Export pins the whole group to the metadata server with this rank. -1 removes the pin.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self >= -1 && self <= 255",message="spec.pinning.export: want the rank of a metadata server, or -1"
	Export *int `json:"export,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="self in [0, 1]",message="spec.pinning.distributed: want 1 (each volume stays with one metadata server) or 0"
	Distributed *int `json:"distributed,omitempty"`
	// Random is the probability that a new directory is pinned to a random metadata server.
	//
	// +optional
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=number
	// +kubebuilder:validation:XValidation:rule="self >= 0.0 && self <= 1.0",message="spec.pinning.random: want a probability from 0.0 to 1.0"
	Random json.Number `json:"random,omitempty"`
}

// SubVolumeGroupStatus is the observed state of a subvolume group.
type SubVolumeGroupStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// ClusterID is the value of clusterID for StorageClasses of this group.
	//
	// +optional
	ClusterID string `json:"clusterID,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Conditions returns the group's conditions.
func (g *CephFilesystemSubVolumeGroup) Conditions() *[]metav1.Condition { return &g.Status.Conditions }

// SetObservedGeneration sets status.observedGeneration.
func (g *CephFilesystemSubVolumeGroup) SetObservedGeneration(generation int64) {
	g.Status.ObservedGeneration = generation
}
