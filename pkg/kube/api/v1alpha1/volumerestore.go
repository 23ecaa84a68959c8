package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Reasons of the Ready condition of a VolumeRestore.
const (
	ReasonRestoring       = "Restoring"
	ReasonClaimExists     = "ClaimExists"     // the restore waits until the claim's name is free
	ReasonRestored        = "Restored"        // Ready is true
	ReasonRestoredChanged = "RestoredChanged" // Ready is true, but some owners or a bucket's rules were not restored; see the message
	ReasonRestoreFailed   = "RestoreFailed"   // final; create another VolumeRestore to try again
)

// VolumeRestore creates a claim from a backup or a standby copy. No pod can use an incomplete claim, and none is overwritten. Deleting a
// VolumeRestore cancels a restore in progress, and does not delete the restored claim.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and so the restores in progress"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:printcolumn:name=Claim,type=string,JSONPath=`.spec.claim.name`
// +kubebuilder:printcolumn:name=Backup,type=string,JSONPath=`.status.backup.time`
// +kubebuilder:printcolumn:name=State,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name=Message,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type VolumeRestore struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec: cannot be changed: create another VolumeRestore"
	Spec VolumeRestoreSpec `json:"spec"`
	// +kubebuilder:default={}
	Status VolumeRestoreStatus `json:"status,omitempty"`
}

// VolumeRestoreList is a list of VolumeRestores.
//
// +kubebuilder:object:root=true
type VolumeRestoreList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []VolumeRestore `json:"items"`
}

// VolumeRestoreSpec specifies a backup, and the claim to create from it.
//
// +kubebuilder:validation:XValidation:rule="has(self.repository) != has(self.fromMirror)",message="spec: want either a repository or fromMirror"
// +kubebuilder:validation:XValidation:rule="!has(self.fromMirror) || !has(self.claim.size) && !self.?backup.?volume.hasValue() && !self.?backup.?id.hasValue() && (self.fromMirror.?clone.orValue(false) || !self.?backup.?at.hasValue())",message="spec.fromMirror: a copy has its own size, and only a clone can select an earlier state, with spec.backup.at"
type VolumeRestoreSpec struct {
	// +optional
	Repository BackupRepository `json:"repository,omitzero"`
	// +optional
	FromMirror *FromMirror `json:"fromMirror,omitempty"`
	// Backup selects the backup. By default it is the newest backup of the volume that has the new claim's name.
	//
	// +optional
	Backup BackupSelector `json:"backup,omitzero"`
	Claim  RestoredClaim  `json:"claim"`
	// +optional
	Job BackupJobSpec `json:"job,omitzero"`
}

// BackupSelector selects the newest backup that matches all of its fields.
type BackupSelector struct {
	// Volume is the name of the claim that was backed up, or of a volume on a machine.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Volume string `json:"volume,omitempty"`
	// Type is needed only if volumes or buckets of several types have the same name.
	//
	// +optional
	// +kubebuilder:validation:Enum=rbd;cephfs;bucket
	Type string `json:"type,omitempty"`
	// At is the latest time, such as 2027-01-05T12:00:00Z.
	//
	// +optional
	At *metav1.Time `json:"at,omitempty"`
	// ID is the ID of restic's snapshot, or at least its first 8 characters.
	//
	// +optional
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{8,64}$`
	ID string `json:"id,omitempty"`
}

// RestoredClaim describes the new claim. Its volumeMode is that of the backup. The backup of a bucket becomes an
// ObjectBucketClaim, and needs a class for buckets.
type RestoredClaim struct {
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	Name string `json:"name"`
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	StorageClassName string `json:"storageClassName"`
	// Size defaults to the request of the claim that was backed up, and otherwise to the size of its volume.
	//
	// +optional
	Size *resource.Quantity `json:"size,omitempty"`
	// AccessModes defaults to those of the claim that was backed up, if the class supports them. Otherwise it defaults to ReadWriteMany for a
	// class of CephFS, and to ReadWriteOnce for other classes.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=4
	AccessModes []corev1.PersistentVolumeAccessMode `json:"accessModes,omitempty"`
	// Labels defaults to the labels of the claim that was backed up, so that its VolumeProtection selects it again. The clone of a
	// standby copy gets none.
	//
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// Annotations are the claim's annotations, for example those by which Helm recognises the objects of a release.
	//
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
	// AllowUnencrypted permits a class without encryption for the backup of an encrypted volume.
	//
	// +optional
	AllowUnencrypted bool `json:"allowUnencrypted,omitempty"`
	// BucketRules also restores a bucket's public policy, lifecycle rules and default retention, which can publish, delete or lock objects.
	//
	// +optional
	BucketRules bool `json:"bucketRules,omitempty"`
}

// VolumeRestoreStatus is the progress of a restore.
type VolumeRestoreStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Backup is the backup that was found.
	//
	// +optional
	Backup *FoundBackup `json:"backup,omitempty"`
	// +optional
	Run *BackupRun `json:"run,omitempty"`
	// Interruptions counts the Jobs that stopped without a result. The third one fails the restore.
	//
	// +optional
	Interruptions int `json:"interruptions,omitempty"`
	// VolumeName is the PersistentVolume, or obc/NAME for a bucket, once it has all of the data.
	//
	// +optional
	VolumeName string `json:"volumeName,omitempty"`
	// MirrorSource is the standby copy's volume, or the snapshot that is cloned.
	//
	// +optional
	MirrorSource string `json:"mirrorSource,omitempty"`
	// Promoted is true once the copy has become the primary.
	//
	// +optional
	Promoted bool `json:"promoted,omitempty"`
	// Changed describes the metadata that could not be restored.
	//
	// +optional
	Changed string `json:"changed,omitempty"`
}

// FoundBackup describes a backup.
type FoundBackup struct {
	ID     string      `json:"id"`
	Time   metav1.Time `json:"time"`
	Volume string      `json:"volume"`
	Bytes  int64       `json:"bytes"`
	// +optional
	Block bool `json:"block,omitempty"`
	// +optional
	Encrypted bool `json:"encrypted,omitempty"`
	// +optional
	Bucket *OriginalBucket `json:"bucket,omitempty"`
	// Claim describes the claim that was backed up. It is missing for a machine's volume, and in the backups of older versions.
	//
	// +optional
	Claim *OriginalClaim `json:"claim,omitempty"`
}

// OriginalBucket describes a bucket that was backed up.
type OriginalBucket struct {
	// Name is the spec.bucketName of its claim.
	//
	// +optional
	Name string `json:"name,omitempty"`
	// +optional
	MaxSize int64 `json:"maxSize,omitempty"`
	// +optional
	MaxObjects int64 `json:"maxObjects,omitempty"`
}

// OriginalClaim has the fields of a claim that its manifest cannot change after a restore.
type OriginalClaim struct {
	// +optional
	Request *resource.Quantity `json:"request,omitempty"`
	// +optional
	// +listType=atomic
	AccessModes []corev1.PersistentVolumeAccessMode `json:"accessModes,omitempty"`
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
}
