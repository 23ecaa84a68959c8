package share

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Description has the settings of a share for the backups of its volume. It has no passwords.
type Description struct {
	Name    string       `json:"name"`
	SMB     *SMBAccess   `json:"smb,omitempty"`
	NFS     *NFSAccess   `json:"nfs,omitempty"`
	Prepare *bool        `json:"prepare,omitempty"`
	Users   []User       `json:"users,omitempty"`
	Groups  []UserGroup  `json:"groups,omitempty"`
	Address netip.Prefix `json:"address,omitzero"`
}

// Describe returns the description of a volume's share, or nil.
func (c *Config) Describe(volumeID string) *Description {
	s := c.ShareOf(volumeID)
	if s != nil && c.Pause(s.Name) != nil {
		s = &c.Pause(s.Name).Share
	}
	if s == nil || s.IsLeaving() {
		return nil
	}
	d, access := &Description{Name: s.Name, SMB: s.SMB, NFS: s.NFS, Prepare: s.Prepare, Address: c.Address}, *cmp.Or(s.SMB, &SMBAccess{})
	if d.Prepare == nil && s.Default == WasEmpty {
		d.Prepare = new(true)
	}
	for _, name := range c.Resolve(access).Users() {
		d.Users = append(d.Users, *c.User(name))
	}
	for _, g := range c.Groups {
		if slices.Contains(access.Users(), GroupMark+g.Name) {
			d.Groups = append(d.Groups, g)
		}
	}
	return d
}

// Restore adds a described share with its missing users and groups. Existing groups keep their members. A user gets the former ID if that
// is free, and so owns the restored files again. After an error, c must be discarded.
func (c *Config) Restore(d Description, v Volume) error {
	for _, u := range d.Users {
		if c.User(u.Name) == nil && !slices.ContainsFunc(c.Users, func(other User) bool { return other.UID == u.UID }) {
			c.Users, c.LastUID = append(c.Users, u), max(c.LastUID, u.UID)
		}
	}
	for _, u := range d.Users {
		if c.User(u.Name) != nil {
			continue
		}
		if err := c.AddUser(u.Name); err != nil {
			return err
		}
	}
	for _, g := range d.Groups {
		if c.Group(g.Name) == nil {
			c.Groups = append(c.Groups, g)
		}
	}
	s := Share{Name: d.Name, Volume: v, SMB: d.SMB, NFS: d.NFS, Prepare: d.Prepare}
	if s.IsLeaving() {
		return s.checkRequest()
	}
	return c.store(s)
}

// Adopt is Restore for the description of another cluster, which is not trusted. It fails unless every user can keep the ID that owns the
// files. After an error, c must be discarded.
func (c *Config) Adopt(d Description, v Volume) error {
	const spareIDs = 10000 // for the users that are added here later
	for i, u := range d.Users {
		for _, other := range slices.Concat(c.Users, d.Users[:i]) {
			if (other.Name == u.Name) != (other.UID == u.UID) {
				return fault.New(fault.Exists, "its user %.40q has the ID %d, and user %.40q has the ID %d here, so files would change their "+
					"owner: remove that user, or share the volume with `holdfast share add`", u.Name, u.UID, other.Name, other.UID)
			}
		}
		if c.User(u.Name) == nil && !IsUID(u.UID+spareIDs) {
			return fault.New(fault.Invalid, "the ID %d of user %.40q is out of range", u.UID, u.Name)
		}
	}
	nfs := cmp.Or(d.NFS, &NFSAccess{})
	for _, network := range slices.Concat(nfs.Allow, nfs.Except) {
		if _, err := ParseNetwork(network.String()); err != nil {
			return err
		}
	}
	if c.ShareOf(v.ID) != nil {
		return nil
	}
	return c.Restore(d, v)
}

// ChangedGroups returns the existing groups that have a member whom the description does not list for them.
func (c *Config) ChangedGroups(d Description) (list []UserGroup) {
	for _, old := range d.Groups {
		if g := c.Group(old.Name); g != nil && len(without(slices.Clone(g.Members), old.Members...)) > 0 {
			list = append(list, *g)
		}
	}
	return list
}
