// Package share describes SMB and NFS shares of CephFS volumes, and their users.
//
// Invariant: no text in a Config that passes Check has a special meaning in the configuration of Samba, NFS-Ganesha or Ceph.
//
// It reads no files and uses no network.
//
// Its subfolders store the shares and run their servers, for machines and for Kubernetes.
package share

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Node is the ID under which a shared volume is published, whichever machine serves it. No machine can have this name.
const Node = "hf1:(share)"

// Protocol is SMB or NFS.
type Protocol string

// The protocols.
const (
	SMB Protocol = "SMB"
	NFS Protocol = "NFS"
)

// Port returns the protocol's TCP port.
func (p Protocol) Port() uint16 { return map[Protocol]uint16{SMB: SMBPort, NFS: NFSPort}[p] }

// The ports of the protocols.
const (
	SMBPort = 445
	NFSPort = 2049
)

// ID identifies a share. It is part of NFS file handles, so it never changes and is never reused.
type ID uint16

// AllShares is the ID of no share. It marks a Ceph client that works for all.
const AllShares ID = 1<<16 - 1

// Share offers a volume by one protocol or both. A share without a protocol is being removed.
type Share struct {
	ID     ID         `json:"id"`
	Name   string     `json:"name"`
	Volume Volume     `json:"volume"`
	SMB    *SMBAccess `json:"smb,omitempty"`
	NFS    *NFSAccess `json:"nfs,omitempty"`
	// Prepare is the administrator's choice whether the server lets the SMB writers change all files, by changing their ACLs.
	Prepare *bool `json:"prepare,omitempty"`
	// Default applies while Prepare is nil, and opens no private file.
	Default Default `json:"default,omitempty"`
	// HasRawNames is set by the holder while a file's name is not UTF-8. Samba then replaces no characters; see smbfiles.Mappings.
	HasRawNames bool `json:"has_raw_names,omitempty"`
}

// Default is the treatment of a share's files until the administrator chooses one.
type Default string

// A new share has IfEmpty. The holder replaces it once the server has seen the volume, so emptying the volume later changes nothing.
const (
	Unprepared Default = ""
	IfEmpty    Default = "if-empty"
	WasEmpty   Default = "was-empty"
)

// Volume locates a share's files.
type Volume struct {
	ID         string `json:"id"`
	Name       string `json:"name"`
	Filesystem string `json:"filesystem"`
	Path       string `json:"path"`
	// Earlier names the subvolumes, in the same group, that have the snapshots from before the volume's rollbacks.
	Earlier []string `json:"earlier,omitempty"`
}

// SMBAccess names the users of a share, and its groups with GroupMark.
type SMBAccess struct {
	Write       []string `json:"write,omitempty"`
	Read        []string `json:"read,omitempty"`
	TimeMachine bool     `json:"time_machine,omitempty"`
}

// NFSAccess names the networks that may mount a share.
type NFSAccess struct {
	Allow        []netip.Prefix `json:"allow"`
	ReadOnly     bool           `json:"read_only,omitempty"`
	NoRootSquash bool           `json:"no_root_squash,omitempty"`
	// Except lists parts of the allowed networks that have no access.
	Except []netip.Prefix `json:"except,omitempty"`
}

// Users returns the writers and the readers.
func (a SMBAccess) Users() []string { return slices.Concat(a.Write, a.Read) }

// Allows reports whether a client is in one of the networks.
func (a NFSAccess) Allows(client netip.Addr) bool {
	hasClient := func(p netip.Prefix) bool { return p.Contains(client) }
	return slices.ContainsFunc(a.Allow, hasClient) && !slices.ContainsFunc(a.Except, hasClient)
}

// Protocols returns the protocols of the share.
func (s Share) Protocols() (list []Protocol) {
	if s.SMB != nil {
		list = append(list, SMB)
	}
	if s.NFS != nil {
		list = append(list, NFS)
	}
	return list
}

// Drop removes a protocol, or both for "".
func (s *Share) Drop(p Protocol) {
	if p != NFS {
		s.SMB = nil
	}
	if p != SMB {
		s.NFS = nil
	}
}

