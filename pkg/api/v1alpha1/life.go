package v1alpha1

import "time"

// Drain is the annotation on a Node by which a person lets it be drained whatever depends on its daemons: DrainAnyway.
const (
	Drain       = "holdfast.io/drain"
	DrainAnyway = "anyway"
)

// Restore is the annotation on a CephCluster by which a person has monitors restored that have lost their quorum for good: RestoreMonitors.
const (
	Restore         = "holdfast.io/restore"
	RestoreMonitors = "monitors"
)

// maintenance is how long OSDs keep their data if nobody says so.
const maintenance = 30

// DisruptionManagement is what happens while nodes are drained.
//
// +kubebuilder:pruning:PreserveUnknownFields
type DisruptionManagement struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="self",message="spec.disruptionManagement.managePodBudgets: drains are always kept from ending what data depends on: leave it out"
	ManagePodBudgets *bool `json:"managePodBudgets,omitempty"`
	// OSDMaintenanceTimeout is how many minutes the OSDs of a drained node keep their data. Then Ceph copies the data elsewhere. Left out: 30.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10080
	OSDMaintenanceTimeout int `json:"osdMaintenanceTimeout,omitempty"`
	// OSDOutAfter is how long an OSD may be down until Ceph copies its data elsewhere. Left out: 10 minutes.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+(s|m|h))+$') && duration(self) >= duration('1m')",message="spec.disruptionManagement.osdOutAfter: want at least 1m, such as 30m, because the data of a node that restarts must not move"
	OSDOutAfter string `json:"osdOutAfter,omitempty"`
	// TaintOutOfServiceAfter is how long a node must not have been ready until the operator gives it the taint node.kubernetes.io/out-of-service, by which its pods
	// and volumes move to other nodes. The operator does so only if all volumes there are Holdfast's and can be fenced. Left out: never.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+(s|m|h))+$') && duration(self) >= duration('1m')",message="spec.disruptionManagement.taintOutOfServiceAfter: want at least 1m, such as 5m, because a node that restarts must not lose its pods"
	TaintOutOfServiceAfter string `json:"taintOutOfServiceAfter,omitempty"`
}

// OutOfServiceAfter is how long a node must not have been ready until its volumes are taken from it; 0: they never are.
func (d DisruptionManagement) OutOfServiceAfter() time.Duration {
	after, err := time.ParseDuration(d.TaintOutOfServiceAfter)
	if err != nil || after < time.Minute {
		return 0
	}
	return after
}

// Maintenance is how long the OSDs of a drained node keep their data.
func (d DisruptionManagement) Maintenance() time.Duration {
	if d.OSDMaintenanceTimeout == 0 {
		return maintenance * time.Minute
	}
	return time.Duration(d.OSDMaintenanceTimeout) * time.Minute
}

// HealthCheck has Rook's fields. Probes and intervals have no effect.
//
// +kubebuilder:pruning:PreserveUnknownFields
type HealthCheck struct {
	// +optional
	DaemonHealth DaemonHealth `json:"daemonHealth,omitempty"`
}

// DaemonHealth says when daemons that do not work are replaced.
//
// +kubebuilder:pruning:PreserveUnknownFields
type DaemonHealth struct {
	// +optional
	Mon MonHealth `json:"mon,omitempty"`
}

// MonHealth is that of monitors.
//
// +kubebuilder:pruning:PreserveUnknownFields
type MonHealth struct {
	// Timeout is how long a monitor may be out of the quorum until another one takes its place. Left out: 10m.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^([0-9]+(s|m|h))+$`
	Timeout string `json:"timeout,omitempty"`
}

// lostAfter is how long a monitor may be out of the quorum if nobody says so.
const lostAfter = 10 * time.Minute

// LostAfter is how long a monitor may be out of the quorum.
func (m MonHealth) LostAfter() time.Duration {
	if d, err := time.ParseDuration(m.Timeout); err == nil && d > 0 {
		return d
	}
	return lostAfter
}
