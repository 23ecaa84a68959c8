// Package alerts defines which alert a health code raises, and after how long. `make generate` writes the Prometheus rules in
// deploy/monitoring from it, with the texts of package codes.
// Invariant: every error and warning of the status raises an alert. Notes raise none.
package alerts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// The severities: a critical alert needs action now, a warning can wait for working hours.
const (
	Critical = "critical"
	Warning  = "warning"
)

// Alert defines one Prometheus alert.
type Alert struct {
	Name     string
	Severity string
	For      string // how long the problem must last, as a Prometheus duration
	Codes    []codes.Code
	// Expr is a custom query, for an alert that cannot be derived from the health checks alone. If the alert has several Codes, the
	// resulting series have a "code" label.
	Expr string
}

// alertLabels are the labels that distinguish alerts. The "cluster" label only exists if the scrape configuration sets it.
const alertLabels = "cluster, instance"

// unreachableQuery finds processes that do not respond, and whose health checks are therefore missing. It ignores agents on Kubernetes,
// which do not respond while their node is down, because Ceph already reports that outage.
const unreachableQuery = `max by (` + alertLabels + `, code) (
  label_replace(holdfast_cluster_observation_age_seconds > 120 or holdfast_cluster_health{state="HEALTH_UNKNOWN"} == 1, "code",
"HF-MON-UNREACHABLE", "", "")
  or label_replace(up{job=~".*holdfast.*",job!~".*agent.*"} == 0 or holdfast_scrape_up{role!="coordinator"} == 0, "code",
"HF-METRICS-SILENT", "", "")
)`

// memberDownQuery finds a coordinator of `holdfast up` that does not respond. No coordinator reports that condition itself.
const memberDownQuery = `label_replace(min by (` + alertLabels +
	`) (holdfast_scrape_up{role="coordinator"}) == 0, "code", "HF-COORDINATOR-DOWN", "", "")`

// volumeLostQuery uses the CSI controllers' own count, because on Kubernetes no supervisor turns it into a health check. The last
// value bridges the time between the restart of a controller and its first search.
const volumeLostQuery = `label_replace(max by (` + alertLabels +
	`) (last_over_time(holdfast_csi_lost[20m])) > 0, "code", "HF-VOLUME-LOST", "", "")`

// capsQuery uses the CSI controllers' own metric, because an external Ceph cluster has no other source of health codes.
const capsQuery = `max by (` + alertLabels + `) (holdfast_csi_caps_missing) > 0`

// fullSoonQuery requires both little free space and a fast fill rate, because a nearly empty pool may fill quickly without being a problem.
const fullSoonQuery = `min by (` + alertLabels +
	`, pool) (holdfast_pool_available_bytes / (holdfast_pool_available_bytes + holdfast_pool_stored_bytes)) < 0.3
and min by (` + alertLabels + `, pool) (predict_linear(holdfast_pool_available_bytes[3d], 14 * 86400)) < 0`

// All returns the alerts. The last two cover every code that has no alert of its own.
func All() []Alert {
	list := specific()
	others := slices.DeleteFunc(codes.All(), func(c codes.Code) bool {
		return slices.ContainsFunc(list, func(a Alert) bool { return slices.Contains(a.Codes, c) })
	})
	return append(list,
		Alert{OtherError, Critical, "5m", others, checks(`,severity="HEALTH_ERR"`, others...)},
		Alert{OtherWarning, Warning, "15m", others, checks(`,severity!~"info|HEALTH_ERR"`, others...)})
}

// The alerts for the codes that have none of their own.
const (
	OtherError   = "HoldfastError"
	OtherWarning = "HoldfastWarning"
)

