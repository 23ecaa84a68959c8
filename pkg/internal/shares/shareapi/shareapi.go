// Package shareapi has the CLI's calls about shares. It must not import the supervisor or a server.
package shareapi

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/internal/machines/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// The calls. A change returns once the servers have applied it, or after a time limit, with the status at that time.
const (
	List        peer.Method[peer.None, Overview]       = "/v1/shares/list"
	Add         peer.Method[AddRequest, Overview]      = "/v1/shares/add"
	Remove      peer.Method[RemoveRequest, Overview]   = "/v1/shares/remove"
	SetAddress  peer.Method[AddressRequest, Overview]  = "/v1/shares/address"
	ListUsers   peer.Method[peer.None, []User]         = "/v1/shares/users/list"
	SetPassword peer.Method[PasswordRequest, Overview] = "/v1/shares/users/password" //nolint:gosec // a path
	RemoveUser  peer.Method[UserRequest, Overview]     = "/v1/shares/users/remove"
)

// AddRequest adds a share, or replaces the settings of some of its protocols.
type AddRequest struct {
	Name   string           `json:"name"`
	Volume string           `json:"volume,omitempty"` // by default, the volume of the existing share, or else Name
	Size   storage.Bytes    `json:"size,omitempty"`   // if set, a missing volume is created
	SMB    *share.SMBAccess `json:"smb,omitempty"`
	NFS    *share.NFSAccess `json:"nfs,omitempty"`
	DryRun bool             `json:"dry_run,omitempty"`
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
}

// Endpoint is one protocol of a share.
type Endpoint struct {
	Name     string           `json:"name"`
	Volume   string           `json:"volume"`
	Protocol share.Protocol   `json:"protocol"`
	SMB      *share.SMBAccess `json:"smb,omitempty"`
	NFS      *share.NFSAccess `json:"nfs,omitempty"`
	share.Status
}

// Of returns the endpoints of a share. An empty name selects all shares, and an empty protocol both protocols.
func (o Overview) Of(name string, p share.Protocol) []Endpoint {
	return slices.DeleteFunc(slices.Clone(o.Shares), func(e Endpoint) bool {
		return name != "" && !strings.EqualFold(e.Name, name) || p != "" && e.Protocol != p
	})
}
