// Package shareapi has the CLI's calls about shares. It must not import the supervisor or a server.
package shareapi

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// The calls. A change returns once the servers have applied it, or after a time limit, with the status at that time.
const (
	List         jsonrpc.Method[jsonrpc.None, Overview]    = "/v1/shares/list"
	Add          jsonrpc.Method[AddRequest, Overview]      = "/v1/shares/add"
	Remove       jsonrpc.Method[RemoveRequest, Overview]   = "/v1/shares/remove"
	SetAddress   jsonrpc.Method[AddressRequest, Overview]  = "/v1/shares/address"
	ListUsers    jsonrpc.Method[jsonrpc.None, []User]      = "/v1/shares/users/list"
	SetPassword  jsonrpc.Method[PasswordRequest, Overview] = "/v1/shares/users/password" //nolint:gosec // a path
	RemoveUser   jsonrpc.Method[UserRequest, Overview]     = "/v1/shares/users/remove"
	ListGroups   jsonrpc.Method[jsonrpc.None, []Group]     = "/v1/shares/groups/list"
	ChangeGroup  jsonrpc.Method[GroupRequest, Overview]    = "/v1/shares/groups/change"
	ChangeRights jsonrpc.Method[RightsRequest, Overview]   = "/v1/shares/rights"
	Prepare      jsonrpc.Method[PrepareRequest, Overview]  = "/v1/shares/prepare"
	Restore      jsonrpc.Method[RestoreRequest, Overview]  = "/v1/shares/restore"
	// CheckRestore returns the refusal that Restore would, for a volume that exists.
	CheckRestore jsonrpc.Method[RestoreRequest, Overview] = "/v1/shares/check-restore"
	// Pause disconnects a share's clients and releases its volume. The share returns with Resume, or if no Pause has come for PauseLimit.
	Pause  jsonrpc.Method[PauseRequest, Overview] = "/v1/shares/pause"
	Resume jsonrpc.Method[PauseRequest, Overview] = "/v1/shares/resume"
)

// PauseLimit is how long a share stays paused after its command was killed.
const PauseLimit = time.Minute

// PauseRequest names a share.
type PauseRequest struct {
	Name      string `json:"name"`
	IsRenewal bool   `json:"is_renewal,omitempty"` // it starts no pause
}

// GroupRequest adds users to a group, which it creates if necessary. With Remove, it removes the users, or without any the group.
type GroupRequest struct {
	Name    string   `json:"name"`
	Users   []string `json:"users,omitempty"`
	Remove  bool     `json:"remove,omitempty"`
	Replace bool     `json:"replace,omitempty"` // the users become the only members
	IsNew   bool     `json:"new,omitempty"`     // the group must not exist
	DryRun  bool     `json:"dry_run,omitempty"`
}

// Group is a group with the names of its shares.
type Group struct {
	share.UserGroup
	Write []string `json:"write"`
	Read  []string `json:"read"`
}

// RightsRequest either grants or revokes the rights of some users and groups to an SMB share. All others keep theirs.
type RightsRequest struct {
	Name   string   `json:"name"`
	Write  []string `json:"write,omitempty"`
	Read   []string `json:"read,omitempty"`
	Revoke []string `json:"revoke,omitempty"`
	DryRun bool     `json:"dry_run,omitempty"`
}