// specific returns the alerts that name their codes, the most urgent first.
func specific() []Alert {
	return []Alert{
		{"HoldfastDataUnavailable", Critical, "2m", []codes.Code{codes.DataUnavailable, codes.WritesStalled}, ""},
		{"HoldfastDataDamaged", Critical, "5m", []codes.Code{codes.DataDamaged, codes.VolumeLost},
			checks("", codes.DataDamaged, codes.VolumeLost) + "\nor " + volumeLostQuery},
		{"HoldfastFull", Critical, "1m", []codes.Code{codes.PoolFull, codes.HostFull}, ""},
		{"HoldfastStorageDown", Critical, "2m", []codes.Code{codes.StackDown, codes.ArrayDown, codes.VolumeDown}, ""},
		{"HoldfastServiceDown", Critical, "5m", []codes.Code{
			codes.MDSDown, codes.CSIDown, codes.MgrDown, codes.AddressLost, codes.ShareDown,
		}, ""},
		{"HoldfastBlind", Critical, "5m", []codes.Code{codes.MonUnreachable, codes.MetricsSilent}, unreachableQuery},
		{"HoldfastDiskFailing", Warning, "5m", []codes.Code{codes.DiskFailing, codes.DiskGone, codes.OSDDiskDead, codes.ArrayMismatch}, ""},
		{"HoldfastOSDDown", Warning, "15m", []codes.Code{
			codes.OSDDown, codes.MonDown, codes.DaemonCrashloop, codes.MachineDown, codes.MachineRefused, codes.OSDDiverged,
		}, ""},
		{"HoldfastNearFull", Warning, "15m", []codes.Code{codes.PoolNearFull, codes.HostNearFull}, ""},
		{"HoldfastVolumeFull", Warning, "5m", []codes.Code{codes.VolumeFull, codes.VolumeNearFull}, ""},
		{"HoldfastVolumeEvicted", Warning, "2m", []codes.Code{codes.VolumeEvicted}, ""},
		// Misplaced objects do not raise this alert. They have all their copies, and a plan may spend days moving them.
		{"HoldfastRedundancyLow", Warning, "1h", []codes.Code{codes.DataDegraded, codes.ArrayDegraded, codes.CopiesShareNode},
			checks(`,ceph!="OBJECT_MISPLACED"`, codes.DataDegraded, codes.ArrayDegraded, codes.CopiesShareNode)},
		{"HoldfastPlanStuck", Warning, "15m", []codes.Code{codes.PlanStopped, codes.PlanWaits}, ""},
		{"HoldfastCoordinators", Warning, "10m", []codes.Code{codes.CoordinatorNoLeader, codes.CoordinatorDown, codes.BalancerOn},
			checks("", codes.CoordinatorNoLeader, codes.BalancerOn) + "\nor " + memberDownQuery},
		{"HoldfastCertificateExpires", Warning, "1h", []codes.Code{codes.CertificateExpires}, ""},
		// As notes, these codes only report a test that has not finished, or the copies that a rescue has kept.
		{"HoldfastKeys", Warning, "5m", []codes.Code{codes.KeysMissing, codes.KeysExposed},
			checks(`,severity!="info"`, codes.KeysMissing, codes.KeysExposed)},
		{"HoldfastBackup", Warning, "30m", []codes.Code{
			codes.BackupFailed, codes.BackupLate, codes.BackupTestFailed, codes.BackupEmpty, codes.SnapshotFailed, codes.BackupCommandsLost,
		}, ""},
		{"HoldfastMirror", Warning, "30m", []codes.Code{
			codes.MirrorFailed, codes.MirrorLate, codes.MirrorDiverged, codes.MirrorLocked, codes.MirrorReleased,
		}, ""},
		{"HoldfastCSICaps", Warning, "5m", []codes.Code{codes.CSICaps}, capsQuery},
		{"HoldfastFullSoon", Warning, "3h", []codes.Code{codes.PoolNearFull}, fullSoonQuery},
	}
}

// Query returns the alert's query.
func (a Alert) Query() string {
	if a.Expr != "" {
		return a.Expr
	}
	return checks("", a.Codes...)
}

// checks returns a query for the health checks with these codes, from any process.
func checks(more string, list ...codes.Code) string {
	var names []string
	for _, c := range list {
		names = append(names, string(c))
	}
	return fmt.Sprintf(`max by (%s, code) ({__name__=~"holdfast_(cluster|agent|coordinator)_check",code=~"%s"%s}) > 0`,
		alertLabels, strings.Join(names, "|"), more)
}
