package machineapi

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

// The calls of `holdfast keys rotate`, which a cluster of one machine serves too.
const (
	// RotateKeys gives Ceph new keys. The supervisors of all machines restart afterwards.
	RotateKeys jsonrpc.Method[RotationRequest, RotationPlan] = "/v1/rotation/start"
	// FollowRotation returns the progress of the rotation with an ID.
	FollowRotation jsonrpc.Method[string, RotationProgress] = "/v1/rotation/progress"
	// DismissRotation removes the proposal to replace the keys, and returns the machines that it named.
	DismissRotation jsonrpc.Method[jsonrpc.None, []string] = "/v1/rotation/dismiss"
)

// RotationIsStarting is part of the error of RotateKeys while an earlier call has not returned yet.
const RotationIsStarting = "another key rotation is starting"

// RotationRequest requests new keys.
type RotationRequest struct {
	DryRun  bool `json:"dry_run,omitempty"`
	Remount bool `json:"remount,omitempty"` // unmount the volumes that are in use, and mount them again afterwards
}

// RotationPlan lists who is affected by a rotation.
type RotationPlan struct {
	// ID is set once Ceph has the new keys. The lists are empty if an earlier request has got that far.
	ID        string   `json:"id,omitempty"`
	Machines  []string `json:"machines,omitempty"`
	Mounted   []string `json:"mounted,omitempty"`   // as MACHINE: PATH
	Clients   []string `json:"clients,omitempty"`   // they need a new file
	Users     []string `json:"users,omitempty"`     // the Ceph users that Holdfast has not created
	Connected []string `json:"connected,omitempty"` // the connections from machines that are not members, as USER from IP
	// ShareClients describes the connections to SMB and NFS shares, which are interrupted.
	ShareClients []string `json:"share_clients,omitempty"`
	// ReplacesMemberKeys is always true. The CLI of clusterversion.Oldest warns without it.
	ReplacesMemberKeys bool `json:"replaces_member_keys,omitempty"`
}

// RotationProgress is the state of a rotation on all machines.
type RotationProgress struct {
	Done  bool     `json:"done"`
	Waits []string `json:"waits,omitempty"`
	// MissingMounts describes the volumes that are not mounted again yet. The machines keep trying.
	MissingMounts []string `json:"missing_mounts,omitempty"`
	// MissingShares describes the shares that do not respond again yet.
	MissingShares []string `json:"missing_shares,omitempty"`
	// TicketsExpire is when Ceph refuses the tickets that were issued for an old key, or created from a stolen monitor's store.
	TicketsExpire time.Time `json:"tickets_expire,omitzero"`
}

// ConfirmSaved records that the last key export and the passwords of the backup targets are stored elsewhere. It returns the names of
// those that were not confirmed before.
const ConfirmSaved jsonrpc.Method[ConfirmRequest, []string] = "/v1/keys/confirm"

// ConfirmRequest is the request of ConfirmSaved.
type ConfirmRequest struct {
	DryRun bool `json:"dry_run,omitempty"`
}

// FindUnsaved checks which secrets would be lost with the data directory. Unlike the status, it uses no earlier result.
const FindUnsaved jsonrpc.Method[jsonrpc.None, Unsaved] = "/v1/keys/unsaved"

// Unsaved is the response of FindUnsaved.
type Unsaved struct {
	// EncryptedData is set if no export has the keys of some encrypted volumes or OSDs.
	EncryptedData bool `json:"encrypted_data,omitempty"`
	// Targets are the backup targets whose passwords the user has not confirmed as stored elsewhere.
	Targets []string `json:"targets,omitempty"`
}

// DeleteRescueCopies deletes the directories in which rescues have kept the earlier keys and monitors, and returns them. It refuses unless
// all encrypted volumes and OSDs open without them.
const DeleteRescueCopies jsonrpc.Method[RescueCopiesRequest, []string] = "/v1/rescue/delete-copies"

// RescueCopiesRequest is the request of DeleteRescueCopies.
type RescueCopiesRequest struct {
	DryRun bool `json:"dry_run,omitempty"`
}
