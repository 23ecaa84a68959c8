package v1alpha1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Annotations of a VolumeProtection. Each new value requests one run, even while the object is suspended.
const (
	// BackupNow requests a backup of each selected claim.
	BackupNow = "holdfast.io/backup-now"
	// TestNow requests a test of the repository.
	TestNow = "holdfast.io/test-now"
)

// The condition of a VolumeProtection whose earlier, longer rules are still in effect, and its reason.
const (
	HistoryHeld         = "HistoryHeld"
	ReasonRuleShortened = "RuleShortened"
)

// Reasons of the Ready condition of a VolumeProtection.
const (
	ReasonSnapshotsUnavailable = "SnapshotsUnavailable" // the cluster lacks the CRDs of VolumeSnapshots
	ReasonNoClaims             = "NoClaims"             // the selector matches no bound claim
	ReasonSuspended            = "Suspended"
	ReasonFirstBackupPending   = "FirstBackupPending" // a claim has no backup yet
	ReasonBackupFailed         = "BackupFailed"
	ReasonBackupLate           = "BackupLate"
	ReasonBackupTestFailed     = "BackupTestFailed"
	ReasonSnapshotFailed       = "SnapshotFailed"
)

// VolumeProtection takes snapshots and backups of the claims in its namespace on a schedule. Deleting it deletes neither the snapshots nor
// the backups.
//
// +kubebuilder:metadata:annotations="holdfast.io/holds=all objects of its kind, and so the schedules of snapshots and backups"
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=holdfast
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 63",message="metadata.name: want at most 63 characters, because it is a label of the snapshots"
// +kubebuilder:printcolumn:name=State,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name=Running,type=string,JSONPath=`.status.run.action`
// +kubebuilder:printcolumn:name=Waits for,type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
type VolumeProtection struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec VolumeProtectionSpec `json:"spec"`
	// +kubebuilder:default={}
	Status VolumeProtectionStatus `json:"status,omitempty"`
}

// VolumeProtectionList is a list of VolumeProtections.
//
// +kubebuilder:object:root=true
type VolumeProtectionList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []VolumeProtection `json:"items"`
}

// VolumeProtectionSpec selects claims, and specifies their snapshots and backups.
//
// +kubebuilder:validation:XValidation:rule="has(self.snapshots) || has(self.repository) || has(self.mirror)",message="spec: want snapshots, or a repository for backups, or a mirror"
// +kubebuilder:validation:XValidation:rule="has(self.selector) || has(self.bucketSelector)",message="spec.selector: is required, unless there is a bucketSelector"
// +kubebuilder:validation:XValidation:rule="!has(self.bucketSelector) || has(self.repository)",message="spec.repository: is required for spec.bucketSelector"
// +kubebuilder:validation:XValidation:rule="!has(self.backups) || has(self.repository)",message="spec.repository: is required for spec.backups"
// +kubebuilder:validation:XValidation:rule="!has(self.backupOptions) || !has(self.backupOptions.at) || self.?backups.?hourly.orValue(0) == 0",message="spec.backupOptions.at: a rule with hourly backups has no time of day"
type VolumeProtectionSpec struct {
	// Selector selects claims in this namespace by their labels. {} selects all of them.
	//
	// +optional
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
	// BucketSelector selects ObjectBucketClaims in the same way. They get backups, but neither snapshots nor a mirror.
	//
	// +optional
	BucketSelector *metav1.LabelSelector `json:"bucketSelector,omitempty"`
	// Snapshots is the rule for VolumeSnapshots.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) <= 80",message="spec.snapshots: want at most 80 snapshots in total, because CephFS limits the snapshots of a volume"
	Snapshots *RetentionRule `json:"snapshots,omitempty"`
	// Backups is the rule for backups. Without it, backups run only on request.
	//
	// +optional
	Backups *RetentionRule `json:"backups,omitempty"`
	// +optional
	BackupOptions *BackupOptions `json:"backupOptions,omitempty"`
	// Repository stores the backups. The first backup creates it if needed.
	//
	// +optional
	Repository *BackupRepository `json:"repository,omitempty"`
	// +optional
	Mirror *MirrorSpec `json:"mirror,omitempty"`
	// VolumeSnapshotClassName is the class of the snapshots, for the claims of its driver. By default the operator chooses a class.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	VolumeSnapshotClassName string `json:"volumeSnapshotClassName,omitempty"`
	// Suspend stops the schedules and the expiry of snapshots. A run in progress finishes.
	//
	// +optional
	Suspend bool `json:"suspend,omitempty"`
	// +optional
	Job BackupJobSpec `json:"job,omitzero"`
}