// IsNamed ignores the case, as SMB does.
func (s Share) IsNamed(name string) bool { return strings.EqualFold(s.Name, name) }

// IsLeaving reports whether the share is being removed.
func (s Share) IsLeaving() bool { return s.SMB == nil && s.NFS == nil }

var (
	shareName = regexp.MustCompile(`^[\pL\pN]([\pL\pM\pN._-]{0,38}[\pL\pM\pN])?$`)
	cephPath  = regexp.MustCompile(`^(/[\w.-]+)+$`)
	subvolume = regexp.MustCompile(`^[\w-]+$`)
)

// CheckName returns fault.Invalid unless a share may have the name.
func CheckName(name string) error {
	if !shareName.MatchString(name) {
		return fault.New(fault.Invalid, "%q cannot name a share: use up to 40 letters and digits, with . _ or - between them", name)
	}
	for _, section := range []string{"global", "globals", "homes", "printers"} {
		if strings.ToUpper(name) == strings.ToUpper(section) { //nolint:staticcheck // as Samba compares; EqualFold differs for a dotless i
			return fault.New(fault.Invalid, "the name %q has a special meaning for Samba: choose another one", name)
		}
	}
	return nil
}

func (s Share) check() error {
	switch {
	case !cephPath.MatchString(s.Volume.Path) || !cephPath.MatchString("/"+s.Volume.Filesystem):
		return fault.New(fault.Invalid, "volume %q cannot be shared, because its path %q or its file system %q has special characters",
			s.Volume.Name, s.Volume.Path, s.Volume.Filesystem)
	case slices.ContainsFunc(s.Volume.Earlier, func(name string) bool { return !subvolume.MatchString(name) }):
		return fault.New(fault.Invalid, "%q are not the names of subvolumes", s.Volume.Earlier)
	case s.NFS != nil && (len(s.NFS.Allow) == 0 || slices.ContainsFunc(s.NFS.Allow, func(p netip.Prefix) bool { return !p.IsValid() })):
		return fault.Advise(fault.New(fault.Invalid, "an NFS share needs the networks that may use it"), "networks",
			", such as --allow 192.168.1.0/24")
	case s.SMB != nil && s.NFS != nil && len(s.SMB.Write) > 0 && !s.NFS.ReadOnly:
		err := fault.New(fault.Invalid, "only one protocol may write to share %s, because SMB and NFS do not see each other's locks", s.Name)
		return fault.Advise(err, "one-writer", ": use --nfs with --read-only, or --smb with --read instead of --write")
	}
	return CheckName(s.Name)
}

// ParseNetwork parses a network or a single address.
func ParseNetwork(text string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
		return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()), nil
	}
	p, err := netip.ParsePrefix(text)
	switch {
	case err != nil || p.Addr().Is4In6():
		return p, fault.New(fault.Invalid, "%q is neither an IP address nor a network such as 192.168.1.0/24", text)
	case p.Bits() == 0:
		return p, fault.New(fault.Invalid, "%s allows every machine, and NFS has no passwords: name your network, such as 192.168.1.0/24", p)
	case p.Bits() > 99 && !p.IsSingleIP():
		return p, fault.New(fault.Invalid, "NFS-Ganesha does not accept the prefix length of %s: use at most /99, or single addresses", p)
	case p != p.Masked():
		return p, fault.New(fault.Invalid, "%s is ambiguous: write %s for the network, or %s for one machine", p, p.Masked(), p.Addr())
	}
	return p, nil
}

// ParseAddress parses the shares' own address, with the length of its network's prefix.
func ParseAddress(text string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(text)
	if err != nil || !p.Addr().Is4() || !p.Addr().IsGlobalUnicast() || p == p.Masked() || !p.Contains(p.Addr().Next()) {
		return p, fault.New(fault.Invalid, "%q is not the IPv4 address of a host with its prefix length, such as 192.168.1.50/24", text)
	}
	return p, nil
}
