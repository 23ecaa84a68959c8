package v1alpha1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BackupRepository is a restic repository.
type BackupRepository struct {
	// SecretName names a Secret in this namespace with restic's environment variables: RESTIC_REPOSITORY, RESTIC_PASSWORD, and those of the
	// storage, such as AWS_ACCESS_KEY_ID. It may also have the files ca.crt, ssh-privatekey and known_hosts.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	SecretName string `json:"secretName"`
	// ClaimName names a claim in this namespace that is mounted at /repository, for a repository in a directory, such as an NFS share.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	ClaimName string `json:"claimName,omitempty"`
}

// BackupJobSpec configures the Jobs that back up, test and restore.
type BackupJobSpec struct {
	// RunAs is the user of the Jobs, for a namespace that enforces the Pod Security level restricted. By default they run as root, within
	// the level baseline.
	//
	// +optional
	RunAs *BackupUser `json:"runAs,omitempty"`
	// TimeoutHours limits the duration of a run. The default is 24.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	TimeoutHours int `json:"timeoutHours,omitempty"`
	// +optional
	Resources corev1.ResourceRequirements `json:"resources,omitzero"`
	// +optional
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`
	// +optional
	// +listType=atomic
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
}

// BackupUser is a user other than root. A backup fails if this user cannot read a file, and restored files belong to this user.
type BackupUser struct {
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	User int64 `json:"user"`
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	Group int64 `json:"group"`
	// +optional
	// +listType=atomic
	SupplementalGroups []int64 `json:"supplementalGroups,omitempty"`
}

// BackupRun is a Job with its temporary objects. The operator records it before it creates them, and removes the record after them.
type BackupRun struct {
	// Name is the name of the Job, and of its temporary claim and VolumeSnapshot.
	Name string `json:"name"`
	// Action is backup, test, find or restore.
	Action  string      `json:"action"`
	Started metav1.Time `json:"started"`
	// Claims are the claim that is backed up, or the claims whose backups are tested.
	//
	// +optional
	// +listType=atomic
	Claims []string `json:"claims,omitempty"`
	// Scheduled is true for a backup that expires by the rule.
	//
	// +optional
	Scheduled bool `json:"scheduled,omitempty"`
	// Request is the value that the annotation holdfast.io/backup-now or holdfast.io/test-now had at the start.
	//
	// +optional
	Request string `json:"request,omitempty"`
	// JobCreated is the time at which the Job was created.
	//
	// +optional
	JobCreated *metav1.Time `json:"jobCreated,omitempty"`
	// Finished is true once the result is recorded, while the objects are being deleted.
	//
	// +optional
	Finished bool `json:"finished,omitempty"`
	// Waits describes the current step.
	//
	// +optional
	Waits string `json:"waits,omitempty"`
}