// BackupOptions are the settings of the backups in addition to their rule.
type BackupOptions struct {
	// At is the time of day at which scheduled backups start, in UTC, such as "02:30". The default is midnight.
	//
	// +optional
	// +kubebuilder:validation:Pattern=`^([01]?[0-9]|2[0-3]):[0-5][0-9]$`
	At string `json:"at,omitempty"`
	// Exclude lists the paths that are left out. One that starts with a slash starts at the volume's root, and the others match at any
	// depth. *, ? and [] match within a name. Block volumes are backed up whole.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=100
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	Exclude []string `json:"exclude,omitempty"`
	// BandwidthLimit is the most bytes that a backup sends to the repository in a second, such as 5Mi.
	//
	// +optional
	BandwidthLimit *resource.Quantity `json:"bandwidthLimit,omitempty"`
}

// RetentionRule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the
// schedule. Periods are in UTC.
//
// +kubebuilder:validation:XValidation:rule="self.?hourly.orValue(0) + self.?daily.orValue(0) + self.?weekly.orValue(0) + self.?monthly.orValue(0) + self.?yearly.orValue(0) > 0",message="want the number to keep for at least one period, as in {daily: 7}"
type RetentionRule struct {
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	Hourly int `json:"hourly,omitempty"`
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	Daily int `json:"daily,omitempty"`
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	Weekly int `json:"weekly,omitempty"`
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	Monthly int `json:"monthly,omitempty"`
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	Yearly int `json:"yearly,omitempty"`
}

// VolumeProtectionStatus is the observed state of the snapshots and backups.
type VolumeProtectionStatus struct {
	// ObservedGeneration is the generation that the conditions describe. It is -1 until the operator has acted on the object.
	//
	// +optional
	// +kubebuilder:default=-1
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +optional
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Claims are the selected claims that are bound.
	//
	// +optional
	// +listType=atomic
	Claims []ProtectedClaim `json:"claims,omitempty"`
	// +optional
	Repository BackupRepositoryStatus `json:"repository,omitzero"`
	// +optional
	Retention RetentionStatus `json:"retention,omitzero"`
	// Run is the backup or test in progress. One runs at a time.
	//
	// +optional
	Run *BackupRun `json:"run,omitempty"`
}

