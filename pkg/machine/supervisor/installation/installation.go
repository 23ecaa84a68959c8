// Package installation is a machine's data directory: its stored state, the paths and addresses that follow from it, and the connection to
// Ceph. While the supervisor runs, the state is read with Load and changed with Update. The other parts of the supervisor build on it.
package installation

import (
	"bytes"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
)

// Installation is this machine's data directory: its stored settings, and the paths, daemons and addresses that follow from them.
// All parts of the supervisor share it.
type Installation struct {
	Tools  Tools
	Dir    string
	Paths  config.Paths
	Config config.Config
	Client atomic.Pointer[clientfile.File] // the imported file; nil unless this machine is a client
	Member *members.Member                 // it has no roster unless this machine is a member

	mu    sync.Mutex // guards the fields of state that change while the supervisor runs
	State *State
}

// UseState makes a state the installation's.
func (in *Installation) UseState(state *State) {
	in.State, in.Config = state, state.Config(in.Dir)
	in.Member.Name, in.Member.FSID, in.Member.HasCSI = state.Member, state.FSID, state.CSI
}

// Load returns a copy of the state. The fields that change while the supervisor runs must be read this way, or with View.
func (in *Installation) Load() (now State) {
	in.View(func(s *State) { now = s.clone() })
	return now
}

// View runs a function while the state cannot change.
func (in *Installation) View(read func(*State)) {
	in.mu.Lock()
	defer in.mu.Unlock()
	read(in.State)
}

// Update changes the state, and saves it if its stored form has changed. After an error, the state is as before.
func (in *Installation) Update(change func(*State) error) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	before := in.State.clone()
	stored, _ := json.Marshal(in.State) // Save reports a state that cannot be encoded
	err := change(in.State)
	if now, _ := json.Marshal(in.State); bytes.Equal(now, stored) {
		return err
	}
	if err == nil {
		err = in.State.Save(in.Dir)
	}
	if err != nil {
		in.State.restore(before)
	}
	return err
}

func (s *State) clone() State {
	c := *s
	c.OSDs = slices.Clone(s.OSDs)
	return c
}

// restore undoes a change. It leaves the other fields alone, because they are read without the lock.
func (s *State) restore(before State) {
	s.S3, s.PortHigh, s.Listen, s.Kept, s.Moving = before.S3, before.PortHigh, before.Listen, before.Kept, before.Moving
	if s.Formed != before.Formed || s.Rescue.Stage != before.Rescue.Stage {
		s.Formed, s.Rescue.Stage = before.Formed, before.Rescue.Stage
	}
	copy(s.OSDs, before.OSDs)
}
