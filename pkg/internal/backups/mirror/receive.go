package mirror

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/mirror/rbdcopy"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/retention"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/shell"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// A copy costs space even without data: records, and object maps that grow with its size.
const (
	maxCopies = 256
	// maxThinness is how many times a volume may be larger than the peer's space.
	maxThinness = 100
)

var errNotStandby = fault.New(fault.Precondition, "its copy has been promoted")

func (x *session) begin(ctx context.Context, p peerState, o offer) (at position, err error) {
	if err := o.check(); err != nil {
		return at, err
	}
	if o.Size/maxThinness > p.Space {
		return at, errNoSpace(p)
	}
	if err := x.admit(ctx, p, o); err != nil {
		return at, err
	}
	err = x.withPeersMirror(ctx, p, o.ID, func(j *job, ctx context.Context) error {
		if j.m.Role != standby {
			return errNotStandby
		}
		err := j.interruptible(ctx, func(ctx context.Context) (err error) {
			at, err = j.prepareCopy(ctx, o)
			return err
		})
		if err != nil && j.m.ID != "" {
			return j.report(ctx, err)
		}
		return err
	})
	return at, err
}

// admit stores the state of a new copy.
func (x *session) admit(ctx context.Context, p peerState, o offer) error {
	x.admitting.Lock()
	defer x.admitting.Unlock()
	v, err := x.view(ctx)
	switch own := v.mirrorsOf(p.Name); {
	case err != nil || slices.ContainsFunc(own, func(m mirror) bool { return m.ID == o.ID }):
		return err
	case !p.AcceptsVolumes:
		return fault.New(fault.Denied, "it accepts no new volumes from this cluster: run `holdfast mirror set %s --space SIZE` there",
			shell.Quote(p.Name))
	case len(own) >= maxCopies:
		return fault.New(fault.Exhausted, "it accepts at most %d volumes from one peer", maxCopies)
	}
	for _, name := range []string{o.Volume, p.Name + "-" + o.Volume, p.Name + "-" + strings.ToLower(o.ID[:8])} {
		if !volumePattern.MatchString(name) || len(name) > maxVolumeName ||
			slices.ContainsFunc(v.mirrors, func(m mirror) bool { return m.Volume == name }) {
			continue
		}
		if err := x.csi.CheckNameFree(ctx, record.KindVolume, "", name); err == nil {
			return x.create(ctx, mirror{ID: o.ID, Peer: p.Name, Volume: name, Role: standby, Since: x.Now().UTC(), Period: o.Period.Shortest()})
		} else if !errors.Is(err, fault.Exists) {
			return err
		}
	}
	return fault.New(fault.Exists, "it has no free name for the copy")
}

// prepareCopy returns the copy to the base of a transfer, unless that transfer has begun.
func (j *job) prepareCopy(ctx context.Context, o offer) (at position, err error) {
	if err := j.ensureCopy(ctx, o); err != nil {
		return at, err
	}
	points := j.usable()
	if slices.ContainsFunc(points, func(p point) bool { return p.Key == o.Key }) {
		return position{Done: true}, nil
	}
	if len(points) > 0 && (o.Secret == nil) != (j.volume.Encryption == nil) {
		return at, fault.New(fault.Invalid, "the volume and its copy differ in their encryption")
	}
	var base point
	for _, p := range points {
		if slices.Contains(o.Bases, p.Key) && !j.m.NeedsAll {
			base = p
		}
	}
	next := transfer{Key: o.Key, Base: base.Key, Size: uint64(o.Size), Time: j.Now().Add(-o.Age).UTC(), Secret: o.Secret}
	if t := j.m.Transfer; t != nil && t.Key == next.Key && t.Base == next.Base && t.Size == next.Size {
		next.Offset = t.Offset
	} else if err := j.resetCopy(ctx, base, o.Size); err != nil {
		return at, err
	}
	if err := j.measure(ctx); err != nil {
		return at, err
	}
	if next.Space, _, err = j.volume.Measure(ctx, rbdcopy.Span{Since: last(points).Snapshot}); err != nil {
		return at, err
	}
	return position{Base: base.Key, Offset: next.Offset}, j.save(ctx, func(m *mirror) {
		m.Transfer, m.Term, m.Period, m.Orphaned, m.Error = &next, max(m.Term, o.Term), o.Period.Shortest(), false, ""
	})
}

