package v1alpha1

// Healthy is the condition of a CephCluster that mirrors status.health. Its message lists the health codes that are raised. Its reason
// is ReasonHealthOK, or the most severe code in CamelCase: OSDDown for HF-OSD-DOWN.
const Healthy = "Healthy"

// The conditions that kstatus reads in addition to Ready. Helm and Flux use kstatus to wait for an object.
const (
	// Reconciling is true until the current spec has taken effect. It then stays false until the spec changes.
	Reconciling = "Reconciling"
	// Stalled replaces Reconciling while the operator cannot continue without a change to the spec. Its reason is that of Ready.
	Stalled = "Stalled"
)

// Reasons of the Reconciling condition. While Ready is false, Reconciling has the same reason as Ready instead of ReasonApplying.
const (
	ReasonApplying = "Applying" // the object works, but some daemons or settings do not match the spec yet
	ReasonApplied  = "Applied"  // Reconciling is false
)

// Condition reasons that apply to all resource kinds. A reason never changes its meaning; messages may be reworded.
const (
	ReasonWorks           = "Works"           // Ready is true
	ReasonChangePending   = "ChangePending"   // Ready is true, but a change is waiting for approval or for more disks
	ReasonClusterNotReady = "ClusterNotReady" // the CephCluster is missing, or cannot create pools yet
	ReasonDaemonsStarting = "DaemonsStarting" // the object's metadata servers or gateways are not running yet
	ReasonDeleting        = "Deleting"        // the object is being deleted, and its resources are not removed yet
	ReasonInvalidSpec     = "InvalidSpec"     // the spec must be corrected
	ReasonCephUnavailable = "CephUnavailable" // Ceph did not respond; the operator retries
	ReasonWaits           = "Waits"           // another precondition is not met; the message names it
	ReasonReconcileFailed = "ReconcileFailed" // any other error; the operator retries
)

// Additional reasons for a CephCluster's conditions. When Ceph reports HEALTH_ERR, Ready is false and has the same reason as the Healthy
// condition.
const (
	ReasonHealthOK            = "HealthOK"
	ReasonDuplicateCluster    = "DuplicateCluster"    // the namespace has an older CephCluster
	ReasonIdentityUnavailable = "IdentityUnavailable" // the cluster's keys are missing or belong to another cluster
	ReasonImageRefused        = "ImageRefused"        // the daemons cannot change to the image's release of Ceph
	ReasonMonitorsNotPlaced   = "MonitorsNotPlaced"   // there are too few nodes for the monitors, or their placement was lost
	ReasonMonitorsStarting    = "MonitorsStarting"
	ReasonMonitorsUnreachable = "MonitorsUnreachable"
	ReasonMonitorsOutOfQuorum = "MonitorsOutOfQuorum"
	ReasonMonitorsMissing     = "MonitorsMissing" // there are fewer monitors than spec.mon.count
	ReasonMonitorsRestoring   = "MonitorsRestoring"
	ReasonManagerDown         = "ManagerDown"
	ReasonPodsNotRunning      = "PodsNotRunning" // Ready is true, but Kubernetes cannot create, schedule or start some pods
	ReasonOSDsDown            = "OSDsDown"
	ReasonOSDsPending         = "OSDsPending"        // the agents have not created an OSD yet
	ReasonDisksAwaitApproval  = "DisksAwaitApproval" // blank disks wait for approval, and there is no OSD
	ReasonNoDisksSelected     = "NoDisksSelected"    // spec.storage selects nothing
	ReasonNoUsableDisks       = "NoUsableDisks"      // see status.disksLeft
	ReasonConfigNotApplied    = "ConfigNotApplied"   // Ceph refused a setting
)
