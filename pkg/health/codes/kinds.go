package codes

// Kind is a kind of cluster. Its value completes "not reported on".
type Kind string

// The kinds of clusters.
const (
	OneMachine Kind = "one machine"
	Members    Kind = "several machines"
	Kubernetes Kind = "Kubernetes"
)

// Kinds returns all kinds of clusters.
func Kinds() []Kind { return []Kind{OneMachine, Members, Kubernetes} }

// WhyNotReported returns why a kind of cluster never reports a code, or "" if it does. Every other code applies to every kind, and
// tests/arch compares this list with the checks that each kind runs.
func WhyNotReported(c Code, kind Kind) string {
	const (
		pods   = "the conditions of the CephCluster name the pods that fail"
		noSpec = "`holdfast osd prepare` waits for its OSD"
		alone  = "it needs a second machine"
	)
	return map[Kind]map[Code]string{
		OneMachine: {
			MachineDown: alone, OSDDiverged: alone, VolumeCached: alone, VolumeWaits: alone,
			MachineRefused: alone, VersionsMixed: alone, OSDPending: noSpec,
		},
		Members: {OSDPending: noSpec},
		Kubernetes: { //nolint:gosec // sentences, not credentials
			ClusterDown: "there is no `holdfast down`", SupervisorDown: "there is no supervisor, and Kubernetes restarts the operator",
			UpIncomplete: "the condition Ready has the reason", UpgradePending: "the task in the CephCluster's status shows the progress",
			DaemonCrashloop: pods, CSIDown: pods,
			AddressLost:        "the operator replaces a monitor whose address is lost",
			HostFull:           "kubelet reports DiskPressure",
			MemoryLow:          "each daemon fits its caches to the limit of its container",
			OSDDiskDead:        "the operator does not read the disks; HF-OSD-DOWN names the OSD and its node",
			OSDDiverged:        "a restore of the monitors does not compare the histories of OSDs",
			VolumeWaits:        "the operator does not know which pods share a file; HF-OPS-SLOW reports the waiting requests",
			VolumeCached:       "only a mount option enables the cache, and the node plugin does not know which other nodes have the volume",
			VolumeOpen:         "a pod's securityContext and the StorageClass's mountOptions decide that",
			VolumeOrphans:      "it is only a note; the metric holdfast_csi_orphans has the number",
			SecretsNotSaved:    "the user has created the Secrets with the passwords",
			MachineRefused:     "the nodes have no supervisors",
			BackupCommandsLost: "a VolumeProtection has no commands",
			MirrorMissing:      "a VolumeProtection mirrors a restored claim again",
			BucketDamaged:      "the condition Ready of the CephObjectStore names the bucket",
			KeysExposed:        "the operator does not know why a node is gone",
			KeysRotating:       "there is no `holdfast keys rotate`",
			NetworkUnencrypted: "the encryption is chosen when the cluster is created",
		},
	}[kind][c]
}