// PrepareRequest sets share.Share.Prepare.
type PrepareRequest struct {
	Name   string `json:"name"`
	Stop   bool   `json:"stop,omitempty"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// RestoreRequest shares a restored volume as its backup describes.
type RestoreRequest struct {
	Volume string            `json:"volume"`
	Share  share.Description `json:"share"`
}

// AddRequest adds a share, or replaces the settings of some of its protocols.
type AddRequest struct {
	Name   string           `json:"name"`
	Volume string           `json:"volume,omitempty"` // by default, the volume of the existing share, or else Name
	Size   storage.Bytes    `json:"size,omitempty"`   // if set, a missing volume is created
	SMB    *share.SMBAccess `json:"smb,omitempty"`
	NFS    *share.NFSAccess `json:"nfs,omitempty"`
	DryRun bool             `json:"dry_run,omitempty"`
	// KeepFiles keeps a new share from preparing an empty volume, and from opening its top directory to the SMB writers.
	KeepFiles bool `json:"keep_files,omitempty"`
	// IgnorePorts lets a dry run pass although another server has a port, because the command would stop that one.
	IgnorePorts bool `json:"ignore_ports,omitempty"`
}

// RemoveRequest removes a share, or only one of its protocols.
type RemoveRequest struct {
	Name     string         `json:"name"`
	Protocol share.Protocol `json:"protocol,omitempty"`
	Force    bool           `json:"force,omitempty"` // disconnect the clients
	DryRun   bool           `json:"dry_run,omitempty"`
}

// AddressRequest sets the shares' address. The zero address removes it.
type AddressRequest struct {
	Address netip.Prefix `json:"address,omitzero"`
	Force   bool         `json:"force,omitempty"` // disconnect the clients
	DryRun  bool         `json:"dry_run,omitempty"`
}

// UserRequest names a user.
type UserRequest struct {
	Name   string `json:"name"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// PasswordRequest sets the password of a user.
type PasswordRequest struct {
	UserRequest
	IsNew bool   `json:"is_new,omitempty"`
	Hash  string `json:"hash,omitempty"` // see share.HashPassword; a dry run needs none
}

// User is a user with the names of its shares.
type User struct {
	share.User
	HasPassword bool     `json:"has_password"`
	Write       []string `json:"write"`
	Read        []string `json:"read"`
}

// Overview describes all shares.
type Overview struct {
	// Earlier has the settings of a share before Add.
	Earlier []Endpoint `json:"earlier,omitempty"`

	Address  netip.Prefix `json:"address,omitzero"`
	Machine  string       `json:"machine,omitempty"`  // the machine that serves the shares
	Host     string       `json:"host,omitempty"`     // the IP address to which clients connect
	Standbys []string     `json:"standbys,omitempty"` // the machines that can take over
	// IsCurrent is false if a server may still use earlier settings.
	IsCurrent bool       `json:"is_current"`
	Shares    []Endpoint `json:"shares"`
	Notes     []string   `json:"notes,omitempty"`
	// Warnings describes the harm of a change. A dry run has those that need a confirmation.
	Warnings []string `json:"warnings,omitempty"`
}

// Endpoint is one protocol of a share.
type Endpoint struct {
	Name     string           `json:"name"`
	Volume   string           `json:"volume"`
	Protocol share.Protocol   `json:"protocol"`
	SMB      *share.SMBAccess `json:"smb,omitempty"`
	NFS      *share.NFSAccess `json:"nfs,omitempty"`
	// Rights resolves the groups of SMB.
	Rights []share.Right `json:"rights,omitempty"`
	// Login is one of the SMB users, for the examples.
	Login string `json:"login,omitempty"`
	share.Status
}

// Of returns the endpoints of a share. An empty name selects all shares, and an empty protocol both protocols.
func (o Overview) Of(name string, p share.Protocol) []Endpoint {
	return slices.DeleteFunc(slices.Clone(o.Shares), func(e Endpoint) bool {
		return name != "" && !strings.EqualFold(e.Name, name) || p != "" && e.Protocol != p
	})
}

// OfVolume returns the endpoints of a volume's share.
func (o Overview) OfVolume(name string) []Endpoint {
	return slices.DeleteFunc(slices.Clone(o.Shares), func(e Endpoint) bool { return e.Volume != name })
}

// Connections has a line for each share that has clients, or may have some.
func (o Overview) Connections() (lines []string) {
	for _, e := range o.Shares {
		switch {
		case len(e.Clients) > 0:
			lines = append(lines, fmt.Sprintf("share %s (%s): %s", e.Name, e.Protocol, strings.Join(e.Clients, ", ")))
		case e.Clients == nil:
			lines = append(lines, fmt.Sprintf("share %s (%s): its clients are unknown", e.Name, e.Protocol))
		}
	}
	return lines
}
