package statusapi

import "time"

// Protected describes a volume's scheduled snapshots, and its backups on one target. A volume that was also backed up by hand to other
// targets has a further entry for each of them, without rules.
type Protected struct {
	Volume string `json:"volume"`
	Type   string `json:"type"`
	// Bucket is the name of a bucket. On a machine, Volume has it too.
	Bucket string `json:"bucket,omitempty"`
	// Snapshots and Backups are rules such as "daily=7,weekly=4", or "none".
	Snapshots     string    `json:"snapshots"`
	LastSnapshot  time.Time `json:"last_snapshot,omitzero"`
	SnapshotError string    `json:"snapshot_error,omitempty"`

	Backups    string    `json:"backups"`
	Target     string    `json:"target,omitempty"`
	LastBackup time.Time `json:"last_backup,omitzero"` // the time of the data in the last good backup
	Error      string    `json:"error,omitempty"`      // why the last backup failed
	Late       bool      `json:"late,omitempty"`
	RunningOn  string    `json:"running_on,omitempty"` // the machine that is writing a backup
	LastTest   time.Time `json:"last_test,omitzero"`   // of the last test that succeeded
	TestError  string    `json:"test_error,omitempty"`
	// EarlierBackup is set until the first backup, if the target has backups under this name from before a restore or its addition.
	EarlierBackup time.Time `json:"earlier_backup,omitzero"`
	// Lineage distinguishes the volumes that have had this name. It is empty on Kubernetes.
	Lineage string `json:"lineage,omitempty"`
	// Emptied is set if the last backup has no files, although an earlier one has. Wiped is set too, until a backup by hand confirms it.
	Emptied bool `json:"emptied,omitempty"`
	Wiped   bool `json:"wiped,omitempty"`
	// AppendOnly is set if the target refuses deletions, so that no backup expires.
	AppendOnly bool `json:"append_only,omitempty"`
	// CommandsLost is set if the backups had commands around their snapshots, and a restore or a reinstalled machine has lost them.
	CommandsLost bool `json:"commands_lost,omitempty"`
	// Removable is set if the target is only connected now and then.
	Removable bool `json:"removable,omitempty"`
	// KeptSnapshot is the name of the last backup's snapshot, with which the next backup finds the changed files.
	KeptSnapshot string `json:"kept_snapshot,omitempty"`
	// ReadAll is the reason why the last backup skipped no file. It is empty for a first backup, and for a raw volume.
	ReadAll string `json:"read_all,omitempty"`
	// Warning has the warnings of the last backup.
	Warning string         `json:"warning,omitempty"`
	Options *BackupOptions `json:"options,omitempty"`
	// Surplus is only set by a dry run that names a rule, a target or a time of day.
	Surplus *Surplus `json:"surplus,omitempty"`
	// Paused is set while the volume is the standby copy of a mirror.
	Paused bool `json:"paused,omitempty"`
}

// Surplus counts the scheduled snapshots and backups that exist, but would be gone after the next run of a volume's rules.
type Surplus struct {
	Snapshots int `json:"snapshots"`
	// Backups is absent if they were not counted: the request only concerns snapshots, or the target could not be read. They are also
	// counted for an append-only target, because it may allow deletions by the time of the next backup.
	Backups *int `json:"backups,omitempty"`
	// BackupsError is set if the target could not be read completely, so that there may be more such backups.
	BackupsError string `json:"backups_error,omitempty"`
	// Early lists the snapshots and backups that the new rules keep for a shorter time than the present ones, also beyond the next run. It
	// is never nil, so that it is always in the JSON.
	Early []EarlyExpiry `json:"early,omitzero"`
}

// EarlyExpiry is a snapshot or a backup that a change of the rules deletes earlier.
type EarlyExpiry struct {
	Name      string    `json:"name"`
	Target    string    `json:"target,omitempty"` // empty for a snapshot
	Time      time.Time `json:"time"`
	Expires   time.Time `json:"expires"`
	InsteadOf time.Time `json:"instead_of,omitzero"` // zero if it would not expire
}

// BackupOptions are the settings of a volume's backups in addition to their rule.
type BackupOptions struct {
	At             string   `json:"at,omitempty"`         // the time of day, as HH:MM
	UTCOffset      string   `json:"utc_offset,omitempty"` // of At, such as +09:00
	Exclude        []string `json:"exclude,omitempty"`
	BandwidthLimit int64    `json:"bandwidth_limit,omitempty"` // in bytes a second
	// CommandsOn is the machine that runs commands before and after the snapshot. Only `holdfast volume protect` on that machine shows them.
	CommandsOn string `json:"commands_on,omitempty"`
	Before     string `json:"before,omitempty"`
	After      string `json:"after,omitempty"`
}
