package supervisor

import (
	"sync"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
)

// installation is this machine's data directory: its stored settings, and the paths, daemons and addresses that follow from them.
// All parts of the supervisor share it.
type installation struct {
	tools  Tools
	dir    string
	paths  config.Paths
	config config.Config
	client atomic.Pointer[clientfile.File] // the imported file; nil unless this machine is a client
	member *members.Member                 // it has no roster unless this machine is a member

	mu    sync.Mutex // guards the fields of state that change while the supervisor runs
	state *State
}

// useState makes a state the installation's.
func (in *installation) useState(state *State) {
	in.state, in.config = state, state.config(in.dir)
	in.member.Name, in.member.FSID, in.member.HasCSI = state.Member, state.FSID, state.CSI
}
