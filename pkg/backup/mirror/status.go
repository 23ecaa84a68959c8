package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

//holdfast:checks one-machine members kubernetes

// lastView is the state for Status, which must not wait for the cluster.
type lastView struct {
	mu      sync.Mutex
	view    view
	failure error
	since   time.Time // of the failure
}

// note updates a mirror between two passes.
func (l *lastView) note(m mirror) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view.mirrors = slices.Clone(l.view.mirrors)
	if i := slices.IndexFunc(l.view.mirrors, func(old mirror) bool { return old.key() == m.key() }); i >= 0 {
		l.view.mirrors[i] = m
	}
}

func (s *shared) refresh(ctx context.Context) (v view, err error) {
	connecting, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	c, err := s.Connect(connecting)
	if err == nil {
		v, err = newStore(c, "").view(ctx)
	}
	s.known.mu.Lock()
	defer s.known.mu.Unlock()
	if err == nil {
		s.known.view, s.known.failure, s.known.since = v, nil, time.Time{}
	} else if ctx.Err() == nil {
		s.known.failure, s.known.since = err, cmp.Or(s.known.since, time.Now())
	}
	return v, err
}

// Overview reads the peers and the mirrors.
func (s *Service) Overview(ctx context.Context) (mirrorapi.Overview, error) {
	v, err := s.refresh(ctx)
	return s.overview(v), err
}

// Peers returns the last known peers.
func (s *Service) Peers() (list []statusapi.MirrorPeer) {
	s.known.mu.Lock()
	v := s.known.view
	s.known.mu.Unlock()
	for _, p := range v.Peers {
		list = append(list, statusapi.MirrorPeer{Name: p.Name, Link: s.describePeer(v, p).Link})
	}
	return list
}

// Details returns the last known mirrors, including the stopped ones that still have snapshots.
func (s *Service) Details() (list []mirrorapi.Details) {
	s.known.mu.Lock()
	v := s.known.view
	s.known.mu.Unlock()
	for _, m := range v.mirrors {
		d := mirrorapi.Details{
			Mirror: s.describe(v, m), ID: m.ID, Driver: m.driver(), Of: m.Claim, Protection: m.Protection, IsStopped: m.Stopped,
			HasPeer: v.peer(m.Peer) != nil, WasNeverACopy: m.IsOrigin && m.Role == primary && m.Term == 0,
		}
		for _, p := range m.Points {
			if p.Snapshot != "" && (p.Common || p.Unsent) {
				d.History = append(d.History, mirrorapi.Snapshot{Name: p.Name, Time: p.Time, IsUnsent: p.Unsent})
			}
		}
		list = append(list, d)
	}
	return list
}

func (s *shared) overview(v view) mirrorapi.Overview {
	o := mirrorapi.Overview{Peers: []mirrorapi.Peer{}, Mirrors: []statusapi.Mirror{}}
	for _, p := range v.Peers {
		o.Peers = append(o.Peers, s.describePeer(v, p))
	}
	for _, m := range v.mirrors {
		if !m.Stopped {
			o.Mirrors = append(o.Mirrors, s.describe(v, m))
		} else if !m.KeepsBaseUntil.IsZero() {
			o.Stopped = append(o.Stopped, s.describe(v, m))
		}
	}
	slices.SortFunc(o.Mirrors, func(a, b statusapi.Mirror) int { return cmp.Compare(a.Volume, b.Volume) })
	return o
}

func (s *shared) describePeer(v view, p peerState) mirrorapi.Peer {
	shown := mirrorapi.Peer{
		Name: p.Name, Machine: p.Machine, LinkID: p.Link, Owner: p.Owner, Listen: p.Listen, Addresses: p.Addresses, InvitedUntil: p.InvitedUntil,
		Link: mirrorapi.Connected, Space: p.Space, Keep: p.Keep.String(), AcceptsVolumes: p.AcceptsVolumes, BandwidthLimit: p.BandwidthLimit,
		SendsKeys: p.SendsKeys, SendsPasswords: p.SendsPasswords,
	}
	for _, m := range v.mirrorsOf(p.Name) {
		shown.Used += m.used()
	}
	switch _, err := s.links.client(p.Name); {
	case p.isInvited() && s.Now().After(p.InvitedUntil):
		shown.Link = "the invitation has expired"
	case p.Machine != s.Machine:
		shown.Link = "only " + p.Machine + " knows"
	case p.isInvited():
		shown.Link = "invited"
	case err != nil:
		shown.Link = err.Error()
	}
	return shown
}