func last(points []point) point {
	if len(points) == 0 {
		return point{}
	}
	return points[len(points)-1]
}

// resetCopy also undoes the writes of any other program, which a difference would not notice.
func (j *job) resetCopy(ctx context.Context, base point, size storage.Bytes) error {
	err := j.save(ctx, func(m *mirror) {
		if m.Transfer != nil {
			m.Transfer = &transfer{Space: m.Transfer.Space}
		}
	})
	if err == nil {
		err = j.volume.Grow(ctx, size)
	}
	if err == nil {
		err = j.volume.Revert(ctx, base.Snapshot)
	}
	return err
}

func (j *job) ensureCopy(ctx context.Context, o offer) error {
	if j.volume != nil {
		return nil
	}
	if len(j.m.Points) > 0 && j.isUnready {
		return fault.New(fault.Aborted, "its copy is being deleted")
	}
	if len(j.m.Points) > 0 || j.m.Transfer != nil { // the user has deleted the copy
		return errors.Join(fault.New(fault.Aborted, "its copy was deleted, so the next transfer creates another"), j.drop(ctx))
	}
	_, err := j.csi.Create(ctx, csiclient.Request{
		Name: j.m.Volume, Driver: storage.RBD, Bytes: o.Size, Block: o.Block, Filesystem: o.FsType,
		Parameters: map[string]string{volumeid.StandbyCopy: j.m.ID},
	})
	if err == nil {
		err = j.findVolume(ctx)
	}
	if err == nil && j.volume == nil {
		return fault.New(fault.Aborted, "another volume has taken the name of the copy")
	}
	return err
}

// receive applies a stream, and takes the snapshot that makes it count.
func (j *job) receive(ctx context.Context, u upload, body io.ReadCloser) error {
	t := j.m.Transfer
	if j.m.Role != standby {
		return errNotStandby
	}
	if j.volume == nil || t == nil || t.Key == "" || (upload{j.m.ID, t.Key, t.Base, t.Offset}) != u {
		return fault.New(fault.Aborted, "the copy has changed since the transfer began")
	}
	v, err := j.view(ctx)
	if err != nil {
		return err
	}
	charge, release := j.meter.open(*j.peer, v.mirrorsOf(j.m.Peer), j.m)
	defer release()
	space := t.Space
	err = j.interruptible(ctx, func(ctx context.Context) error {
		defer context.AfterFunc(ctx, func() { _ = body.Close() })()
		return j.volume.Receive(ctx, rbdcopy.Transfer{
			In: body, From: t.Offset, Size: t.Size,
			Charge: func(more storage.Bytes) error {
				err := charge(more)
				if err == nil {
					space += more
				}
				return err
			},
			Checkpoint: func(offset uint64) error {
				return j.save(ctx, func(m *mirror) {
					if m.Transfer != nil && m.Transfer.Key == t.Key {
						m.Transfer.Offset, m.Transfer.Space = offset, space
					}
				})
			},
		})
	})
	if errors.Is(err, rbdcopy.ErrDiffers) {
		err = errors.Join(err, j.save(ctx, func(m *mirror) { m.NeedsAll, m.Transfer = true, &transfer{Space: space} }))
	}
	if err == nil {
		err = j.commit(ctx, *t, func(measured storage.Bytes) error { return charge(measured - space) })
	}
	if errors.Is(err, fault.Unavailable) { // the sender resumes, and reports the link
		return err
	}
	return j.report(ctx, err)
}