// ProtectedClaim is the state of one claim's snapshots and backups.
type ProtectedClaim struct {
	// Name starts with obc/ for an ObjectBucketClaim.
	Name string    `json:"name"`
	UID  types.UID `json:"uid"`
	// Type is rbd, cephfs or bucket. It is empty for a volume of another driver.
	//
	// +optional
	Type string `json:"type,omitempty"`
	// Bucket is the bucket of an ObjectBucketClaim.
	//
	// +optional
	Bucket string `json:"bucket,omitempty"`
	// Snapshots is the number of scheduled snapshots that are ready.
	//
	// +optional
	Snapshots int `json:"snapshots,omitempty"`
	// +optional
	LastSnapshot *metav1.Time `json:"lastSnapshot,omitempty"`
	// +optional
	SnapshotError string `json:"snapshotError,omitempty"`
	// LastBackup is the time of the snapshot in the last good backup.
	//
	// +optional
	LastBackup *metav1.Time `json:"lastBackup,omitempty"`
	// LastBackupID is the ID of that backup in restic.
	//
	// +optional
	LastBackupID string `json:"lastBackupID,omitempty"`
	// KeptSnapshot is the VolumeSnapshot of that backup, with which the next backup finds the changed files. It may be deleted; the next
	// backup then reads all files.
	//
	// +optional
	KeptSnapshot string `json:"keptSnapshot,omitempty"`
	// KeptSnapshotReleased is the reason why the operator has deleted that VolumeSnapshot.
	//
	// +optional
	KeptSnapshotReleased string `json:"keptSnapshotReleased,omitempty"`
	// ReadAll is the reason why the last good backup skipped no file. It is empty for a first backup, and for a block volume.
	//
	// +optional
	ReadAll string `json:"readAll,omitempty"`
	// LastScheduledBackup is like LastBackup, but ignores the backups on request.
	//
	// +optional
	LastScheduledBackup *metav1.Time `json:"lastScheduledBackup,omitempty"`
	// ScheduledSince is the time since which the claim has a rule for backups.
	//
	// +optional
	ScheduledSince *metav1.Time `json:"scheduledSince,omitempty"`
	// BackupLate is true while the scheduled backup is overdue.
	//
	// +optional
	BackupLate bool `json:"backupLate,omitempty"`
	// Wiped is true if a scheduled backup found the claim empty, although it had files before. A backup on request confirms that it should
	// be empty.
	//
	// +optional
	Wiped bool `json:"wiped,omitempty"`
	// BackupFailure is set if the last backup failed.
	//
	// +optional
	BackupFailure *BackupFailure `json:"backupFailure,omitempty"`
	// BackupRequest is the last value of the annotation holdfast.io/backup-now for which a backup has finished or failed.
	//
	// +optional
	BackupRequest string `json:"backupRequest,omitempty"`
	// LastTest is the time of the last successful test that restored samples of this claim.
	//
	// +optional
	LastTest *metav1.Time `json:"lastTest,omitempty"`
	// Mirror is set if the claim is mirrored. While it is the copy, its snapshots and backups pause.
	//
	// +optional
	Mirror *ClaimMirror `json:"mirror,omitempty"`
}

// BackupRepositoryStatus is the state of a VolumeProtection's repository.
type BackupRepositoryStatus struct {
	// Source is the spec.repository that this status describes.
	//
	// +optional
	Source *BackupRepository `json:"source,omitempty"`
	// ID is restic's ID of the repository. Once it is known, runs refuse to use or create another repository.
	//
	// +optional
	ID string `json:"id,omitempty"`
	// LastTest is the time of the last successful test.
	//
	// +optional
	LastTest *metav1.Time `json:"lastTest,omitempty"`
	// TestFailure is set if the last test, or the pruning after it, failed.
	//
	// +optional
	TestFailure *BackupFailure `json:"testFailure,omitempty"`
	// Damaged is true if a test, a backup or a VolumeRestore has found damaged data. No backup expires, and tests read all data, until one
	// passes.
	//
	// +optional
	Damaged bool `json:"damaged,omitempty"`
	// Local is true if the repository is stored in the Ceph cluster of the claims, and would be lost with it.
	//
	// +optional
	Local bool `json:"local,omitempty"`
	// AppendOnly is true if the repository refused deletions during the last backup, so that no backup expires.
	//
	// +optional
	AppendOnly bool `json:"appendOnly,omitempty"`
	// TestRequest is the last value of the annotation holdfast.io/test-now for which a test has finished or failed.
	//
	// +optional
	TestRequest string `json:"testRequest,omitempty"`
}

// BackupFailure describes the last of a series of failed runs.
type BackupFailure struct {
	Time    metav1.Time `json:"time"`
	Message string      `json:"message"`
	// Count is the number of runs that failed in a row.
	Count int `json:"count"`
}

// RetentionRules are the rules for snapshots and for backups.
type RetentionRules struct {
	// +optional
	Snapshots RetentionRule `json:"snapshots,omitzero"`
	// +optional
	Backups RetentionRule `json:"backups,omitzero"`
}

// RetentionStatus has the rules by which snapshots and backups expire. A shorter rule in the spec takes effect after a week.
type RetentionStatus struct {
	RetentionRules `json:",inline"`

	// Until is the time at which the shorter rules in Next take effect.
	//
	// +optional
	Until *metav1.Time `json:"until,omitempty"`
	// +optional
	Next RetentionRules `json:"next,omitzero"`
}
