// Package codes defines all health codes. Holdfast uses the same codes in its status, conditions, events and alerts. Each code has a text
// that explains it, and a test fails if one is missing. The package imports nothing of this module.
package codes

import (
	"slices"
)

// Code names one fault. A code never changes its meaning.
type Code string

// The codes.
const (
	ClusterDown     Code = "HF-CLUSTER-DOWN"
	SupervisorDown  Code = "HF-SUPERVISOR-DOWN"
	UpIncomplete    Code = "HF-UP-INCOMPLETE"
	MonUnreachable  Code = "HF-MON-UNREACHABLE"
	MonDown         Code = "HF-MON-DOWN"
	MgrDown         Code = "HF-MGR-DOWN"
	MDSDown         Code = "HF-MDS-DOWN"
	OSDDown         Code = "HF-OSD-DOWN"
	OSDPending      Code = "HF-OSD-PENDING"
	DaemonDown      Code = "HF-DAEMON-DOWN"
	AddressLost     Code = "HF-ADDRESS-LOST"
	MachineDown     Code = "HF-MACHINE-DOWN"
	MachineRefused  Code = "HF-MACHINE-REFUSED"
	UpgradePending  Code = "HF-UPGRADE-PENDING"
	VersionsMixed   Code = "HF-VERSIONS-MIXED"
	DaemonCrashloop Code = "HF-DAEMON-CRASHLOOP"
	DaemonCrashed   Code = "HF-DAEMON-CRASHED"
	CSIDown         Code = "HF-CSI-DOWN"
	CSICaps         Code = "HF-CSI-CAPS"
	DataUnavailable Code = "HF-DATA-UNAVAILABLE"
	DataDegraded    Code = "HF-DATA-DEGRADED"
	DataDamaged     Code = "HF-DATA-DAMAGED"
	DataRepaired    Code = "HF-DATA-REPAIRED"
	OpsSlow         Code = "HF-OPS-SLOW"
	PoolNearFull    Code = "HF-POOL-NEARFULL"
	PoolFull        Code = "HF-POOL-FULL"
	ReserveLow      Code = "HF-RESERVE-LOW"
	HostNearFull    Code = "HF-HOST-NEARFULL"
	HostFull        Code = "HF-HOST-FULL"
	NoRedundancy    Code = "HF-NO-REDUNDANCY"
	CopiesFew       Code = "HF-COPIES-FEW"
	CopiesShareNode Code = "HF-COPIES-SHARE-NODE"
	VolumeOrphans   Code = "HF-VOLUME-ORPHANS"
	KeysNotExported Code = "HF-KEYS-NOT-EXPORTED"
	SecretsNotSaved Code = "HF-SECRETS-NOT-SAVED" //nolint:gosec // a health code, not a credential
	KeysMissing     Code = "HF-KEYS-MISSING"
	KeysOld         Code = "HF-KEYS-OLD"
	KeysExposed     Code = "HF-KEYS-EXPOSED"
	KeysRotating    Code = "HF-KEYS-ROTATING"
	KMSUnreadable   Code = "HF-KMS-UNREADABLE"
	CephOther       Code = "HF-CEPH-OTHER"
	DiskFailing     Code = "HF-DISK-FAILING"
	DiskWorn        Code = "HF-DISK-WORN"
	DiskGone        Code = "HF-DISK-GONE"
	ArrayDown       Code = "HF-ARRAY-DOWN"
	ArrayDegraded   Code = "HF-ARRAY-DEGRADED"
	ArrayMismatch   Code = "HF-ARRAY-MISMATCH"
	ArrayParityLog  Code = "HF-ARRAY-PARITY-LOG"
	PlanStopped     Code = "HF-PLAN-STOPPED"
	StackDown       Code = "HF-STACK-DOWN"
	WritesStalled   Code = "HF-WRITES-STALLED"
	DataUnknown     Code = "HF-DATA-UNKNOWN"
	OSDDiskDead     Code = "HF-OSD-DISK-DEAD"
	OSDDiverged     Code = "HF-OSD-DIVERGED"
	VolumeDown      Code = "HF-VOLUME-DOWN"
	VolumeEvicted   Code = "HF-VOLUME-EVICTED"
	VolumeCached    Code = "HF-VOLUME-CACHED"
	VolumeWaits     Code = "HF-VOLUME-WAITS"
	VolumeOutdated  Code = "HF-VOLUME-OUTDATED"
	VolumeOpen      Code = "HF-VOLUME-OPEN"
	MemoryLow       Code = "HF-MEMORY-LOW"
	VolumeLost      Code = "HF-VOLUME-LOST"
	VolumeNearFull  Code = "HF-VOLUME-NEARFULL"
	VolumeFull      Code = "HF-VOLUME-FULL"
	NotifyFailing   Code = "HF-NOTIFY-FAILING"

	NetworkUnencrypted Code = "HF-NETWORK-UNENCRYPTED"

	CoordinatorNoLeader Code = "HF-COORDINATOR-NO-LEADER"
	CoordinatorDown     Code = "HF-COORDINATOR-DOWN"
	CertificateExpires  Code = "HF-CERTIFICATE-EXPIRES"
	BalancerOn          Code = "HF-BALANCER-ON"
	PlanWaits           Code = "HF-PLAN-WAITS"
	MetricsSilent       Code = "HF-METRICS-SILENT"

	SnapshotFailed   Code = "HF-SNAPSHOT-FAILED"
	BackupFailed     Code = "HF-BACKUP-FAILED"
	BackupLate       Code = "HF-BACKUP-LATE"
	BackupTestFailed Code = "HF-BACKUP-TEST-FAILED"
	BackupEmpty      Code = "HF-BACKUP-EMPTY"
	BackupLocal      Code = "HF-BACKUP-LOCAL"

	BackupCommandsLost Code = "HF-BACKUP-COMMANDS-LOST"

	MirrorLate     Code = "HF-MIRROR-LATE"
	MirrorFailed   Code = "HF-MIRROR-FAILED"
	MirrorDiverged Code = "HF-MIRROR-DIVERGED"
	MirrorLocked   Code = "HF-MIRROR-LOCKED"
	MirrorMissing  Code = "HF-MIRROR-MISSING"
	MirrorReleased Code = "HF-MIRROR-RELEASED"

	ShareDown     Code = "HF-SHARE-DOWN"
	BucketDamaged Code = "HF-BUCKET-DAMAGED"
)

// Text explains a code to users.
type Text struct {
	Meaning  string // a description of the fault
	Impact   string // the fault's effect on data and users
	Diagnose string // where to look for the cause
	Fix      string // how to remove the fault
	Verify   string // how to see that the fault is gone; Explain has a default
}

// Explain returns the text of a code. If the code does not exist, it returns false.
func Explain(c Code) (Text, bool) {
	t, ok := texts()[c]
	if ok && t.Verify == "" {
		t.Verify = "`holdfast status` shows no " + string(c) + "."
	}
	return t, ok
}

// OwnVerify returns the Verify text of a code, or "" if the code has the default.
func OwnVerify(c Code) string { return texts()[c].Verify }

// All returns every code, sorted.
func All() []Code {
	var list []Code
	for c := range texts() {
		list = append(list, c)
	}
	slices.Sort(list)
	return list
}
