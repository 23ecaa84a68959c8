package sharestore

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
)

// Session prepares the calls of shareserver.Apply to a holder's server, and records their results.
type Session struct {
	keys     map[string]string
	revision uint64 // of keys

	hasFault        bool
	hasEarlyReplies bool
	checked         time.Time

	free     map[string]storage.Bytes
	measured time.Time // the last attempt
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
		areOff, err := admin.TurnOffEarlyReplies(ctx, c)
		if err != nil {
			return spec, err
		}
		s.hasEarlyReplies, s.checked = !areOff, time.Now()
	}
	s.measure(ctx, st)
	return shareserver.Spec{Config: now.ForServers(), Keys: s.keys, Recorded: slices.Collect(maps.Keys(now.Clients)), Free: s.free}, nil
}

const measureInterval, measureTimeout = 10 * time.Second, 3 * time.Second

// measure reads the pools' free space. A failure must not delay a failover, and leaves the space unknown.
func (s *Session) measure(ctx context.Context, st Store) {
	if time.Since(s.measured) < measureInterval {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	s.free, s.measured = nil, time.Now()
	if c, err := st.Connect(ctx); err == nil {
		if pools, err := c.Pools(ctx); err == nil {
			s.free = usableSpace(pools)
			if len(s.free) < len(pools) { // the statistics arrive within seconds
				s.measured = s.measured.Add(time.Second - measureInterval)
			}
		}
	}
}

// usableSpace holds back a tenth of a pool's disks, which is about the distance between Ceph's warning and its end of all writes.
func usableSpace(pools []ceph.PoolInfo) map[string]storage.Bytes {
	free := map[string]storage.Bytes{}
	for _, p := range pools {
		switch {
		case p.Full:
			free[p.Name] = 0
		case p.MaxAvail > 0: // otherwise the pool may only lack statistics, and Time Machine must not delete backups for that
			size := float64(p.MaxAvail)
			for _, other := range pools {
				if other.MaxAvail > 0 && useSameDisks(p, other) {
					size += float64(other.Stored) * float64(p.MaxAvail) / float64(other.MaxAvail) // as if it had p's redundancy
				}
			}
			free[p.Name] = max(0, p.MaxAvail-storage.Bytes(size/10))
		}
	}
	return free
}

// useSameDisks compares the raw free space of two pools, from which Ceph derives MaxAvail. For an erasure-coded pool, MaxAvail times Size
// is that space times its number of data chunks, which is at most MinSize.
func useSameDisks(a, b ceph.PoolInfo) bool {
	ratio := float64(a.MaxAvail) * float64(max(1, a.Size)) / (float64(b.MaxAvail) * float64(max(1, b.Size)))
	for chunksOfA := 1; chunksOfA <= max(1, a.MinSize); chunksOfA++ {
		for chunksOfB := 1; chunksOfB <= max(1, b.MinSize); chunksOfB++ {
			if math.Abs(ratio*float64(chunksOfB)/float64(chunksOfA)-1) < 0.001 {
				return true
			}
		}
	}
	return false
}

// Record takes the report for the spec of a state. It stores the server's Ceph clients, fences all others, and may add a note.
func (s *Session) Record(ctx context.Context, st Store, now State, r *shareserver.Report) error {
	s.hasFault = r.Count(share.Unavailable, share.Starting) > 0
	if s.hasEarlyReplies {
		r.Notes = append(r.Notes, "Ceph's option mds_early_reply is true, so a failure can lose new or renamed files: set it to false")
	}
	// The clients come first, because a failover fences only recorded ones.
	if !maps.Equal(now.Clients, clientsOf(now.Holder, r.Clients)) {
		if err := st.RecordClients(ctx, now.Holder, r.Clients); err != nil {
			return err
		}
	}
	if !storeFindings(slices.Clone(now.Shares), *r) {
		return nil
	}
	_, err := st.Update(ctx, func(now *State) error {
		if !storeFindings(now.Shares, *r) {
			return ErrUnchanged
		}
		return nil
	})
	return err
}

// storeFindings copies what the server has found in the volumes, which must outlast its restart.
func storeFindings(shares []share.Share, r shareserver.Report) (hasChanged bool) {
	for i, s := range shares {
		if has, isKnown := r.HasRawNames[s.ID]; isKnown && has != s.HasRawNames {
			shares[i].HasRawNames, hasChanged = has, true
		}
		switch status := r.Status[share.SMB][s.ID]; {
		case s.Default != share.IfEmpty || s.Prepare != nil:
		case status.IsPrepared:
			shares[i].Default, hasChanged = share.WasEmpty, true
		case status.IsUnprepared:
			shares[i].Default, hasChanged = share.Unprepared, true
		}
	}
	return hasChanged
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