// commit measures the space first, because a revert and a partial discard write without a charge.
func (j *job) commit(ctx context.Context, t transfer, admit func(storage.Bytes) error) error {
	space, _, err := j.volume.Measure(ctx, rbdcopy.Span{Since: last(j.usable()).Snapshot})
	if err == nil {
		err = admit(space)
	}
	if err == nil {
		err = j.volume.SetKey(ctx, t.Secret)
	}
	if err != nil {
		return err
	}
	p := point{Key: t.Key, Time: t.Time, Common: true, History: true, Space: space, After: new(last(j.usable()).Snapshot)}
	err = j.addPoint(ctx, p, func(m *mirror) error {
		if m.Role != standby {
			return errNotStandby
		}
		m.Transfer, m.NeedsAll, m.HadCopy, m.Locked = nil, false, true, j.volume.IsLocked()
		return nil
	})
	if err != nil {
		return err
	}
	j.Log.Info("a standby copy was updated", obs.KeyName, j.m.Volume)
	return j.expire(ctx)
}

// expire applies the receiver's rule, by the receiver's clock. However often a peer sends, it only replaces the snapshots of the current
// periods.
func (j *job) expire(ctx context.Context) error {
	if j.peer == nil {
		return nil
	}
	candidates := slices.DeleteFunc(slices.Clone(j.m.Points), func(p point) bool { return p.Unsent || j.Now().Before(p.KeptUntil) })
	expired := retention.Expired(j.peer.Keep, candidates, func(p point) time.Time { return p.Taken }, j.Now())
	newest, base := j.m.newest(), cmp.Or(j.m.Transfer, &transfer{}).Base
	err := j.deletePoints(ctx, func(p point) bool {
		return p.Key != newest.Key && p.Key != base && slices.ContainsFunc(expired, func(e point) bool { return e.Name == p.Name })
	})
	return errors.Join(err, j.measure(ctx))
}

// measure updates the space of each point whose predecessor has changed.
func (j *job) measure(ctx context.Context) error {
	after := ""
	for _, p := range j.usable() {
		if p.After == nil || *p.After != after {
			space, _, err := j.volume.Measure(ctx, rbdcopy.Span{Since: after, Until: p.Snapshot})
			if err == nil {
				err = j.save(ctx, func(m *mirror) {
					if i := slices.IndexFunc(m.Points, func(stored point) bool { return stored.Name == p.Name }); i >= 0 {
						m.Points[i].Space, m.Points[i].After = space, new(after)
					}
				})
			}
			if err != nil {
				return err
			}
		}
		after = p.Snapshot
	}
	return nil
}

// tendCopy also learns the primary's term, so that a forced promotion exceeds it.
func (j *job) tendCopy(ctx context.Context) error {
	if err := j.save(ctx, func(m *mirror) { m.Locked = j.volume.IsLocked() }); err != nil || j.peer == nil {
		return err
	}
	if err := j.expire(ctx); err != nil {
		return j.report(ctx, err)
	}
	other, err := j.askPeer(ctx)
	if err != nil {
		return err
	}
	return j.save(ctx, func(m *mirror) { m.Term, m.Orphaned = max(m.Term, other.Term), other.Role == "" })
}

// meter enforces a peer's space across its concurrent transfers.
type meter struct {
	mu     sync.Mutex
	used   map[string]map[string]storage.Bytes // by peer and mirror
	active map[string]bool
}

func errNoSpace(p peerState) error {
	return fault.New(fault.Exhausted, "the copies would need more than their limit of %s: in the receiving cluster, run "+
		"`holdfast mirror set %s --space SIZE`, or delete snapshots of the copies", p.Space, shell.Quote(p.Name))
}

// open begins a transfer to one of a peer's mirrors.
func (m *meter) open(p peerState, all []mirror, own mirror) (charge func(storage.Bytes) error, release func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.used == nil {
		m.used, m.active = map[string]map[string]storage.Bytes{}, map[string]bool{}
	}
	used := map[string]storage.Bytes{}
	for _, other := range all {
		used[other.key()] = other.used()
		if m.active[other.key()] {
			used[other.key()] = m.used[p.Name][other.key()]
		}
	}
	m.used[p.Name], m.active[own.key()] = used, true
	charge = func(more storage.Bytes) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		total := more
		for _, space := range m.used[p.Name] {
			total += space
		}
		if total > p.Space {
			return errNoSpace(p)
		}
		m.used[p.Name][own.key()] += more
		return nil
	}
	return charge, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.active, own.key())
	}
}
