// Package machineapi lists the calls with which the CLI manages a cluster of several machines. The local supervisor serves them on its
// socket.
package machineapi

import (
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// The calls.
const (
	// EnableJoining prepares a cluster of one machine for more. Unless it is a dry run, the supervisor restarts afterwards.
	EnableJoining jsonrpc.Method[EnableJoiningRequest, AddressChange] = "/v1/machines/share"
	// Invite creates a token.
	Invite jsonrpc.Method[InviteRequest, Invitation] = "/v1/machines/invite"
	// Invitations lists or cancels the open invitations.
	Invitations jsonrpc.Method[InvitationsRequest, []statusapi.OpenInvitation] = "/v1/machines/invitations"
	// List returns the machines. It needs no quorum.
	List jsonrpc.Method[jsonrpc.None, *statusapi.Machines] = "/v1/machines/list"
	// Maintain requests or ends a maintenance during which a machine's Ceph daemons are stopped.
	Maintain jsonrpc.Method[MaintainRequest, jsonrpc.None] = "/v1/machines/maintain"
	// Leave starts to move the data and the daemons off this machine.
	Leave jsonrpc.Method[ChangeRequest, Change] = "/v1/machines/leave"
	// Remove starts the removal of a dead machine.
	Remove jsonrpc.Method[ChangeRequest, Change] = "/v1/machines/remove"
	// Rescue makes this machine's monitor the only one.
	Rescue jsonrpc.Method[ChangeRequest, Change] = "/v1/machines/rescue"
	// Upgrade restarts the next daemons that run an outdated Ceph. The caller repeats it until it is done.
	Upgrade jsonrpc.Method[UpgradeRequest, UpgradeStep] = "/v1/machines/upgrade"
	// Mounted reports that a CephFS volume was mounted. When the cluster has the settings that the mount needs, the call returns the notes
	// about the mount.
	Mounted jsonrpc.Method[MountedRequest, MountNotes] = "/v1/machines/mounted"
)

// MountedRequest names the volume that was mounted.
type MountedRequest struct {
	VolumeID string `json:"volume_id"`
}

// MountNotes has the limits that apply to a new mount.
type MountNotes struct {
	Notes []health.Check `json:"notes,omitempty"`
}

// AgentPath returns the prefix of the paths that the supervisor passes on to the agent of a machine.
func AgentPath(machine string) string { return "/v1/machines/agent/" + machine }

// EnableJoiningRequest is the request of EnableJoining.
type EnableJoiningRequest struct {
	Address string `json:"address,omitempty"` // by default the current one, or instead of loopback that of the machine's network
	DryRun  bool   `json:"dry_run,omitempty"`
}

// AddressChange describes the result of EnableJoining.
type AddressChange struct {
	From      string `json:"from"`
	To        string `json:"to"`
	Interface string `json:"interface,omitempty"`
}

// InviteRequest is the request of Invite.
type InviteRequest struct {
	Valid time.Duration `json:"valid_ns"`
}

// Invitation is the output of `holdfast invite`.
type Invitation struct {
	ID      string    `json:"id,omitempty"` // "" from an older supervisor
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
	Address string    `json:"address"` // IP:PORT at which the new machine reaches the cluster
	// Unencrypted reports that `holdfast network encrypt` is off.
	Unencrypted bool `json:"unencrypted,omitempty"`
}

// AllInvitations stands for the IDs of all open invitations.
const AllInvitations = "all"

// InvitationsRequest selects open invitations.
type InvitationsRequest struct {
	ID     string `json:"id"`
	Cancel bool   `json:"cancel,omitempty"`
}

// MaintainRequest is the request of Maintain.
type MaintainRequest struct {
	Machine string `json:"machine"`
	End     bool   `json:"end,omitempty"`
	Force   bool   `json:"force,omitempty"`
	// SingleCopy allows writes that reach only one copy until the machine is back.
	SingleCopy bool `json:"single_copy,omitempty"`
}

// ChangeRequest asks for a change that needs confirmation. Without the token, the call only describes the change.
type ChangeRequest struct {
	Machine string `json:"machine,omitempty"`
	Token   string `json:"token,omitempty"`
	Cancel  bool   `json:"cancel,omitempty"` // for Leave
}

// Change describes a change that needs confirmation.
type Change struct {
	Machine  string   `json:"machine"`
	Steps    []string `json:"steps"`
	Warnings []string `json:"warnings,omitempty"`
	Token    string   `json:"token,omitempty"`
	Started  bool     `json:"started"`
}

// UpgradeRequest is the request of Upgrade.
type UpgradeRequest struct {
	DryRun bool `json:"dry_run,omitempty"`
	// Pause allows restarts during which volumes wait, because the cluster has no spare monitor or copy.
	Pause bool `json:"pause,omitempty"`
}

// UpgradeStep describes one step of an upgrade.
type UpgradeStep struct {
	Ceph      string   `json:"ceph"`                // the installed version
	Pending   []string `json:"pending"`             // the daemons that still run an outdated program, in the order of their restarts
	Restarted []string `json:"restarted,omitempty"` // the daemons that this call has restarted
	Skipped   []string `json:"skipped,omitempty"`   // the OSDs that are down, and therefore keep their keys
	Waits     string   `json:"waits,omitempty"`
	Done      bool     `json:"done"`

	// Only a dry run sets the following fields.
	Finalizes bool     `json:"finalizes,omitempty"` // after the restarts, the cluster enables the new version's features for good
	NewKeys   []string `json:"new_keys,omitempty"`  // the daemons that then restart with new keys, in that order
	Obstacle  string   `json:"obstacle,omitempty"`  // what the upgrade would have to wait for now
	Pause     string   `json:"pause,omitempty"`     // why a restart would pause the volumes; not checked while there is an obstacle
	// RestoresRanks names the file systems that an upgrade has reduced to one active metadata server, and not restored yet.
	RestoresRanks []string `json:"restores_ranks,omitempty"`
}

// CancellationWarning returns "" unless a machine has used the invitation. command is the start of a command line.
func CancellationWarning(i statusapi.OpenInvitation, command string) string {
	switch {
	case i.UsedBy != "":
		return fmt.Sprintf("%s has already got the cluster's keys with it. To revoke its certificates, run `%s nodes remove %s`",
			i.UsedBy, command, shell.Quote(i.UsedBy))
	case i.Used:
		return "A machine that is no longer listed has already got the cluster's keys with it. Cancelling revokes its " +
			"certificates, but not those keys: wipe its system disk"
	}
	return ""
}
