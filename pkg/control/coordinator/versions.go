package coordinator

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
)

// versionQueryTimeout is shorter than a client's timeout for one attempt, so that the client receives the name of a member that is down.
const versionQueryTimeout = 2 * time.Second

func (s *Server) stateVersion() (version int) {
	s.log.View(func(state *fsm.State) { version = state.Version })
	return version
}

// checkMembersRead returns fault.Precondition if data of the given version could stop another member. If the state already has that
// version, no member is queried. The caller holds versionMu, and has called Log.Current.
func (s *Server) checkMembersRead(ctx context.Context, version int) error {
	if s.stateVersion() >= version {
		return nil
	}
	members, err := s.members.Members()
	if err != nil {
		return err
	}
	errs := make([]error, len(members))
	var queries sync.WaitGroup
	for i, m := range members {
		if m.Name != s.members.Name() {
			queries.Go(func() { errs[i] = s.checkMemberReads(ctx, m, version) })
		}
	}
	queries.Wait()
	return errors.Join(errs...)
}

// checkMemberReads returns fault.Precondition if a member cannot read the given version.
func (s *Server) checkMemberReads(ctx context.Context, m raftnode.Member, version int) error {
	if version <= fsm.BaseVersion {
		return nil
	}
	newest, err := s.queryVersion(ctx, m.Address)
	switch {
	case err != nil:
		return fault.New(fault.Precondition, "coordinator %s does not respond at %s, and may be too old for version %d of the log: "+
			"start it there first: %s", m.Name, m.Address, version, err.Error())
	case newest < version:
		return fault.New(fault.Precondition, "coordinator %s at %s reads the log only up to version %d, but version %d is required: "+
			"upgrade Holdfast there and restart the coordinator", m.Name, m.Address, newest, version)
	}
	return nil
}

// queryVersion returns the newest version that the coordinator at an address reads.
func (s *Server) queryVersion(ctx context.Context, address string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, versionQueryTimeout)
	defer cancel()
	client := coordinatorapi.New(s.certs, nil)
	defer client.Close()
	api, err := client.At(address)
	if err != nil {
		return 0, err
	}
	v, err := api.Rosters.GetLogVersion(ctx, &coordinatorv1.GetLogVersionRequest{})
	if err = fault.FromStatus(err); errors.Is(err, fault.Unsupported) {
		return fsm.BaseVersion, nil
	}
	return int(v.GetNewest()), err
}

// addMember adds a member that can read the state.
func (s *Server) addMember(ctx context.Context, m raftnode.Member) error {
	s.versionMu.Lock()
	defer s.versionMu.Unlock()
	if m.Name != "" && m.Address != "" { // Add refuses other members
		if err := s.log.Current(ctx); err != nil {
			return err
		}
		if err := s.checkMemberReads(ctx, m, s.stateVersion()); err != nil {
			return err
		}
	}
	return s.members.Add(ctx, m)
}

// restore restores a backup that all members can read.
func (s *Server) restore(ctx context.Context, backup []byte) error {
	state, err := fsm.DecodeState(backup)
	if err != nil {
		return err
	}
	s.versionMu.Lock()
	defer s.versionMu.Unlock()
	if err := s.log.Current(ctx); err != nil {
		return err
	}
	if err := s.checkMembersRead(ctx, state.Version); err != nil {
		return err
	}
	return s.members.Restore(ctx, backup, caller(ctx).String())
}
