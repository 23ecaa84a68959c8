// Package backupapi has the calls about schedules and backups that the CLI sends to the supervisor's socket.
package backupapi

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// The calls.
const (
	Status  jsonrpc.Method[jsonrpc.None, []statusapi.Protected]   = "/v1/backup/status"
	Protect jsonrpc.Method[ProtectRequest, []statusapi.Protected] = "/v1/backup/protect-with-options"

	AddTarget    jsonrpc.Stream[AddRequest, Added]      = "/v1/backup/add-target"
	Targets      jsonrpc.Method[jsonrpc.None, []Target] = "/v1/backup/targets"
	Password     jsonrpc.Method[string, Added]          = "/v1/backup/password"
	RemoveTarget jsonrpc.Method[string, Target]         = "/v1/backup/remove-target"

	Run     jsonrpc.Stream[RunRequest, []Saved]        = "/v1/backup/run"
	List    jsonrpc.Stream[Query, []Backup]            = "/v1/backup/list"
	Restore jsonrpc.Stream[RestoreRequest, []Restored] = "/v1/backup/restore"
	Test    jsonrpc.Stream[TestRequest, Tested]        = "/v1/backup/test"
	Delete  jsonrpc.Stream[Query, jsonrpc.None]        = "/v1/backup/delete"
	Files   jsonrpc.Stream[FilesRequest, []File]       = "/v1/backup/files"
	Find    jsonrpc.Stream[FilesRequest, []File]       = "/v1/backup/find"

	RestoreFromSnapshot jsonrpc.Stream[SnapshotRequest, string] = "/v1/backup/restore-from-snapshot" // returns the new path

	// CheckRestored returns fault.Aborted if the restore of a volume is running or has failed.
	CheckRestored jsonrpc.Method[Marked, jsonrpc.None] = "/v1/backup/check-restored"
)

// RestoreMark is a parameter that the controller copies to the volume's context. It proves that a restore has created the volume, so that
// nothing else is ever filled or removed.
const RestoreMark = "csi.storage.k8s.io/holdfast/restore"

// Marked identifies a volume that a restore has created.
type Marked struct {
	Volume string         `json:"volume"`
	Driver storage.Driver `json:"driver"`
	Mark   string         `json:"mark"` // the value of RestoreMark
}

// MarkOf reads the mark from a volume's context. Mark is "" if no restore has created the volume.
func MarkOf(volume string, driver storage.Driver, volumeContext map[string]string) Marked {
	return Marked{Volume: volume, Driver: driver, Mark: volumeContext[RestoreMark]}
}

// ProtectRequest changes a volume's rules. A rule or option that is nil stays as it is.
type ProtectRequest struct {
	Volume    string          `json:"volume"`
	Type      string          `json:"type"`
	Snapshots *retention.Rule `json:"snapshots,omitempty"`
	Backups   *retention.Rule `json:"backups,omitempty"`
	Target    string          `json:"target,omitempty"`
	DryRun    bool            `json:"dry_run,omitempty"`
	// OnlyEarly limits a dry run to Surplus.Early, so that it opens no target for a rule that keeps at least as much.
	OnlyEarly bool `json:"only_early,omitempty"`

	At             *retention.TimeOfDay `json:"at,omitempty"`
	Exclude        *[]string            `json:"exclude,omitempty"`
	BandwidthLimit *storage.Bytes       `json:"bandwidth_limit,omitempty"`
	Before         *string              `json:"before,omitempty"`
	After          *string              `json:"after,omitempty"`
}

// HasRules reports whether the request names a rule or its target.
func (r ProtectRequest) HasRules() bool {
	return r.Snapshots != nil || r.Backups != nil || r.Target != ""
}

// ChangesBackupExpiry reports whether the request can change which backups are kept. The time of day shifts the periods.
func (r ProtectRequest) ChangesBackupExpiry() bool {
	return r.Backups != nil || r.Target != "" || r.At != nil
}

// ChangesExpiry reports whether the request can change which snapshots or backups are kept.
func (r ProtectRequest) ChangesExpiry() bool { return r.Snapshots != nil || r.ChangesBackupExpiry() }

