package coordinatorapi

import (
	"context"
	"crypto/rand"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// Roster is the supervisors' description of a cluster of several machines.
type Roster struct {
	// Revision is 0 if no roster is stored.
	Revision uint64
	// Data is JSON of at most 1 MiB. The coordinators do not interpret it, but they may change its white space and escapes.
	Data []byte
	// Revoked lists the public keys whose calls the coordinators refuse, as pki.KeyHashOf returns them.
	Revoked []string
	// Gone lists the nodes that SetRoster deletes from the coordinators' list of nodes. It is not stored.
	Gone []string
}

// Roster reads the roster from the leader. The result reflects every change that finished before the call. Without a leader, Roster
// retries until ctx is done and returns fault.Unavailable.
func (c *Client) Roster(ctx context.Context) (Roster, error) {
	m, err := Call(ctx, c,
		func(ctx context.Context, api Member, o ...CallOption) (*coordinatorv1.GetRosterResponse, error) {
			return api.Rosters.GetRoster(ctx, &coordinatorv1.GetRosterRequest{}, o...)
		})
	return rosterOf(m.GetRoster()), err
}

// LocalRoster reads the roster that the member at one address has applied, in a single attempt. It needs no leader. The result may be
// outdated: a member that has restarted has only its last snapshot until it reaches a leader. leads reports whether the member is the
// leader and has applied the commands of earlier leaders.
func (c *Client) LocalRoster(ctx context.Context, address string) (r Roster, leads bool, err error) {
	m, _, err := try(ctx, c, address,
		func(ctx context.Context, api Member, o ...CallOption) (*coordinatorv1.GetRosterResponse, error) {
			return api.Rosters.GetRoster(ctx, &coordinatorv1.GetRosterRequest{Local: true}, o...)
		})
	if isRetryable(err) {
		return Roster{}, false, fault.New(fault.Unavailable, "read the roster of the coordinator at %s: %s", address, describe(err))
	}
	return rosterOf(m.GetRoster()), m.GetLeads(), fault.FromStatus(err)
}

// SetRoster replaces the roster if the stored revision is expect, and returns fault.Aborted otherwise. r.Revision must be greater than
// expect. The history records what, unless it is empty.
//
// Without a leader, SetRoster retries until ctx is done and returns fault.Unavailable; the roster may or may not have been stored. The
// caller may repeat the call: if r is the stored roster, the call succeeds and changes nothing.
func (c *Client) SetRoster(ctx context.Context, expect uint64, r Roster, what string) error {
	request := &coordinatorv1.SetRosterRequest{
		Key: rand.Text(), Expect: expect, What: what, Gone: r.Gone,
		Roster: &coordinatorv1.Roster{Revision: r.Revision, Data: r.Data, Revoked: r.Revoked},
	}
	_, err := Call(ctx, c,
		func(ctx context.Context, api Member, o ...CallOption) (*coordinatorv1.SetRosterResponse, error) {
			return api.Rosters.SetRoster(ctx, request, o...)
		})
	return err
}

func rosterOf(m *coordinatorv1.Roster) Roster {
	return Roster{Revision: m.GetRevision(), Data: m.GetData(), Revoked: m.GetRevoked()}
}
