package coordinator

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
)

const (
	// versionQueryTimeout is shorter than a client's timeout for one attempt, so that the client receives the name of a member that is down.
	versionQueryTimeout = 2 * time.Second
	versionInterval     = 5 * time.Second
	// agentLostAfter is how long a silent agent holds the version back. Only a roster removes nodes, so a deleted one would do so forever.
	agentLostAfter = time.Hour
)

// versionWatch is what a coordinator knows about the versions of the other members.
type versionWatch struct {
	// changing is locked from a check of the members' versions to the end of the change that depends on the check.
	changing sync.Mutex
	since    time.Time
	agents   sync.Map                             // the clusterversion.Version of each agent's last call, by name
	last     atomic.Pointer[clusterversion.State] // the last survey as the leader
}

func (s *Server) clusterVersion() (version clusterversion.Version) {
	s.log.View(func(state *fsm.State) { version = clusterversion.Stored(state.Version) })
	return version
}

// versionState names the members that hold the version back only on the leader.
func (s *Server) versionState() clusterversion.State {
	var behind []clusterversion.Member
	if _, leads := s.log.Leads(); leads && s.versions.last.Load() != nil {
		behind = s.versions.last.Load().Behind
	}
	return clusterversion.Survey(s.clusterVersion(), behind)
}

// admitAgent records the version of the calling agent, and refuses an agent that is too old.
func (s *Server) admitAgent(ctx context.Context, name string) error {
	version := coordinatorapi.VersionOfCaller(ctx)
	s.versions.agents.Store(name, version)
	return clusterversion.Member{Name: "agent " + name, Version: version}.CheckSupports(s.clusterVersion())
}

// FollowVersions raises the cluster version once all coordinators and agents support it. If there is a roster, the machines are members
// too, and so their leader requests the rise. FollowVersions returns after the rise, or when ctx is done.
func (s *Server) FollowVersions(ctx context.Context) {
	for s.clusterVersion() < clusterversion.Current && wait.For(ctx, versionInterval) {
		if _, leads := s.log.Leads(); !leads {
			continue
		}
		if _, err := s.raiseVersion(ctx, clusterversion.Unknown); err != nil && ctx.Err() == nil {
			s.logger.Debug("cannot raise the cluster version", logging.KeyError, err)
		}
	}
}

// RaiseVersion raises the cluster version at the request of the machines' leader.
func (s *Server) RaiseVersion(ctx context.Context, r *coordinatorv1.RaiseVersionRequest) (*coordinatorv1.ClusterVersion, error) {
	state, err := s.raiseVersion(ctx, clusterversion.Version(r.GetMachines()))
	return coordinatorapi.VersionMessage(state), err
}

// raiseVersion takes the version that all machines of the roster support.
func (s *Server) raiseVersion(ctx context.Context, machines clusterversion.Version) (clusterversion.State, error) {
	if s.clusterVersion() >= clusterversion.Current {
		return s.versionState(), nil
	}
	s.versions.changing.Lock()
	defer s.versions.changing.Unlock()
	coordinators, err := s.surveyCoordinators(ctx)
	if err != nil {
		return clusterversion.State{}, err
	}
	state := clusterversion.Survey(s.clusterVersion(), append(coordinators, s.surveyAgents()...))
	s.versions.last.Store(&state)
	hasRoster := false
	s.log.View(func(stored *fsm.State) { hasRoster = stored.Roster != nil })
	if !state.CanRise() || hasRoster && machines < clusterversion.Current {
		return state, nil
	}
	if _, err := s.log.Apply(ctx, fsm.NewCommand(fsm.Coordinator, "", s.now(), &fsm.RaiseVersion{})); err != nil {
		return state, err
	}
	s.logger.Info("raised the cluster version", "version", clusterversion.Current)
	return s.versionState(), nil
}

func (s *Server) surveyAgents() (list []clusterversion.Member) {
	s.log.View(func(state *fsm.State) {
		for _, name := range slices.Sorted(maps.Keys(state.Nodes)) {
			if min(s.now().Sub(state.Nodes[name].Reported), s.now().Sub(s.versions.since)) < agentLostAfter {
				known, _ := s.versions.agents.Load(string(name))
				version, _ := known.(clusterversion.Version)
				list = append(list, clusterversion.Member{Name: "agent " + string(name), Version: version})
			}
		}
	})
	return list
}

// surveyCoordinators queries the other coordinators. It only succeeds on the leader.
func (s *Server) surveyCoordinators(ctx context.Context) ([]clusterversion.Member, error) {
	members, err := s.members.Members()
	if _, leads := s.log.Leads(); !leads {
		return nil, &raftnode.NotLeader{Leader: s.members.Leader()}
	}
	members = slices.DeleteFunc(members, func(m raftnode.Member) bool { return m.Name == s.members.Name() })
	list := make([]clusterversion.Member, len(members))
	var queries sync.WaitGroup
	for i, m := range members {
		queries.Go(func() { list[i], _ = s.queryVersion(ctx, m) }) // the version is then unknown
	}
	queries.Wait()
	return list, err
}

func (s *Server) queryVersion(ctx context.Context, m raftnode.Member) (clusterversion.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, versionQueryTimeout)
	defer cancel()
	client, member := coordinatorapi.New(s.certs, nil), clusterversion.Member{Name: "coordinator " + m.Name}
	defer client.Close()
	api, err := client.At(m.Address)
	if err != nil {
		return member, err
	}
	v, err := api.Rosters.GetLogVersion(ctx, &coordinatorv1.GetLogVersionRequest{})
	member.Version, err = clusterversion.Version(v.GetNewest()), fault.FromStatus(err)
	if errors.Is(err, fault.Unsupported) {
		member.Version, err = clusterversion.TooOld, nil
	}
	return member, err
}

// checkSupports returns fault.Precondition unless a coordinator is known to support a version.
func (s *Server) checkSupports(ctx context.Context, m raftnode.Member, version clusterversion.Version) error {
	member, err := s.queryVersion(ctx, m)
	if err != nil {
		return fault.New(fault.Precondition, "coordinator %s does not respond at %s: start it there first: %v", m.Name, m.Address, err)
	}
	return member.CheckSupports(version)
}

// addMember adds a member that supports the cluster version.
func (s *Server) addMember(ctx context.Context, m raftnode.Member) error {
	s.versions.changing.Lock()
	defer s.versions.changing.Unlock()
	if m.Name != "" && m.Address != "" { // Add refuses other members
		if err := s.log.Current(ctx); err != nil {
			return err
		}
		if err := s.checkSupports(ctx, m, s.clusterVersion()); err != nil {
			return err
		}
	}
	return s.members.Add(ctx, m)
}

// restore refuses a backup that would raise the cluster version.
func (s *Server) restore(ctx context.Context, backup []byte) error {
	state, err := fsm.DecodeState(backup)
	if err != nil {
		return err
	}
	if err := s.log.Current(ctx); err != nil {
		return err
	}
	if needed := clusterversion.Stored(state.Version); needed > s.clusterVersion() {
		now, err := s.raiseVersion(ctx, clusterversion.Unknown) // new coordinators may not have raised it yet
		if err != nil {
			return err
		}
		if now.Version < needed {
			return fault.New(fault.Precondition, "the backup needs cluster version %d, and %s; upgrade all members first", needed, now)
		}
	}
	s.versions.changing.Lock()
	defer s.versions.changing.Unlock()
	return s.members.Restore(ctx, backup, caller(ctx).String())
}
