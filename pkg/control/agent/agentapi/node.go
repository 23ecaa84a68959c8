package agentapi

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// Node is an agent's report on its machine.
type Node struct {
	Name   string         `json:"name"`
	Disks  []Disk         `json:"disks"`
	Stacks []Stack        `json:"stacks,omitempty"`
	Checks []health.Check `json:"checks,omitempty"`
	// Plans is set only by an agent without coordinators.
	Plans []PlanReport `json:"plans,omitempty"`
	// Partial means that the agent has not examined all disks and arrays yet, so checks may be missing.
	Partial bool `json:"partial,omitempty"`
	// SilentSince is set if the agent has stopped reporting. The other fields are from that time.
	SilentSince time.Time `json:"silent_since,omitzero"`
}

// Disk is a disk of a node.
type Disk struct {
	ID     storage.DiskID `json:"id"`     // "" if the disk has no identifier
	Device string         `json:"device"` // the current kernel name
	Serial string         `json:"serial,omitempty"`
	WWN    string         `json:"wwn,omitempty"`
	Model  string         `json:"model,omitempty"`
	Bay    string         `json:"bay,omitempty"`   // the slot that the enclosure reports
	Path   string         `json:"path,omitempty"`  // the name in /dev/disk/by-path
	Label  string         `json:"label,omitempty"` // the name that a user gave it
	Size   storage.Bytes  `json:"size_bytes"`
	SSD    bool           `json:"ssd,omitempty"`
	// Missing means that a stack or an OSD needs the disk, but the node does not have it.
	Missing bool `json:"missing,omitempty"`
	// Dead means that an OSD's disk is connected, but has lost its size or cannot be read.
	Dead bool `json:"dead,omitempty"`
	// Retired means that the disk has failed, and its OSD was removed or got another disk.
	Retired bool `json:"retired,omitempty"`

	Health      smart.State `json:"health"`
	Concerns    []string    `json:"concerns,omitempty"`
	Temperature int64       `json:"temperature_celsius,omitempty"`
	Hours       int64       `json:"power_on_hours,omitempty"`

	OSDs  []int  `json:"osds,omitempty"`
	Stack string `json:"stack,omitempty"`
	// Reasons explain why the disk is not free.
	Reasons []string `json:"reasons,omitempty"`
	// Wipeable is set if the disk is not in use, and Holdfast can describe its contents.
	Wipeable bool `json:"wipeable,omitempty"`
}

// Free reports whether a plan may use the disk.
func (d Disk) Free() bool { return len(d.Reasons) == 0 && !d.Missing && !d.Dead && !d.Retired }

// Disk returns the disk that has the given name in a plan or a layout.
func (n Node) Disk(name string) (Disk, bool) {
	for _, is := range []func(Disk) bool{
		func(d Disk) bool { return string(d.ID) == name },
		func(d Disk) bool { return d.Serial == name || d.WWN == name },
	} {
		if i := slices.IndexFunc(n.Disks, is); i >= 0 && name != "" {
			return n.Disks[i], true
		}
	}
	return Disk{}, false
}

// Stack is a storage stack. While a plan changes the stack, Layout is the plan's target.
type Stack struct {
	Name   string        `json:"name"`
	Layout layout.Layout `json:"layout"`
	// PlanReport is the last plan that changed the stack, and Earlier is the layout that this plan started from.
	Plan    plan.ID       `json:"plan"`
	Earlier layout.Layout `json:"earlier"`
	// Capacity is the size of the arrays that are running.
	Capacity storage.Bytes `json:"capacity_bytes"`
	// Survives counts how many more disks may fail. It is -1 if an array is not running.
	Survives int           `json:"survives"`
	Degraded bool          `json:"degraded,omitempty"`
	Mount    string        `json:"mount,omitempty"`
	OSD      bool          `json:"osd,omitempty"`
	Used     storage.Bytes `json:"used_bytes,omitempty"` // the used space of the mounted file system
	Size     storage.Bytes `json:"size_bytes,omitempty"` // the size of the mounted file system; 0 if it is not mounted
}

// PlanReport is a plan with its progress.
type PlanReport struct {
	ID      plan.ID    `json:"id"`
	Node    string     `json:"node,omitempty"`
	Subject string     `json:"subject"`
	What    string     `json:"what"`
	Phase   plan.Phase `json:"phase"`
	// Over is set if the plan can no longer run. It is not set for a cancelled plan that has already made changes, because that plan can be
	// resumed.
	Over bool `json:"over,omitempty"`
	// Body holds the plan without the arguments of its steps. It is nil for a plan that finished long ago.
	Body       *plan.Plan      `json:"body,omitempty"`
	Status     executor.Status `json:"status"`
	Changed    time.Time       `json:"changed"` // when it was proposed, approved or finished
	ApprovedBy string          `json:"approved_by,omitempty"`
	PausedWhy  string          `json:"paused_why,omitempty"`
	// Superseded gives the reason why another plan replaced this one.
	Superseded string `json:"superseded,omitempty"`
	// Approval is set if the plan cannot be approved on the web page. It tells the user how to approve the plan instead.
	Approval string `json:"approval,omitempty"`
	// Local means that an agent without coordinators manages the plan.
	Local bool `json:"local,omitempty"`
}

// FormattedDisk returns the disk of a plan that formats one for backups.
func (p PlanReport) FormattedDisk() (storage.DiskID, bool) {
	id, formats := strings.CutPrefix(p.Subject, "backup-disk ")
	return storage.DiskID(id), formats
}

// Brief returns a plan without the arguments of its steps, which the page does not show and which can be large.
func Brief(p plan.Plan) *plan.Plan {
	p.Steps = slices.Clone(p.Steps)
	for i := range p.Steps {
		p.Steps[i].Args = nil
	}
	if !strings.HasPrefix(p.Subject, "stack ") {
		p.State = nil
	}
	return &p
}
