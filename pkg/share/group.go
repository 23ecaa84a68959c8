package share

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// GroupMark precedes the name of a group in the lists of an SMBAccess.
const GroupMark = "@"

// UserGroup is a named list of users. The servers know only its members; see Config.ForServers.
type UserGroup struct {
	Name    string   `json:"name"`
	Members []string `json:"members"`
}

// Group returns the group with a name, or nil.
func (c *Config) Group(name string) *UserGroup {
	if i := slices.IndexFunc(c.Groups, func(g UserGroup) bool { return g.Name == name }); i >= 0 {
		return &c.Groups[i]
	}
	return nil
}

func (c *Config) checkGroup(g UserGroup) (err error) {
	if !userName.MatchString(g.Name) {
		return fault.New(fault.Invalid, "%q cannot name a group: "+nameRule, g.Name)
	}
	for _, name := range g.Members {
		if strings.HasPrefix(name, GroupMark) {
			return fault.New(fault.Invalid, "a group cannot contain the group %q: name its users", name)
		}
		err = cmp.Or(err, c.checkExists(name))
	}
	return err
}

// checkExists takes an entry of an SMBAccess.
func (c *Config) checkExists(entry string) error {
	switch name, isGroup := strings.CutPrefix(entry, GroupMark); {
	case isGroup && c.Group(name) == nil:
		return fault.New(fault.NotFound, "group %q does not exist: run `holdfast share group add %s USER...` first", name, shell.Quote(name))
	case isGroup || c.User(name) != nil:
		return nil
	case c.Group(name) != nil:
		return fault.New(fault.NotFound, "user %q does not exist: for the group, write %s", name, GroupMark+name)
	default:
		return fault.New(fault.NotFound, "user %q does not exist: run `holdfast share user add %s` first", name, shell.Quote(name))
	}
}

// AddMembers adds users to a group, which it creates if necessary. After an error, c must be discarded.
func (c *Config) AddMembers(group string, users ...string) error {
	if c.Group(group) == nil {
		c.Groups = append(c.Groups, UserGroup{Name: group, Members: []string{}})
	}
	g := c.Group(group)
	g.Members = union(g.Members, users)
	return c.checkGroup(*g)
}

// RemoveMembers removes users from a group. Without users, it removes the group, also from all shares.
func (c *Config) RemoveMembers(group string, users ...string) error {
	g := c.Group(group)
	if g == nil {
		return fault.New(fault.NotFound, "group %q does not exist: `holdfast share group list` shows the groups", group)
	}
	for _, name := range users {
		if !slices.Contains(g.Members, name) {
			return fault.New(fault.NotFound, "user %q is not in group %s: `holdfast share group list` shows its members", name, group)
		}
	}
	g.Members = without(g.Members, users...)
	if len(users) == 0 {
		c.Groups = slices.DeleteFunc(c.Groups, func(other UserGroup) bool { return other.Name == group })
		c.revokeEverywhere(GroupMark + group)
	}
	return nil
}

// Resolve replaces the groups by their members. A user who is both a writer and a reader becomes a writer.
func (c *Config) Resolve(a SMBAccess) SMBAccess {
	usersOf := func(entries []string) (list []string) {
		for _, entry := range entries {
			if name, isGroup := strings.CutPrefix(entry, GroupMark); !isGroup {
				list = union(list, []string{name})
			} else if g := c.Group(name); g != nil {
				list = union(list, g.Members)
			}
		}
		return list
	}
	a.Write = usersOf(a.Write)
	a.Read = without(usersOf(a.Read), a.Write...)
	return a
}

// ForServers returns a copy without groups and paused shares, which the servers need not know.
func (c *Config) ForServers() Config {
	plain := *c
	plain.Groups, plain.Paused, plain.Shares = nil, nil, slices.Clone(c.Shares)
	for i, s := range plain.Shares {
		if s.SMB != nil {
			plain.Shares[i].SMB = new(c.Resolve(*s.SMB))
		}
	}
	return plain
}

// union keeps the order, and adds no entry twice.
func union(list, more []string) []string {
	for _, entry := range more {
		if !slices.Contains(list, entry) {
			list = append(list, entry)
		}
	}
	return list
}

func without(list []string, entries ...string) []string {
	return slices.DeleteFunc(list, func(entry string) bool { return slices.Contains(entries, entry) })
}