// HasOptions reports whether the request changes more than the rules and their target.
func (r ProtectRequest) HasOptions() bool {
	return r.At != nil || r.Exclude != nil || r.BandwidthLimit != nil || r.Before != nil || r.After != nil
}

// Target is a place for backups.
type Target struct {
	Name     string `json:"name"`
	Location string `json:"location"`          // as restic names it
	Machine  string `json:"machine,omitempty"` // the only machine that can reach it
	// Local is set if the target is stored in this cluster.
	Local      bool   `json:"local,omitempty"`
	Repository string `json:"repository"` // restic's ID; empty until the repository has been opened
	// OnSystemDisk is set if the directory was on the machine's system disk or in memory when it was added, or at the last backup.
	OnSystemDisk bool `json:"on_system_disk,omitempty"`
	// SystemDiskAccepted is set if the directory was on the system disk when it was added, and no other disk was expected there.
	SystemDiskAccepted bool `json:"system_disk_accepted,omitempty"`
	// HadBackups is set if the repository already had backups when it was added. No volume's history records those.
	HadBackups bool `json:"had_backups,omitempty"`
	// Untrusted is set if the web page has added the target.
	Untrusted bool `json:"untrusted,omitempty"`
	// Removable is set for a disk that is only connected now and then.
	Removable bool `json:"removable,omitempty"`
	// AppendOnly is set in a list if the target refused deletions during its last backup.
	AppendOnly bool `json:"append_only,omitempty"`
	// Free is set in a list. It is the free space of a directory's disk when it was last used.
	Free *storage.Bytes `json:"free_bytes,omitempty"`
}

// Access has what restic needs to open a target.
type Access struct {
	Password string   `json:"password"`
	Env      []string `json:"env,omitempty"`     // NAME=VALUE
	Options  []string `json:"options,omitempty"` // for restic's --option
	CACert   string   `json:"ca_cert,omitempty"`
}

// The variables in Access.Env with the login of a REST server.
const (
	RESTUser     = "RESTIC_REST_USERNAME"
	RESTPassword = "RESTIC_REST_PASSWORD"
)

// AddRequest adds a target, or changes how an existing one is reached.
type AddRequest struct {
	Name        string `json:"name"`
	Location    string `json:"location"`
	Access      Access `json:"access"`
	Create      bool   `json:"create,omitempty"` // create a missing repository although a password is given
	ThisMachine bool   `json:"this_machine,omitempty"`
	Untrusted   bool   `json:"untrusted,omitempty"` // see Target
	Removable   bool   `json:"removable,omitempty"`
	SystemDisk  bool   `json:"system_disk,omitempty"` // accept a directory below /mnt or /media at which no disk is mounted
}

// Added is the response to an AddRequest.
type Added struct {
	Target

	Password string   `json:"password,omitempty"` // unless the caller knows it
	Created  bool     `json:"created"`
	Backups  int      `json:"backups"`           // the number that the repository has
	Damaged  bool     `json:"damaged,omitempty"` // it has more, which cannot be read
	Warnings []string `json:"warnings,omitempty"`
}

// RunRequest backs up one volume, or with an empty name all that have a rule for backups.
type RunRequest struct {
	Volume string `json:"volume,omitempty"`
	Type   string `json:"type,omitempty"`
	Target string `json:"target,omitempty"`
}

// Saved is a new backup.
type Saved struct {
	backup.Result

	Target string `json:"target"`
	// TargetDamaged is set if damaged data was found on the target, which the backup may share.
	TargetDamaged bool `json:"target_damaged,omitempty"`
}

// Query selects backups on one target, or on all.
type Query struct {
	backup.Selector

	Target string `json:"target,omitempty"`
	// Cluster is the ID of the cluster that has taken the backups, or its first characters.
	Cluster string `json:"cluster,omitempty"`
}

// Backup is a backup with its place.
type Backup struct {
	backup.Backup

	Target       string `json:"target"`
	OtherCluster bool   `json:"other_cluster,omitempty"`
}

