package v1alpha1

import "time"

// Drain is an annotation on a Node. The value DrainAnyway allows a drain even if Ceph depends on the node's daemons.
const (
	Drain       = "holdfast.io/drain"
	DrainAnyway = "anyway"
)

// Restore is an annotation on a CephCluster. The value RestoreMonitors restores monitors that have lost their quorum permanently.
const (
	Restore         = "holdfast.io/restore"
	RestoreMonitors = "monitors"
)

// Stay is an annotation on a pod or a PVC. With the value "true", the operator neither moves the pod off a dead node nor restarts it.
const Stay = "holdfast.io/stay"

// The operator's taints keep new pods off a node that is dead, and off one that must first release a broken mount.
const (
	TaintFailover = "holdfast.io/failover"
	TaintRepair   = "holdfast.io/repair"
)

// The values of DisruptionManagement.Failover.
const (
	FailoverAutomatic = "Automatic"
	FailoverNever     = "Never"
)

// defaultMaintenanceMinutes is the default of OSDMaintenanceTimeout, in minutes.
const defaultMaintenanceMinutes = 30

// DisruptionManagement configures what happens while nodes are drained or down.
//
// +kubebuilder:pruning:PreserveUnknownFields
type DisruptionManagement struct {
	// +optional
	// +kubebuilder:validation:XValidation:rule="self",message="spec.disruptionManagement.managePodBudgets: cannot be false, because the operator always blocks node drains that would make data unavailable: leave it out"
	ManagePodBudgets *bool `json:"managePodBudgets,omitempty"`
	// OSDMaintenanceTimeout is how many minutes the OSDs of a drained node may be down before Ceph marks them out and copies their data
	// elsewhere. The default is 30.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10080
	OSDMaintenanceTimeout int `json:"osdMaintenanceTimeout,omitempty"`
	// OSDOutAfter is how long an OSD may be down before Ceph copies its data elsewhere. The default is 10 minutes.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+(s|m|h))+$') && duration(self) >= duration('1m')",message="spec.disruptionManagement.osdOutAfter: want at least 1m, such as 30m, so that a node reboot does not make Ceph move data"
	OSDOutAfter string `json:"osdOutAfter,omitempty"`
	// Failover says whether the operator fences a dead node, and moves its pods with Holdfast's PVCs to other nodes. The default is
	// Automatic for a cluster that this version has created, unless TaintOutOfServiceAfter is set. See status.failover.
	//
	// +optional
	// +kubebuilder:validation:Enum=Automatic;Never
	Failover string `json:"failover,omitempty"`
	// TaintOutOfServiceAfter is how long a node must be not ready before the operator adds the taint node.kubernetes.io/out-of-service,
	// which moves its pods and volumes to other nodes. The operator only does so if all volumes on the node are Holdfast's and can be
	// fenced. The default is never.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+(s|m|h))+$') && duration(self) >= duration('1m')",message="spec.disruptionManagement.taintOutOfServiceAfter: want at least 1m, such as 5m, so that a node reboot does not evict the node's pods"
	TaintOutOfServiceAfter string `json:"taintOutOfServiceAfter,omitempty"`
}

// FailsOver applies the default of Failover.
func (d DisruptionManagement) FailsOver(isNewCluster bool) bool {
	return d.Failover == FailoverAutomatic || d.Failover == "" && isNewCluster && d.TaintOutOfServiceAfter == ""
}

// OutOfServiceAfter returns how long a node must be NotReady before it is tainted as out of service. Zero means that nodes are never
// tainted.
func (d DisruptionManagement) OutOfServiceAfter() time.Duration {
	after, err := time.ParseDuration(d.TaintOutOfServiceAfter)
	if err != nil || after < time.Minute {
		return 0
	}
	return after
}

// Maintenance returns how long the OSDs of a drained node may be down before they are marked out.
func (d DisruptionManagement) Maintenance() time.Duration {
	if d.OSDMaintenanceTimeout == 0 {
		return defaultMaintenanceMinutes * time.Minute
	}
	return time.Duration(d.OSDMaintenanceTimeout) * time.Minute
}

// HealthCheck accepts the same fields as in Rook. Probes and intervals have no effect.
//
// +kubebuilder:pruning:PreserveUnknownFields
type HealthCheck struct {
	// +optional
	DaemonHealth DaemonHealth `json:"daemonHealth,omitempty"`
}

// DaemonHealth configures when failed daemons are replaced.
//
// +kubebuilder:pruning:PreserveUnknownFields
type DaemonHealth struct {
	// +optional
	Mon MonHealth `json:"mon,omitempty"`
}

// MonHealth configures when failed monitors are replaced.
//
// +kubebuilder:pruning:PreserveUnknownFields
type MonHealth struct {
	// Timeout is how long a monitor may be out of quorum before it is replaced. The default is 10m.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:Pattern=`^([0-9]+(s|m|h))+$`
	Timeout string `json:"timeout,omitempty"`
}

// defaultMonTimeout is the default of MonHealth.Timeout.
const defaultMonTimeout = 10 * time.Minute

// LostAfter returns how long a monitor may be out of the quorum before it is replaced.
func (m MonHealth) LostAfter() time.Duration {
	if d, err := time.ParseDuration(m.Timeout); err == nil && d > 0 {
		return d
	}
	return defaultMonTimeout
}
