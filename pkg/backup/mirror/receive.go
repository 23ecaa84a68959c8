package mirror

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// maxCopies exists because a copy costs space even without data.
const maxCopies = 256

var errNotStandby = fault.New(fault.Precondition, "its copy has been promoted")

func (x *session) begin(ctx context.Context, p peerState, o offer) (at position, err error) {
	if err := o.check(); err != nil {
		return at, err
	}
	if o.Size/content.MaxThinness > p.Space {
		return at, x.errNoSpace(p)
	}
	if err := x.admit(ctx, p, o); err != nil {
		return at, err
	}
	err = x.withPeersMirror(ctx, p, o.ID, func(j *job, ctx context.Context) error {
		if j.m.Role != standby {
			return errNotStandby
		}
		if j.m.IsFiles != o.IsFiles {
			return fault.New(fault.Invalid, "the volume and its copy differ in their type")
		}
		err := j.interruptible(ctx, func(ctx context.Context) (err error) {
			if at, err = j.prepareCopy(ctx, o); err == nil {
				err = j.storeSettings(ctx, o)
			}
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
		return fault.New(fault.Denied, "it accepts no new volumes from this cluster: %s there", x.adviceOnSpace(p))
	case len(own) >= maxCopies:
		return fault.New(fault.Exhausted, "it accepts at most %d volumes from one peer", maxCopies)
	}
	place, err := x.Place(ctx, p.Name, o.ID, o.Volume, o.Claim)
	if err != nil {
		return err
	}
	for _, name := range place.Names {
		if !volumePattern.MatchString(name) || len(name) > maxVolumeName ||
			slices.ContainsFunc(v.mirrors, func(m mirror) bool { return m.Volume == name }) {
			continue
		}
		if found, err := x.volumesNamed(ctx, name); err != nil {
			return err
		} else if len(found) == 0 {
			return x.create(ctx, mirror{
				ID: o.ID, Peer: p.Name, Volume: name, IsFiles: o.IsFiles, Claim: place.Claim, Role: standby, Since: x.Now().UTC(),
				Period: o.Period.Shortest(),
			})
		}
	}
	return fault.New(fault.Exists, "it has no free name for the copy")
}

// prepareCopy returns the copy to the base of a transfer, unless that transfer has started.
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
	next := transfer{Key: o.Key, Base: base.Key, Size: uint64(o.Size), Length: o.Length, Time: j.Now().Add(-o.Age).UTC(), Secret: o.Secret}
	if t := j.m.Transfer; t != nil && t.Key == next.Key && t.Base == next.Base && t.Size == next.Size {
		next.Offset = t.Offset
	} else if err := j.resetCopy(ctx, base, o.Size); err != nil {
		return at, err
	}
	if err := j.measure(ctx); err != nil {
		return at, err
	}
	next.Space, _, err = j.volume.Content().Measure(ctx, content.Span{Since: last(points).Snapshot}, j.m.Transfer.Space)
	if err != nil {
		return at, err
	}
	at = position{Base: base.Key, Offset: next.Offset}
	if r, err := j.volumes.Record(ctx, j.m.driver(), record.KindSnapshot, base.Name); err == nil {
		at.IsInexact = r.Context[volumeid.Unlocked] != ""
	}
	return at, j.save(ctx, func(m *mirror) {
		m.Transfer, m.Term, m.Period, m.Orphaned, m.Error = &next, max(m.Term, o.Term), o.Period.Shortest(), false, ""
		m.Moved = j.Now().UTC()
		if m.Claim != nil && o.Claim != nil && !m.IsOrigin { // a peer cannot move a copy to another namespace
			m.Claim.Claim = o.Claim.Claim
		}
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
	space := cmp.Or(j.m.Transfer, &transfer{}).Space
	note := func() error { return j.save(ctx, func(m *mirror) { m.Transfer = &transfer{Space: space} }) }
	err := note()
	if err == nil {
		err = j.volume.Grow(ctx, size)
	}
	if err != nil {
		return err
	}
	written, err := j.volume.Content().Revert(ctx, base.Snapshot)
	space += written
	if err == nil && j.m.IsFiles {
		space = min(space, base.Whole)
	}
	return errors.Join(err, note())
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
	err := j.csi.CreateCopy(ctx, j.m.Peer, csiclient.Request{
		Name: j.m.Volume, Driver: j.m.driver(), Bytes: o.Size, Block: o.Block, Filesystem: o.FsType,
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
	var files content.Summary
	err = j.interruptible(ctx, func(ctx context.Context) (err error) {
		defer context.AfterFunc(ctx, func() { _ = body.Close() })()
		ctx, moving, stop := j.watch(ctx)
		defer stop()
		files, err = j.volume.Content().Receive(ctx, content.Transfer{
			In: countedReader{body, moving}, From: t.Offset, Size: t.Size,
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
		return err
	})
	if err == nil {
		p := point{Key: t.Key, Time: t.Time, Space: space, Whole: files.Space}
		err = j.commit(ctx, p, t.Secret, func(measured storage.Bytes) error { return charge(measured - space) })
	}
	if err != nil {
		err = j.noteFailedTransfer(ctx, err, space)
	}
	if errors.Is(err, fault.Unavailable) { // the sender resumes, and reports the link
		return err
	}
	return j.report(ctx, err)
}

// noteFailedTransfer records all space that was charged, also since the last checkpoint.
func (j *job) noteFailedTransfer(ctx context.Context, failure error, space storage.Bytes) error {
	if errors.Is(failure, errOverLimit) {
		failure = j.errNoSpace(*j.peer)
	}
	return errors.Join(failure, j.save(ctx, func(m *mirror) {
		if errors.Is(failure, content.ErrDiffers) {
			m.NeedsAll, m.Transfer = true, &transfer{}
		}
		if m.Transfer != nil {
			m.Transfer.Space = space
		}
	}))
}

// commit measures the space first, because a revert and a partial discard write without a charge.
func (j *job) commit(ctx context.Context, p point, key *kms.Wrapped, admit func(storage.Bytes) error) (err error) {
	p.Common, p.History, p.After = true, true, new(last(j.usable()).Snapshot)
	p.Space, _, err = j.volume.Content().Measure(ctx, content.Span{Since: *p.After}, min(p.Space, p.Whole))
	if err == nil {
		err = admit(p.Space)
	}
	if err == nil {
		err = j.volume.SetKey(ctx, key)
	}
	if err != nil {
		return err
	}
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
	j.Log.Info("a standby copy was updated", logging.KeyName, j.m.Volume)
	return j.expire(ctx)
}

// expire applies the receiver's rule, by the receiver's clock. However often a peer sends, it only replaces the snapshots of the current
// periods.
func (j *job) expire(ctx context.Context) error {
	if err := j.volume.Pin(ctx, j.m.newest().Name); err != nil || j.peer == nil {
		return err
	}
	candidates := slices.DeleteFunc(slices.Clone(j.m.Points), func(p point) bool { return p.Unsent || j.Now().Before(p.KeptUntil) })
	expired := retention.Expired(j.peer.Keep, candidates, func(p point) time.Time { return p.Taken }, j.Now())
	newest, base := j.m.newest(), cmp.Or(j.m.Transfer, &transfer{}).Base
	err := j.deleteExpired(ctx, func(p point) bool {
		return p.Key != newest.Key && p.Key != base && slices.ContainsFunc(expired, func(e point) bool { return e.Name == p.Name })
	})
	return errors.Join(err, j.measure(ctx))
}

// measure updates the space of each point whose predecessor has changed.
func (j *job) measure(ctx context.Context) error {
	after := ""
	for _, p := range j.usable() {
		if p.After == nil || *p.After != after {
			space, _, err := j.volume.Content().Measure(ctx, content.Span{Since: after, Until: p.Snapshot}, p.Space)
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

const bothAreCopies = "a promotion was interrupted, so both clusters have a copy with the same content: promote one of them"

// tendCopy also learns the primary's term, so that a forced promotion exceeds it.
func (j *job) tendCopy(ctx context.Context) error {
	if err := j.save(ctx, func(m *mirror) { m.Locked = j.volume.IsLocked() }); err != nil || j.peer == nil {
		return err
	}
	if err := j.expire(ctx); err != nil {
		return j.report(ctx, err)
	}
	other, err := j.askPeerInPass(ctx)
	if err != nil {
		return err
	}
	return j.save(ctx, func(m *mirror) {
		m.Term, m.Orphaned = max(m.Term, other.Term), other.Role == "" || other.IsStopped
		if m.Orphaned || m.Error == bothAreCopies { // no transfer would clear it
			m.Error = ""
		}
		if other.Role == standby && j.Now().Sub(m.Since) > quietAfter { // a planned promotion passes through this state
			m.Error = bothAreCopies
		}
	})
}
