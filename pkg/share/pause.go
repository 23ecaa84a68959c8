package share

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Pause keeps the settings of a share while its volume is rolled back. The share itself is removed meanwhile, and returns with a new ID,
// because no NFS file handle is valid after a rollback.
type Pause struct {
	Share Share `json:"share"`
	// Renewals grows while the rollback runs. It is not a time, because the machines' clocks may differ.
	Renewals uint64 `json:"renewals"`
}

// Pause returns the paused share with a name in any case, or nil.
func (c *Config) Pause(name string) *Pause {
	if i := slices.IndexFunc(c.Paused, func(p Pause) bool { return p.Share.IsNamed(name) }); i >= 0 {
		return &c.Paused[i]
	}
	return nil
}

// StartPause starts the removal of a share and keeps its settings, or renews its pause.
func (c *Config) StartPause(name string) error {
	switch p, s := c.Pause(name), c.Share(name); {
	case p != nil:
		p.Renewals++
	case s == nil || s.IsLeaving():
		return ErrNoShare(name)
	default:
		c.Paused = append(c.Paused, Pause{Share: *s})
		s.SMB, s.NFS = nil, nil
	}
	return nil
}

// DropPause forgets the settings of a paused share.
func (c *Config) DropPause(name string) {
	c.Paused = slices.DeleteFunc(c.Paused, func(p Pause) bool { return p.Share.IsNamed(name) })
}

// EndPause adds a paused share again, with its volume's new location. The share's removal must have finished.
func (c *Config) EndPause(name string, v Volume) error {
	p := c.Pause(name)
	if p == nil {
		return nil
	}
	s := p.Share
	s.Volume = v
	c.DropPause(name)
	return c.store(s)
}

func (c *Config) checkNotPaused(s Share) error {
	for _, p := range c.Paused {
		if p.Share.IsNamed(s.Name) || p.Share.Volume.Name == s.Volume.Name {
			return fault.New(fault.Busy, "share %s is paused for a rollback of volume %q: repeat the command after it",
				p.Share.Name, p.Share.Volume.Name)
		}
	}
	return nil
}
