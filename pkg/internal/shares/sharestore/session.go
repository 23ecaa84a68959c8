package sharestore

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/admin/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/shareserver"
)

// Session prepares the calls of shareserver.Apply to a holder's server, and records their results.
type Session struct {
	keys     map[string]string
	revision uint64 // of keys

	hasFault        bool
	hasEarlyReplies bool
	checked         time.Time
}

// Spec returns the server's spec. The caller adds FSID, Monitors and Hashes.
func (s *Session) Spec(ctx context.Context, st Store, now State) (spec shareserver.Spec, err error) {
	isDue := time.Since(s.checked) > time.Minute
	if s.keys == nil || now.Revision != s.revision || isDue && s.hasFault { // a user may have been removed from Ceph
		if s.keys, err = st.ensureCephUsers(ctx, now.Config); err != nil {
			return spec, err
		}
		s.revision = now.Revision
	}
	if isDue {
		c, err := st.Connect(ctx)
		if err != nil {
			return spec, err
		}
		// The servers confirm a new or renamed file at once. Only their Ceph client could repeat that change, and it may die with the MDS.
		areOff, err := cluster.TurnOffEarlyReplies(ctx, c)
		if err != nil {
			return spec, err
		}
		s.hasEarlyReplies, s.checked = !areOff, time.Now()
	}
	return shareserver.Spec{Config: now.Config, Keys: s.keys, Recorded: slices.Collect(maps.Keys(now.Clients))}, nil
}

// Record takes the report for the spec of a state. It stores the server's Ceph clients, fences all others, and may add a note.
func (s *Session) Record(ctx context.Context, st Store, now State, r *shareserver.Report) error {
	if s.hasFault = r.Count(share.Unavailable, share.Starting) > 0; s.hasEarlyReplies {
		r.Notes = append(r.Notes, "Ceph's option mds_early_reply is true, so a failure can lose new or renamed files: set it to false")
	}
	if maps.Equal(now.Clients, clientsOf(now.Holder, r.Clients)) {
		return nil
	}
	return st.RecordClients(ctx, now.Holder, r.Clients)
}

// Retire removes all shares of a server that gets no more calls, and fences it. It can be repeated.
//
// The SMB users remain, so that a later share of the volume gives them their files again.
func (st Store) Retire(ctx context.Context) error {
	_, err := st.Update(ctx, func(now *State) error {
		if len(now.Shares) == 0 {
			return ErrUnchanged
		}
		users := []string{st.Server.RecoveryUser()}
		for _, s := range now.Shares {
			users = append(users, st.Server.MountUser(s.ID), st.Server.NFSUser(s.ID))
		}
		clients := now.Clients
		now.Shares, now.Holder, now.Clients = nil, "", nil
		return cmp.Or(st.RemoveCephUsers(ctx, users...), st.Fence(ctx, clients, ""))
	})
	return err
}