func (s *shared) describe(v view, m mirror) statusapi.Mirror {
	newest := m.newest()
	row := statusapi.Mirror{
		Volume: m.Volume, Peer: m.Peer, Role: statusapi.MirrorCopy, Period: m.Period.PeriodName(), Complete: newest.Time, Snapshot: newest.Name,
		Used: m.used(), Diverged: m.Diverged, Locked: m.Locked, Unsent: m.unsent().Name, Error: cmp.Or(m.Error, m.ExpiryError),
		Type: backup.TypeOf(m.driver()), Omitted: m.Omitted, Compared: m.Comparison.Finished, HandingOver: m.Role == handingOver,
		Released: m.Pending != "" && !m.isReplaced(),
	}
	if m.Claim != nil {
		row.Claim = m.Claim.Namespace + "/" + m.Claim.Name
	}
	if m.Role != standby && m.Role != promoting {
		row.Role, row.LastSent = statusapi.MirrorPrimary, m.LastSent
	}
	if t := m.Transfer; t != nil && t.Size > 0 && !m.Orphaned {
		if row.Stalled = s.Now().Sub(m.Moved) > quietAfter; !row.Stalled {
			row.Percent = new(t.percent())
		}
	}
	if m.Diverged && m.PeerTerm != m.Term {
		row.Replaced = map[bool]string{true: statusapi.ReplacedHere, false: statusapi.ReplacedAtPeer}[m.PeerTerm > m.Term]
	}
	switch {
	case v.peer(m.Peer) == nil:
		row.Note, row.Error = "its peer was removed", ""
	case m.Orphaned:
		row.Note, row.Successor = "its peer no longer mirrors it"+s.adviceOnSuccessor(v, m), v.successorOf(m)
		fallthrough
	default:
		row.Late = m.Period.Late(cmp.Or(newest.Time, m.Since), s.Now()) || m.Role == standby && m.restorable().Key == "" && m.HadCopy
	}
	return row
}

// successorOf names the copy of a volume that the peer has created again, which could not get the name of the old copy.
func (v view) successorOf(old mirror) string {
	for _, m := range v.mirrorsOf(old.Peer) {
		if m.Volume == old.Peer+"-"+old.Volume && !m.Orphaned {
			return m.Volume
		}
	}
	return ""
}

func (s *shared) adviceOnSuccessor(v view, old mirror) string {
	if name := v.successorOf(old); name != "" {
		return s.advice("; the copy of its newer volume of that name is "+name, "")
	}
	return ""
}

// unreadableAfter is how long the state may be unreadable before that is a fault of its own.
const unreadableAfter = 10 * time.Minute

// Status returns the last known mirrors and their problems. It does not wait for the cluster.
func (s *Service) Status() (rows []statusapi.Mirror, checks []health.Check) {
	s.known.mu.Lock()
	v, failure, since := s.known.view, s.known.failure, s.known.since
	s.known.mu.Unlock()
	// There is one check for each code, because notifications and alerts identify a problem by its code.
	problems, subject := health.Problems{}, "all mirrors"
	note := func(applies bool, code codes.Code, format string, args ...any) {
		if applies {
			problems.Add(code, subject, format, args...)
		}
	}
	note(errors.Is(failure, fault.Precondition) || errors.Is(failure, fault.Unsupported) ||
		failure != nil && len(v.mirrors) > 0 && time.Since(since) > unreadableAfter,
		codes.MirrorLate, "the state of the mirrors is unknown: %v", failure)
	rows = s.overview(v).Mirrors
	for i, r := range rows {
		if s.IsKubernetes {
			r.Volume = r.Claim
			if slices.ContainsFunc(rows[:i], func(other statusapi.Mirror) bool { return other.Claim == r.Claim }) {
				r.Volume += " (" + rows[i].Volume + ")"
			}
			rows[i].Volume = r.Volume
		}
		subject = "volume " + r.Volume
		age := "it has no complete copy yet"
		if !r.Complete.IsZero() {
			age = "its newest complete copy is from " + plural.Ago(r.Complete, s.Now())
		}
		note(r.Diverged, codes.MirrorDiverged, "volume %s %s", r.Volume, r.Divergence())
		note(r.Released, codes.MirrorReleased, "volume %s waits for `mirror promote` to start its mounts, share and schedules", r.Volume)
		note(r.Error != "", codes.MirrorFailed, "the mirror of volume %s has failed, and %s: %s", r.Volume, age, r.Error)
		note(r.Late && !r.Diverged, codes.MirrorLate, "the mirror of volume %s is overdue: %s", r.Volume, age)
		note(r.Locked, codes.MirrorLocked, "the standby copy %s cannot be used without the passphrase of %s", r.Volume, r.Peer)
	}
	for _, c := range problems.Checks() {
		c.Action = s.Command("explain", c.Code)
		checks = append(checks, c)
	}
	return rows, checks
}
