package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DeviceSet is a number of OSDs, each on a PersistentVolumeClaim of its own.
//
// +kubebuilder:validation:XValidation:rule="!has(self.encrypted) || !self.encrypted || self.volumeClaimTemplates.size() == 1",message="storageClassDeviceSets.encrypted: an encrypted OSD cannot have a metadata claim, because its DB would not be encrypted: remove one of the two"
type DeviceSet struct {
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Count is the number of OSDs. A lower number proposes a plan in status.plans.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1000
	Count int `json:"count"`
	// Portable lets new OSDs follow their volumes to other nodes of the same zone.
	//
	// +optional
	Portable bool `json:"portable,omitempty"`
	// Encrypted encrypts new OSDs with LUKS.
	//
	// +optional
	Encrypted bool `json:"encrypted,omitempty"`
	// VolumeClaimTemplates has the template "data", and optionally "metadata" for the BlueStore DB. A single template may have any name.
	//
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=3
	// +kubebuilder:validation:XValidation:rule="self.size() == 1 || self.size() == 2 && self.exists_one(t, !has(t.metadata) || !has(t.metadata.name) || t.metadata.name == 'data') && self.exists_one(t, has(t.metadata) && has(t.metadata.name) && t.metadata.name == 'metadata')",message="volumeClaimTemplates: want one template named data, and at most one named metadata, which also gets the WAL"
	// +kubebuilder:validation:XValidation:rule="self.all(t, has(t.spec.volumeMode) && t.spec.volumeMode == 'Block')",message="volumeClaimTemplates: an OSD needs a raw device: set spec.volumeMode to Block"
	// +kubebuilder:validation:XValidation:rule="self.all(t, has(t.spec.resources) && has(t.spec.resources.requests) && has(t.spec.resources.requests.storage))",message="volumeClaimTemplates: set the size in spec.resources.requests.storage"
	VolumeClaimTemplates []ClaimTemplate `json:"volumeClaimTemplates"`
	// Resources replaces spec.resources.osd.
	//
	// +optional
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
	// Placement applies in addition to spec.placement.all.
	//
	// +optional
	Placement *Placement `json:"placement,omitempty"`
	// PreparePlacement also applies to the pod that formats a new claim, whose node determines the OSD's node or zone.
	//
	// +optional
	PreparePlacement *Placement `json:"preparePlacement,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=253
	SchedulerName string `json:"schedulerName,omitempty"`
	// TuneDeviceClass is ignored: use spec.cephConfig.
	//
	// +optional
	TuneDeviceClass bool `json:"tuneDeviceClass,omitempty"`
	// TuneFastDeviceClass is ignored: use spec.cephConfig.
	//
	// +optional
	TuneFastDeviceClass bool `json:"tuneFastDeviceClass,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="config: a device set has no such settings: leave it out, and use encrypted, the annotation crushDeviceClass, or spec.cephConfig"
	Config *Refused `json:"config,omitempty"`
}

// Templates returns the templates for an OSD's data, and for its DB or nil.
func (s DeviceSet) Templates() (data ClaimTemplate, db *ClaimTemplate) {
	for _, t := range s.VolumeClaimTemplates {
		if t.Metadata.Name == "metadata" && len(s.VolumeClaimTemplates) > 1 {
			db = &t
		} else {
			data = t
		}
	}
	return data, db
}

// ClaimTemplate describes the PersistentVolumeClaims that the operator creates for daemons.
type ClaimTemplate struct {
	// +optional
	Metadata ClaimTemplateMetadata `json:"metadata,omitzero"`
	Spec     ClaimTemplateSpec     `json:"spec"`
}

// ClaimTemplateMetadata is the metadata of new claims.
type ClaimTemplateMetadata struct {
	// Name is the purpose of an OSD's claim: data or metadata.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations may have crushDeviceClass, which is the device class of new OSDs.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=100
	// +kubebuilder:validation:XValidation:rule="!has(self.crushInitialWeight) && !has(self.crushPrimaryAffinity)",message="annotations: plans set the weights of OSDs: leave out crushInitialWeight and crushPrimaryAffinity"
	Annotations map[string]string `json:"annotations,omitempty"`
}

// ClaimTemplateSpec has the fields of a PersistentVolumeClaim's spec that several daemons can have in common.
type ClaimTemplateSpec struct {
	// +optional
	// +kubebuilder:validation:MaxLength=253
	StorageClassName *string `json:"storageClassName,omitempty"`
	// +optional
	// +kubebuilder:validation:Enum=Block;Filesystem
	VolumeMode string `json:"volumeMode,omitempty"`
	// AccessModes is ReadWriteOnce by default.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4
	// +kubebuilder:validation:items:MaxLength=20
	// +kubebuilder:validation:XValidation:rule="self.size() <= 1 && self.all(mode, mode in ['ReadWriteOnce', 'ReadWriteOncePod'])",message="accessModes: want ReadWriteOnce or ReadWriteOncePod, because daemons on two nodes would destroy the volume's data"
	AccessModes []string `json:"accessModes,omitempty"`
	// +optional
	Resources ClaimResources `json:"resources,omitzero"`
	// +optional
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=253
	VolumeAttributesClassName *string `json:"volumeAttributesClassName,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="dataSource: a new daemon needs an empty volume: leave it out"
	DataSource *Refused `json:"dataSource,omitempty"`
	// +optional
	// +kubebuilder:validation:XValidation:rule="false",message="dataSourceRef: a new daemon needs an empty volume: leave it out"
	DataSourceRef *Refused `json:"dataSourceRef,omitempty"`
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.size() == 0",message="volumeName: the template is for several claims: label the volumes, and use selector"
	VolumeName string `json:"volumeName,omitempty"`
}

// ClaimResources is the size of a claim.
type ClaimResources struct {
	// +optional
	Requests ClaimRequests `json:"requests,omitzero"`
}

// ClaimRequests is the size of a claim.
type ClaimRequests struct {
	// +optional
	Storage *resource.Quantity `json:"storage,omitempty"`
}
