package metrics

import "time"

var (
	backupLabels  = []string{"volume", "type", "target"}
	backupSuccess = Describe("holdfast_backup_last_success_timestamp_seconds",
		"Time of the snapshot in a volume's last good backup; 0 if it has none.", backupLabels...)
	backupTest = Describe("holdfast_backup_last_test_timestamp_seconds",
		"Time of the last successful test of a volume's backup; 0 if there was none.", backupLabels...)
	backupLate   = Describe("holdfast_backup_late", "1 if a volume's scheduled backup is overdue.", backupLabels...)
	backupFailed = Describe("holdfast_backup_failed", "1 if the last backup of a volume has failed.", backupLabels...)
)

// Backup is the state of a volume's backups on one target. On Kubernetes, Volume is the claim's NAMESPACE/NAME.
type Backup struct {
	Volume, Type, Target string
	LastSuccess          time.Time
	LastTest             time.Time
	Late, Failed         bool
}

// Tell sets the metrics of the backups.
func (b Backup) Tell(v Values) {
	seconds := func(t time.Time) float64 { return float64(max(0, t.Unix())) }
	v.Set(backupSuccess, seconds(b.LastSuccess), b.Volume, b.Type, b.Target)
	v.Set(backupTest, seconds(b.LastTest), b.Volume, b.Type, b.Target)
	v.Set(backupLate, Truth(b.Late), b.Volume, b.Type, b.Target)
	v.Set(backupFailed, Truth(b.Failed), b.Volume, b.Type, b.Target)
}
