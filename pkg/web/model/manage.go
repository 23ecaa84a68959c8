package model

import (
	"encoding/json"
	"path"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// The verbs that manage volumes, backups, shares and machines, with the fields of Action that they use.
const (
	MountVolume   Verb = "mount-volume"   // Volume
	UnmountVolume Verb = "unmount-volume" // Volume
	DeleteVolume  Verb = "delete-volume"  // Volume, Confirmation

	DeleteSnapshot Verb = "delete-snapshot" // From, Confirmation
	RollBack       Verb = "roll-back"       // From, Confirmation
	RestoreVolume  Verb = "restore-volume"  // From, Name
	RestoreFiles   Verb = "restore-files"   // From, Paths, Volume

	AddBackupTarget    Verb = "add-backup-target"    // Name, Server
	RemoveBackupTarget Verb = "remove-backup-target" // From.Target, Confirmation
	SetSchedule        Verb = "set-schedule"         // Volume, Schedule, From.Target, Seen
	BackUp             Verb = "back-up"              // Volume, or Name for a bucket; From.Target
	TestBackups        Verb = "test-backups"         // From.Target
	DeleteBackup       Verb = "delete-backup"        // From, Confirmation

	RunMirror     Verb = "run-mirror"     // Name
	CompareMirror Verb = "compare-mirror" // Name
	PromoteMirror Verb = "promote-mirror" // Name, Confirmation, Approval
	ForceMirror   Verb = "force-mirror"   // Name, Confirmation, Approval

	AddShare         Verb = "add-share"          // Name, Share, and Volume or Size
	ChangeShare      Verb = "change-share"       // Name, Share, Seen
	RemoveShare      Verb = "remove-share"       // Name, Share.Protocol, Force
	AddShareUser     Verb = "add-share-user"     // Name, Password
	SetSharePassword Verb = "set-share-password" // Name, Password
	RemoveShareUser  Verb = "remove-share-user"  // Name
	AddShareGroup    Verb = "add-share-group"    // Name, Share.SMB.Write as the members
	SetShareGroup    Verb = "set-share-group"    // Name, Share.SMB.Write as the members, Seen
	RemoveShareGroup Verb = "remove-share-group" // Name, Seen
	PrepareShare     Verb = "prepare-share"      // Name, Stop

	AddTarget    Verb = "add-target"    // Name, Server
	ChangeTarget Verb = "change-target" // Name, Server without the secrets that stay, Seen
	RemoveTarget Verb = "remove-target" // Name

	CancelInvitation Verb = "cancel-invitation" // Name
	StartMaintenance Verb = "start-maintenance" // Node, Name as the reason, Stop
	EndMaintenance   Verb = "end-maintenance"   // Node

	CreateBucket     Verb = "create-bucket"      // Name, Owner, Keep for versions
	DeleteBucket     Verb = "delete-bucket"      // Name, Confirmation
	AddBucketUser    Verb = "add-bucket-user"    // Name
	RotateBucketKey  Verb = "rotate-bucket-key"  // Name, Keep for the old keys, Seen
	RevokeBucketKey  Verb = "revoke-bucket-key"  // Name, KeyID, Confirmation
	RemoveBucketUser Verb = "remove-bucket-user" // Name, Confirmation

	RepeatJob Verb = "repeat-job" // Job
	CancelJob Verb = "cancel-job" // Job; it dismisses one that is not running
)

// IsBasic reports whether every administrator's login may use a verb. The others need a recent login.
func (v Verb) IsBasic() bool {
	return slices.Contains([]Verb{
		Approve, Pause, Resume, Cancel, PlanStack, PlanAdd, PlanReplace, PlanOSD, PlanBalance, Locate, Label, CreateVolume, GrowVolume,
		SnapshotVolume, TestTarget, EndSessions, RememberBrowser, RenewBrowser, ForgetBrowser, PlanNewDisk,
	}, v)
}

// MountRoot is the directory below which the page mounts volumes.
const MountRoot = "/mnt/volumes"

// Place is a path in a snapshot, or in a backup on a target.
type Place struct {
	Snapshot string `json:"snapshot,omitempty"` // its ID
	Target   string `json:"target,omitempty"`
	Backup   string `json:"backup,omitempty"` // its ID
	Path     Bytes  `json:"path,omitempty"`
}

// Bytes is a text that need not be UTF-8, such as a file's name.
type Bytes string

// MarshalJSON implements json.Marshaler.
func (b Bytes) MarshalJSON() ([]byte, error) { return json.Marshal([]byte(b)) }

// UnmarshalJSON implements json.Unmarshaler.
func (b *Bytes) UnmarshalJSON(text []byte) error {
	var data []byte
	err := json.Unmarshal(text, &data)
	*b = Bytes(data)
	return err
}

// Secret is a text that is sent as it is, but never printed.
type Secret string

func (Secret) String() string { return "[secret]" }

// Reveal returns the text.
func (s Secret) Reveal() string { return string(s) }

// Schedule has rules such as "daily=7,weekly=4", and the time of day of backups, which may be empty. In an Action, an empty rule stays as
// it is, and so does a time that is nil.
type Schedule struct {
	Snapshots string  `json:"snapshots"`
	Backups   string  `json:"backups"`
	At        *string `json:"at,omitempty"`
}

// Server describes a new target for backups or notifications.
type Server struct {
	// Kind is directory, usb, s3 or rest for backups, and a type of `holdfast notify add` for notifications.
	Kind    string `json:"kind"`
	Address Secret `json:"address"` // a webhook's URL is secret; for a USB disk, the UUID of its file system
	Login   string `json:"login,omitempty"`
	Key     Secret `json:"key,omitempty"` // the login's password, or a token
	Region  string `json:"region,omitempty"`

	From        string   `json:"from,omitempty"`
	To          []string `json:"to,omitempty"`
	Unencrypted bool     `json:"unencrypted,omitempty"`
}

// ShareAccess has the settings of one protocol of a share.
type ShareAccess struct {
	Protocol share.Protocol  `json:"protocol"`
	SMB      share.SMBAccess `json:"smb,omitzero"`
	Networks []string        `json:"networks,omitempty"`
	ReadOnly bool            `json:"read_only,omitempty"`
}

// Share is one protocol of a share.
type Share struct {
	shareapi.Endpoint
	Namespace string `json:"namespace,omitempty"`
	Host      string `json:"host,omitempty"`
}

// Title returns the name, with the namespace on Kubernetes.
func (s Share) Title() string { return path.Join(s.Namespace, s.Name) }

// BackupTarget is a place for backups.
type BackupTarget struct {
	Name     string `json:"name"`
	Location string `json:"location"`
	// Elsewhere names the only machine that can reach the target, unless that is this one.
	Elsewhere  string `json:"elsewhere,omitempty"`
	Incomplete bool   `json:"incomplete,omitempty"`
	Local      bool   `json:"local,omitempty"` // it is stored in this cluster, or on the system disk
	AppendOnly bool   `json:"append_only,omitempty"`
	HadBackups bool   `json:"had_backups,omitempty"` // when it was added
	// USB is set for a disk that Holdfast mounts, and Mounted while it must not be unplugged.
	USB     bool `json:"usb,omitempty"`
	Mounted bool `json:"mounted,omitempty"`
	// Free is the free space of a disk when it was last used.
	Free *storage.Bytes `json:"free_bytes,omitempty"`
}

// Job is an action that continues in the background.
type Job struct {
	ID   string `json:"id"`
	Verb Verb   `json:"verb"`
	// Args are the values in the Title, and Outcome those in the Summary, for their translation.
	Args    []string `json:"args,omitempty"`
	Outcome []string `json:"outcome,omitempty"`
	From    Place    `json:"from,omitzero"` // as in the Action, without the path
	// Destroys is set if a repetition needs a new confirmation, and RunsToEnd if the job cannot be cancelled.
	Destroys  bool `json:"destroys,omitempty"`
	RunsToEnd bool `json:"runs_to_end,omitempty"`
	// Cancelled is set from the request on. Interrupted means that the supervisor or the machine has stopped.
	Cancelled   bool `json:"cancelled,omitempty"`
	Interrupted bool `json:"interrupted,omitempty"`
	// Class is the class of the Error; see ClassOf.
	Class string       `json:"class,omitempty"`
	Steps []fault.Step `json:"steps,omitempty"`

	Title    string    `json:"title"`
	User     string    `json:"user"`
	Volume   string    `json:"volume,omitempty"` // as in the Action
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished,omitzero"`
	Progress string    `json:"progress,omitempty"`
	Error    string    `json:"error,omitempty"`
	Summary  string    `json:"summary,omitempty"`
	Warnings []string  `json:"warnings,omitempty"`
}

// IsUnfinished reports whether a job has ended without doing its work.
func (j Job) IsUnfinished() bool {
	return !j.Finished.IsZero() && (j.Error != "" || j.Cancelled || j.Interrupted)
}

// Maintenance is the state of a node. Why is "" unless the node is in maintenance.
type Maintenance struct {
	Node string `json:"node"`
	Why  string `json:"why,omitempty"`
}

// Destroys reports whether a verb has a Loss that the user must confirm.
func (v Verb) Destroys() bool {
	return slices.Contains([]Verb{
		DeleteVolume, DeleteSnapshot, RollBack, RemoveBackupTarget, DeleteBackup, DeleteBucket, RemoveBucketUser, RevokeBucketKey,
		RemoveAccount, PromoteMirror, ForceMirror,
	}, v)
}
