package model

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
)

// Backend provides all the operations that the web page can perform on a cluster.
type Backend interface {
	Reader
	// Overview returns within a few seconds. A part that cannot be read in time is marked in the Sources.
	Overview(ctx context.Context) (Overview, error)
	// Act performs an action. An error is a message for the user.
	Act(ctx context.Context, a Action) (Result, error)
}

// Verb is a kind of action. Only an approved plan can overwrite a disk, and a verb that deletes data needs a Confirmation.
type Verb string

// The verbs, with the fields of Action that they use.
const (
	Approve Verb = "approve" // Plan, Typed
	Pause   Verb = "pause"   // Plan
	Resume  Verb = "resume"  // Plan
	Cancel  Verb = "cancel"  // Plan

	PlanStack   Verb = agentapi.PlanStack   // Node, Name, Disks, Tolerance
	PlanAdd     Verb = agentapi.PlanAdd     // Node, Name, Disks
	PlanReplace Verb = agentapi.PlanReplace // Node, Name, Old, Disks
	PlanOSD     Verb = agentapi.PlanOSD     // Node, Disks
	PlanNewDisk Verb = agentapi.PlanNewDisk // Node, OSD, Disks
	PlanFormat  Verb = agentapi.PlanFormat  // Node, Disks
	PlanBalance Verb = "plan-balance"

	Locate Verb = agentapi.Locate // Node, Disks
	Label  Verb = "label"         // Node, Disks, Name, Seen

	CreateVolume   Verb = "create-volume"   // Name, Size, Shared
	GrowVolume     Verb = "grow-volume"     // Volume, Size
	SnapshotVolume Verb = "snapshot-volume" // Volume, Name

	TestTarget  Verb = "test-target" // Name
	EndSessions Verb = "end-sessions"

	RememberBrowser Verb = "remember-browser" // Browser
	RenewBrowser    Verb = "renew-browser"    // Browser.ID
	ForgetBrowser   Verb = "forget-browser"   // Browser.ID
)

// Action is a user's request.
type Action struct {
	Verb Verb   `json:"verb"`
	User string `json:"user"`

	Plan plan.ID `json:"plan,omitempty"`
	// Typed holds the text that the user typed to confirm each disk that the plan puts at risk (see Stakes).
	Typed     map[plan.DiskID]string `json:"typed,omitempty"`
	Node      string                 `json:"node,omitempty"`
	Disks     []storage.DiskID       `json:"disks,omitempty"`
	Old       string                 `json:"old,omitempty"`
	Name      string                 `json:"name,omitempty"`
	Tolerance int                    `json:"tolerance,omitempty"`
	Volume    string                 `json:"volume,omitempty"` // see Volume.LinkID
	Size      storage.Bytes          `json:"size_bytes,omitempty"`
	Shared    bool                   `json:"shared,omitempty"`
	Browser   Browser                `json:"browser,omitzero"`

	Confirmation string      `json:"confirmation,omitempty"` // see Loss
	Approval     string      `json:"approval,omitempty"`     // see Loss
	From         Place       `json:"from,omitzero"`
	Schedule     Schedule    `json:"schedule,omitzero"`
	Server       Server      `json:"server,omitzero"`
	Share        ShareAccess `json:"share,omitzero"`
	Password     Secret      `json:"password,omitempty"` // of a user, or of an existing repository
	Force        bool        `json:"force,omitempty"`
	Stop         bool        `json:"stop,omitempty"`

	// Seen has the settings that the form showed. An action that edits them is refused if they have changed since.
	Seen  Settings `json:"seen,omitempty"`
	Job   string   `json:"job,omitempty"`
	OSD   int      `json:"osd,omitempty"`
	Paths []Bytes  `json:"paths,omitempty"` // in From; if there are none, From.Path applies
	Owner string   `json:"owner,omitempty"` // of a bucket
	KeyID string   `json:"key_id,omitempty"`
	Keep  bool     `json:"keep,omitempty"`
	Role  Role     `json:"role,omitempty"`
	Login Login    `json:"login,omitzero"`
	// IsRepeat is set by the backend if the action repeats a Job, whose remains may exist.
	IsRepeat bool `json:"-"`
}

// Result is the outcome of a successful action.
type Result struct {
	// Plan is the plan that the action proposed.
	Plan plan.ID `json:"plan,omitempty"`
	// Located names the method by which the disk's location is shown (see package enclosure).
	Located string `json:"located,omitempty"`
	// Started means that the action continues as a Job.
	Started  bool     `json:"started,omitempty"`
	Summary  string   `json:"summary,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Unconfirmed is set if nothing was done, because the user must first accept the Warnings. It is the Confirmation that does so.
	Unconfirmed string `json:"unconfirmed,omitempty"`
	// Password and Location belong to a new repository.
	Password Secret `json:"password,omitempty"`
	Location string `json:"location,omitempty"`
	// Args are the values in the Summary, for its translation.
	Args []string `json:"args,omitempty"`
	// Changed is set if nothing was done, because the settings differ from Action.Seen. It has the present ones.
	Changed Settings `json:"changed,omitempty"`

	// Account is the account that has logged in, or has changed its own login.
	Account       *Account   `json:"account,omitempty"`
	Enrolment     *Enrolment `json:"enrolment,omitempty"`
	RecoveryCodes []Secret   `json:"recovery_codes,omitempty"`
	Key           *BucketKey `json:"key,omitempty"`
}

// HasSecret reports whether a result has something that is shown only once.
func (r Result) HasSecret() bool {
	return r.Password != "" || len(r.RecoveryCodes) > 0 || r.Key != nil
}
