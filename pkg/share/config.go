package share

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// Config is everything that the administrator has chosen, except for the passwords.
type Config struct {
	// Server distinguishes the servers on Kubernetes, where each share has its own. It is empty on machines.
	Server Server `json:"server,omitempty"`
	// Revision grows with each change, also of a password.
	Revision uint64 `json:"revision"`
	// Address moves between the machines. Without it, one machine serves the shares on all its addresses.
	Address netip.Prefix `json:"address,omitzero"`
	Shares  []Share      `json:"shares,omitempty"`
	Users   []User       `json:"users,omitempty"`
	Groups  []UserGroup  `json:"groups,omitempty"`
	Paused  []Pause      `json:"paused,omitempty"`
	LastID  ID           `json:"last_id,omitempty"`
	LastUID int          `json:"last_uid,omitempty"` // a new user must not own the files of a removed one
}

// Check returns an error unless servers may be configured with c.
func (c *Config) Check() (err error) {
	err = c.Server.check()
	for _, u := range c.Users {
		err = cmp.Or(err, CheckUserName(u.Name))
		if !IsUID(u.UID) {
			err = fault.New(fault.Invalid, "the ID %d of user %q is out of range", u.UID, u.Name)
		}
	}
	for _, g := range c.Groups {
		err = cmp.Or(err, c.checkGroup(g))
	}
	all := slices.Clone(c.Shares)
	for _, p := range c.Paused {
		all = append(all, p.Share)
	}
	for _, s := range all {
		err = cmp.Or(err, s.check())
		for _, entry := range cmp.Or(s.SMB, &SMBAccess{}).Users() {
			err = cmp.Or(err, c.checkExists(entry))
		}
	}
	return err
}

// Share returns the share with a name in any case, or nil.
func (c *Config) Share(name string) *Share {
	if i := slices.IndexFunc(c.Shares, func(s Share) bool { return s.IsNamed(name) }); i >= 0 {
		return &c.Shares[i]
	}
	return nil
}

// ShareOf returns the share of a volume, or nil.
func (c *Config) ShareOf(volumeID string) *Share {
	if i := slices.IndexFunc(c.Shares, func(s Share) bool { return s.Volume.ID == volumeID }); i >= 0 {
		return &c.Shares[i]
	}
	return nil
}

// User returns the user with a name, or nil.
func (c *Config) User(name string) *User {
	if i := slices.IndexFunc(c.Users, func(u User) bool { return u.Name == name }); i >= 0 {
		return &c.Users[i]
	}
	return nil
}

// With returns the shares that have a protocol.
func (c *Config) With(p Protocol) []Share {
	return slices.DeleteFunc(slices.Clone(c.Shares), func(s Share) bool { return !slices.Contains(s.Protocols(), p) })
}

// Protocols returns the protocols that any share has.
func (c *Config) Protocols() []Protocol {
	return slices.DeleteFunc([]Protocol{SMB, NFS}, func(p Protocol) bool { return len(c.With(p)) == 0 })
}

// Put adds a share. For an existing one, it replaces the settings of the protocols that s has. After an error, c must be discarded.
func (c *Config) Put(s Share) error {
	if err := s.checkRequest(); err != nil {
		return err
	}
	return c.store(s)
}

func (c *Config) store(s Share) error {
	if err := c.checkNotPaused(s); err != nil {
		return err
	}
	switch old, other := c.Share(s.Name), c.ShareOf(s.Volume.ID); {
	case old != nil && old.IsLeaving():
		return fault.New(fault.Busy, "share %s is being removed: finish that with `holdfast share remove %s`", old.Name, shell.Quote(old.Name))
	case old != nil && old != other:
		return fault.New(fault.Exists, "share %s exists, for volume %q: choose another name", old.Name, old.Volume.Name)
	case old != other:
		return fault.New(fault.Exists, "volume %q is already shared as %s: use that name to change the share", s.Volume.Name, other.Name)
	case old != nil:
		if old.SMB == nil && s.SMB != nil && old.Default == IfEmpty {
			old.Default = s.Default
		}
		old.Volume, old.SMB, old.NFS = s.Volume, cmp.Or(s.SMB, old.SMB), cmp.Or(s.NFS, old.NFS)
	case c.LastID >= AllShares-1:
		return fault.New(fault.Exhausted, "this cluster has used all %d IDs for shares", c.LastID)
	default:
		c.LastID++
		s.ID = c.LastID
		c.Shares = append(c.Shares, s)
	}
	return c.Check()
}

// checkRequest has the rules that a stored share may break, after the removal of a protocol or a user.
func (s Share) checkRequest() error {
	switch {
	case s.IsLeaving():
		return fault.New(fault.Invalid, "choose a protocol: --smb for Windows, macOS and Linux, or --nfs")
	case s.SMB == nil:
	case len(s.SMB.Users()) == 0:
		return fault.Advise(fault.New(fault.Invalid, "an SMB share has no guests"), "share-users", ": name its users with --write or --read")
	case s.SMB.TimeMachine && len(s.SMB.Write) == 0:
		return fault.Advise(fault.New(fault.Invalid, "Time Machine needs a user who can write"), "share-users", ": name one with --write")
	case slices.ContainsFunc(s.SMB.Read, func(name string) bool { return slices.Contains(s.SMB.Write, name) }):
		return fault.New(fault.Invalid, "a user is named by both --write and --read: choose one; --write includes reading")
	}
	return nil
}

// AddUser adds a user with an ID that was never used.
func (c *Config) AddUser(name string) error {
	if c.User(name) != nil {
		return fault.New(fault.Exists, "user %s exists: `holdfast share user password %s` changes the password", name, shell.Quote(name))
	}
	c.LastUID = max(c.LastUID, GID) + 1
	c.Users = append(c.Users, User{Name: name, UID: c.LastUID})
	return CheckUserName(name)
}

// RemoveUser removes a user, also from all groups and shares.
func (c *Config) RemoveUser(name string) {
	c.Users = slices.DeleteFunc(c.Users, func(u User) bool { return u.Name == name })
	for i, g := range c.Groups {
		c.Groups[i].Members = without(g.Members, name)
	}
	c.revokeEverywhere(name)
}