// RestoreRequest restores the newest backup that matches, or with an empty name that of every volume.
type RestoreRequest struct {
	// SkipExisting treats an existing volume as a restore of all volumes does.
	SkipExisting bool `json:"skip_existing,omitempty"`

	Query

	As         string            `json:"as,omitempty"`
	Bytes      storage.Bytes     `json:"bytes,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"` // replace those in the backup; an empty value removes one
	// With a Path, only that file or directory is restored, into the directory Into. Without Into, objects return to a bucket.
	Path   string `json:"path,omitempty"`
	Into   string `json:"into,omitempty"`
	DryRun bool   `json:"dry_run,omitempty"`
	// Owner replaces the owner of a bucket with an existing user. NewKeys restores a user without its keys. BucketRules confirms a public
	// policy, lifecycle rules and a default retention.
	Owner       string `json:"owner,omitempty"`
	NewKeys     bool   `json:"new_keys,omitempty"`
	BucketRules bool   `json:"bucket_rules,omitempty"`
	// Untrusted is set if a user without root may have forged the backup.
	Untrusted bool `json:"untrusted,omitempty"`
	// PathBytes and IntoBytes replace Path and Into, because JSON strings lose the bytes that are not UTF-8.
	PathBytes []byte `json:"path_bytes,omitempty"`
	IntoBytes []byte `json:"into_bytes,omitempty"`
}

// SnapshotRequest restores a file or directory of a snapshot into a directory.
type SnapshotRequest struct {
	Snapshot string `json:"snapshot"` // its ID
	Path     []byte `json:"path"`
	Into     []byte `json:"into"`
	DryRun   bool   `json:"dry_run,omitempty"`
}

// Restored is the result for one volume.
type Restored struct {
	From    Backup `json:"from"`
	Volume  string `json:"volume,omitempty"`
	Path    string `json:"path,omitempty"`
	Skipped bool   `json:"skipped,omitempty"` // a volume of that name exists
	// Schedule is nil if the volume has no rules.
	Schedule *statusapi.Protected `json:"schedule,omitempty"`
	Warnings []string             `json:"warnings,omitempty"`
	Bucket   *RestoredBucket      `json:"bucket,omitempty"`
}

// RestoredBucket is the part of the result that only a bucket has.
type RestoredBucket struct {
	Objects  int64 `json:"objects"`
	Existing int64 `json:"existing"` // those of Objects that the bucket had already, and that were left unchanged
	// Owner is empty if objects were added to an existing bucket. Keys has the IDs of its keys.
	Owner     string   `json:"owner,omitempty"`
	IsNewUser bool     `json:"new_user,omitempty"`
	Keys      []string `json:"keys,omitempty"`
	// Rules has the public "policy", the "lifecycle" rules and the retention in "object-lock", which need RestoreRequest.BucketRules.
	Rules map[string]string `json:"rules,omitempty"`
}

// FilesRequest lists a path of the newest backup that matches, or finds a pattern in all backups that match.
type FilesRequest struct {
	Query

	Path []byte `json:"path"`
}

// File is a file, directory or other entry of a backup.
type File struct {
	// Path starts at the volume's root. Control characters, and bytes that are not UTF-8, are written as \xNN.
	Path     string        `json:"path"`
	Type     string        `json:"type"`
	Size     storage.Bytes `json:"size"`
	Mode     string        `json:"mode"`
	UID      int           `json:"uid"`
	GID      int           `json:"gid"`
	Modified time.Time     `json:"modified"`

	Backup     string    `json:"backup"` // its ID
	BackupTime time.Time `json:"backup_time"`
	Volume     string    `json:"volume"`
	Target     string    `json:"target"`
}

// TestRequest tests a target.
type TestRequest struct {
	Target string `json:"target"`
	Full   bool   `json:"full,omitempty"`
	// EachBackup makes a test that finds damage name the backups that cannot be restored.
	EachBackup bool `json:"each_backup,omitempty"`
}

// Tested is the result of a test that found no damage.
type Tested struct {
	Target  string `json:"target"`
	Percent int    `json:"percent"` // of the data that was read
	Volumes int    `json:"volumes"`
	Files   int    `json:"files"` // that were restored and compared
}
