package coordinator

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// rosterServer serves the Rosters service.
type rosterServer struct {
	coordinatorv1.UnimplementedRostersServer

	server *Server
}

// GetRoster returns the current roster, or the roster that this member has applied. The latter writes nothing to disk.
func (r *rosterServer) GetRoster(ctx context.Context, q *coordinatorv1.GetRosterRequest) (*coordinatorv1.GetRosterResponse, error) {
	log := r.server.log
	if !q.GetLocal() {
		if err := log.Current(ctx); err != nil {
			return nil, err
		}
	}
	m := &coordinatorv1.Roster{}
	log.View(func(state *fsm.State) {
		if stored := state.Roster; stored != nil {
			m.Revision, m.Data, m.Revoked = stored.Revision, slices.Clone(stored.Data), slices.Clone(stored.Revoked)
		}
	})
	_, leads := log.Leads()
	return &coordinatorv1.GetRosterResponse{Roster: m, Leads: leads}, nil
}

// SetRoster replaces the roster.
func (r *rosterServer) SetRoster(ctx context.Context, q *coordinatorv1.SetRosterRequest) (*coordinatorv1.SetRosterResponse, error) {
	s := r.server
	data, err := validateJSON(q.GetRoster().GetData(), "the roster")
	if err != nil {
		return nil, err
	}
	b := &fsm.SetRoster{
		Expect: q.GetExpect(), Revision: q.GetRoster().GetRevision(), Roster: data, Revoked: q.GetRoster().GetRevoked(), What: q.GetWhat(),
	}
	for _, node := range q.GetGone() {
		b.Gone = append(b.Gone, storage.NodeID(node))
	}
	return &coordinatorv1.SetRosterResponse{}, s.commit(ctx, q.GetKey(), b, nil)
}

// GetLogVersion returns the newest cluster version that this member supports.
func (*rosterServer) GetLogVersion(context.Context, *coordinatorv1.GetLogVersionRequest) (*coordinatorv1.LogVersion, error) {
	return &coordinatorv1.LogVersion{Newest: uint32(clusterversion.Current)}, nil
}

// checkNotRevoked returns fault.Denied if this member's roster revokes the public key with the given hash.
func (s *Server) checkNotRevoked(who, key string) (err error) {
	s.log.View(func(state *fsm.State) {
		if state.IsRevoked(key) {
			err = fault.New(fault.Denied, "the key of %s is revoked: join the cluster again with a new key", who)
		}
	})
	return err
}
