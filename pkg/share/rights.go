package share

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// This file changes single rights of the SMB shares. After an error, a Config must be discarded.

// withPaused returns the SMB shares, including the paused ones, so that a right that is revoked during a pause does not return.
func (c *Config) withPaused() (list []*Share) {
	for i := range c.Shares {
		list = append(list, &c.Shares[i])
	}
	for i := range c.Paused {
		list = append(list, &c.Paused[i].Share)
	}
	return slices.DeleteFunc(list, func(s *Share) bool { return s.SMB == nil })
}

// SMBShare returns the share with a name, if it has SMB. It may be paused.
func (c *Config) SMBShare(name string) (*Share, error) {
	all := c.withPaused()
	if i := slices.IndexFunc(all, func(s *Share) bool { return s.IsNamed(name) }); i >= 0 {
		return all[i], nil
	}
	if c.Share(name) == nil && c.Pause(name) == nil {
		return nil, ErrNoShare(name)
	}
	return nil, fault.New(fault.Precondition, "share %s does not use SMB: `holdfast share add %s --smb` adds it", name, shell.Quote(name))
}

// ErrNoShare returns the error for a name that no share has.
func ErrNoShare(name string) error {
	return fault.New(fault.NotFound, "share %q does not exist: `holdfast share list` shows the shares", name)
}

// Grant gives users and groups a right, instead of the one that they have.
func (c *Config) Grant(name string, write, read []string) error {
	s, err := c.SMBShare(name)
	if err != nil {
		return err
	}
	if err := (Share{SMB: &SMBAccess{Write: write, Read: read}}).checkRequest(); err != nil {
		return err
	}
	s.SMB.Write, s.SMB.Read = union(without(s.SMB.Write, read...), write), union(without(s.SMB.Read, write...), read)
	return c.Check()
}

// Revoke removes users and groups from the lists of a share.
func (c *Config) Revoke(name string, entries ...string) error {
	s, err := c.SMBShare(name)
	if err != nil {
		return err
	}
	listed := s.SMB.Users()
	s.SMB.Write, s.SMB.Read = without(s.SMB.Write, entries...), without(s.SMB.Read, entries...)
	for _, entry := range entries {
		if group := c.groupWith(entry, s.SMB.Users()); group != "" && !slices.Contains(listed, entry) {
			return fault.New(fault.Precondition, "%s uses share %s as a member of a group: run `holdfast share group remove %s`",
				entry, s.Name, shell.Join(group, entry))
		}
		if !slices.Contains(listed, entry) {
			return cmp.Or(c.checkExists(entry), fault.New(fault.NotFound, "%s has no right to share %s", entry, s.Name))
		}
	}
	return nil
}

// groupWith returns a group among the entries that contains a user, or "".
func (c *Config) groupWith(user string, entries []string) string {
	for _, g := range c.Groups {
		if slices.Contains(entries, GroupMark+g.Name) && slices.Contains(g.Members, user) {
			return g.Name
		}
	}
	return ""
}

// Remaining describes the rights to a share that some users, or the members of some groups, still have.
func (c *Config) Remaining(name string, entries ...string) (notes []string) {
	s, err := c.SMBShare(name)
	if err != nil {
		return nil
	}
	users := c.Resolve(*s.SMB).Users()
	for _, user := range c.Resolve(SMBAccess{Read: entries}).Read {
		if !slices.Contains(users, user) {
			continue
		}
		cause := "by name"
		if group := c.groupWith(user, s.SMB.Users()); group != "" {
			cause = "as a member of group " + group
		}
		notes = append(notes, user+" can still use share "+s.Name+", "+cause)
	}
	return notes
}

// Surprises describes the settings that are valid, but probably not intended.
func (c *Config) Surprises() (list []string) {
	for _, s := range c.withPaused() {
		resolved := c.Resolve(*s.SMB)
		if len(resolved.Users()) == 0 {
			list = append(list, "share "+s.Name+" loses its last SMB user, and is unavailable until it gets another one")
		}
		for _, reader := range c.Resolve(SMBAccess{Read: s.SMB.Read}).Read {
			if slices.Contains(resolved.Write, reader) && !slices.Contains(s.SMB.Write, reader) {
				list = append(list, reader+" is a reader of share "+s.Name+", but can write as a member of group "+c.groupWith(reader, s.SMB.Write))
			}
		}
	}
	return list
}

func (c *Config) revokeEverywhere(entry string) {
	for _, s := range c.withPaused() {
		s.SMB.Write, s.SMB.Read = without(s.SMB.Write, entry), without(s.SMB.Read, entry)
	}
}

// SharesOf returns the names of the shares that a user or a group may write, and of those that it may only read. They may be paused.
func (c *Config) SharesOf(entry string) (write, read []string) {
	write, read = []string{}, []string{}
	for _, s := range c.withPaused() {
		rights := *s.SMB
		if !strings.HasPrefix(entry, GroupMark) {
			rights = c.Resolve(rights)
		}
		if slices.Contains(write, s.Name) || slices.Contains(read, s.Name) { // a pause starts while the share still exists
			continue
		}
		if slices.Contains(rights.Write, entry) {
			write = append(write, s.Name)
		} else if slices.Contains(rights.Read, entry) {
			read = append(read, s.Name)
		}
	}
	return write, read
}

// Right is what a user can do on an SMB share.
type Right struct {
	User  string `json:"user"`
	Write bool   `json:"write"`
	// From lists the entries that give this right: the user's name, and groups with their mark.
	From []string `json:"from"`
}

// RightsOf returns the effective right of each user who has access.
func (c *Config) RightsOf(a SMBAccess) (list []Right) {
	resolved := c.Resolve(a)
	for _, user := range slices.Sorted(slices.Values(resolved.Users())) {
		r, entries := Right{User: user, Write: slices.Contains(resolved.Write, user)}, a.Read
		if r.Write {
			entries = a.Write
		}
		for _, entry := range entries {
			if slices.Contains(c.Resolve(SMBAccess{Write: []string{entry}}).Write, user) {
				r.From = append(r.From, entry)
			}
		}
		list = append(list, r)
	}
	return list
}
