package mirror

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// promote makes a volume the primary, and applies its settings. It can be repeated for the second part.
func (x *session) promote(ctx context.Context, request mirrorapi.VolumeRequest) (result mirrorapi.Outcome, err error) {
	v, m, err := x.findMirror(ctx, request.Volume)
	if err != nil {
		return result, err
	}
	m.Points = slices.DeleteFunc(m.Points, func(p point) bool { // the preview must not show the age of a deleted snapshot
		_, err := x.volumes.Record(ctx, m.driver(), record.KindSnapshot, p.Name)
		return errors.Is(err, fault.NotFound)
	})
	result.Mirror, result.Approval = x.describe(v, m), m.approval()
	switch {
	case m.Role == primary && m.Diverged && request.Force:
		m, err = x.prevail(ctx, v, m, request.DryRun)
	case m.Role == primary && request.AcceptPrimary:
		return result, x.checkOnlyPrimary(ctx, m, request.Force)
	case m.isReplaced():
		err = volumeid.RefuseReplaced(m.Volume, map[string]string{volumeid.Replaced: m.Peer})
	case m.Role == primary && m.Pending != "":
	case m.Role == promoting, m.Role == handingOver && (request.Force || !request.AcceptPrimary):
	default:
		err = x.checkPromotion(ctx, v, m, request.Force)
	}
	if err == nil && !request.DryRun {
		if m, err = x.becomePrimary(ctx, v, m, request.Force); err == nil {
			result.Mirror = x.describe(v, m)
		}
	}
	if err == nil {
		result.Effects, err = x.applySettings(ctx, m, request)
		result.Released = result.Released && (request.DryRun || err != nil || result.IsIncomplete)
	}
	return result, err
}

// becomePrimary needs the mirror's lease only until any job has finished the transition.
func (x *session) becomePrimary(ctx context.Context, v view, m mirror, isForced bool) (_ mirror, err error) {
	if m.Role == standby || m.Role == handingOver {
		if err := x.beginPromotion(ctx, v, m, isForced); err != nil {
			return m, err
		}
		x.progress("preparing volume " + m.Volume)
	}
	err = wait.Until(ctx, 200*time.Millisecond, func() (bool, error) {
		err := x.withMirror(ctx, m.key(), false, (*job).finishTransition)
		if err != nil && !errors.Is(err, fault.Busy) && !errors.Is(err, errNoMirror) {
			return false, err
		}
		now, failed := x.edit(ctx, m.key(), func(m *mirror) error {
			m.ReleasedAt, m.NeedsConsent = time.Time{}, false
			return nil
		})
		if errors.Is(failed, errNoMirror) && v.peer(m.Peer) == nil { // a pass has finished the promotion, and dropped the mirror
			now, failed = mirror{ID: m.ID, Peer: m.Peer, Volume: m.Volume, IsFiles: m.IsFiles, Role: primary}, nil
		}
		volume, unread := x.volumes.Volume(ctx, m.driver(), m.Volume)
		if failed = cmp.Or(failed, unread); failed != nil {
			return false, failed
		}
		m = now
		if m.Role == primary && volume.Mirror() == "" && volume.Context[volumeid.Replaced] == "" {
			return true, nil
		}
		if !errors.Is(err, fault.Busy) {
			return false, fault.New(fault.Aborted, "the copy has changed during its promotion: repeat the command")
		}
		return false, nil
	})
	return m, err
}

// prevail promotes one of two primaries again, so that the other one becomes the copy.
func (x *session) prevail(ctx context.Context, v view, m mirror, isDryRun bool) (_ mirror, err error) {
	if isDryRun {
		return m, nil
	}
	return x.edit(ctx, m.key(), func(m *mirror) error {
		if m.Role != primary {
			return fault.New(fault.Aborted, "volume %s has just become the copy", m.Volume)
		}
		m.Term, m.ReplacedAt, m.Distrusted = min(max(m.Term, m.PeerTerm), maxTerm-1)+1, time.Time{}, v.linkOf(m.Peer)
		return nil
	})
}

// checkOnlyPrimary fails if the peer may have been promoted meanwhile, because the volume would then be outdated.
func (x *session) checkOnlyPrimary(ctx context.Context, m mirror, isForced bool) error {
	if isForced {
		return nil
	}
	other, err := (&job{access: x.access, m: m}).askPeer(ctx)
	if err != nil {
		return x.adviseForce(fault.New(fault.Unavailable, "%v", err), "If that cluster is lost")
	}
	if other.Role != "" && other.Role != standby {
		return fault.New(fault.Busy, "%s has a primary too: this volume first becomes the copy, once no pod uses it", m.Peer)
	}
	return nil
}

// checkPromotion comes before the other cluster gives up its volume.
func (x *session) checkPromotion(ctx context.Context, v view, m mirror, isForced bool) error {
	if m.Role != standby {
		return fault.New(fault.Precondition, "volume %s is already the primary", m.Volume)
	}
	volume, err := x.volumes.Volume(ctx, m.driver(), m.Volume)
	switch {
	case m.restorable().Key == "":
		return fault.New(fault.Precondition, "volume %s has no complete copy yet", m.Volume)
	case err != nil:
		return err
	case volume.IsLocked():
		return fault.New(fault.Precondition, "volume %s needs the other cluster's passphrase: %s first", m.Volume,
			x.advice("run `"+x.Command("mirror", "unlock", m.Volume)+"`", "set spec.passphraseSecretName of the MirrorPeer"))
	case isForced:
		return nil
	}
	var other side
	if err = x.requireLink(ctx, v, m); err == nil {
		other, err = (&job{access: x.access, m: m}).askPeer(ctx)
	}
	if err == nil && (other.Role == "" || other.IsStopped) {
		return x.errNoLongerMirrored(m, x.adviceOnSuccessor(v, m))
	}
	if other.IsInUse {
		return fault.New(fault.Busy,
			"volume %s is in use at %s: run `holdfast mirror release` there, unmount it, or stop its pods", m.Volume, m.Peer)
	}
	if errors.Is(err, fault.Unavailable) || errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied) {
		return x.adviseForce(fault.New(fault.Unavailable, "%v", err), "If that cluster is lost")
	}
	return err
}

func (s *shared) errNoLongerMirrored(m mirror, advice string) error {
	err := fault.New(fault.Precondition, "peer %s no longer mirrors the volume%s", m.Peer, advice)
	return s.adviseForce(err, "To use this copy as it is")
}

func (s *shared) adviseForce(err error, when string) error {
	return fault.Advise(err, "force-promotion", ". %s, %s", when, s.advice("add --force", "create a VolumeRestore with spec.fromMirror.force"))
}

// beginPromotion does not hold the mirror's lease, because the peer's last transfer needs it. The new role interrupts any other transfer.
func (x *session) beginPromotion(ctx context.Context, v view, m mirror, isForced bool) (err error) {
	var other side
	if !isForced && m.Role == standby {
		x.progress("waiting for the last changes from " + m.Peer)
		if other, err = call(ctx, x.shared, m.Peer, callHandOver, m.ID); errors.Is(err, fault.NotFound) {
			return x.errNoLongerMirrored(m, "")
		} else if errors.Is(err, fault.Unavailable) {
			return fmt.Errorf("%w. Nothing is lost, and this volume is still the copy: repeat the command when the link works", err)
		} else if err != nil {
			return err
		}
	}
	was := m.Role
	_, err = x.edit(ctx, m.key(), func(m *mirror) error {
		if m.Role == handingOver { // the peer promotes its copy only after this side has become one
			m.Role = primary
			return nil
		}
		if m.Role != standby || was != standby {
			return fault.New(fault.Aborted, "the volume's role has just changed: repeat the command")
		}
		if !isForced && (other.Role != standby || other.Newest != m.restorable().Key) {
			return x.adviseForce(fault.New(fault.Precondition, "peer %s has another state of the volume, as a copy too: promote it there", m.Peer),
				"To use this copy instead")
		}
		m.Role, m.Term = promoting, min(max(m.Term, other.Term), maxTerm-1)+1
		if isForced {
			m.Distrusted = v.linkOf(m.Peer)
		}
		return nil
	})
	return err
}

// finishPromotion reverts the volume only while it has the mark, because a user may have written to it since.
func (j *job) finishPromotion(ctx context.Context) error {
	if j.volume.Mirror() != "" {
		newest := j.m.restorable()
		if newest.Incarnation != j.volume.Incarnation {
			return errors.Join(fault.New(fault.Precondition, "volume %s has no complete copy any more", j.m.Volume),
				j.save(ctx, func(m *mirror) { m.Role = standby }))
		}
		if err := j.save(ctx, func(m *mirror) { m.Created, m.Transfer = j.volume.Created, nil }); err != nil {
			return err
		}
		if _, err := j.volume.Content().Revert(ctx, newest.Snapshot); err != nil {
			return j.report(ctx, err)
		}
		if err := j.volume.Unmark(ctx); err != nil {
			return j.report(ctx, err)
		}
	}
	j.Log.Info("a standby copy was promoted", logging.KeyName, j.m.Volume)
	return j.save(ctx, func(m *mirror) { m.become(primary, j.Now()) })
}

func (m *mirror) become(r role, now time.Time) {
	m.Role, m.Since, m.Transfer, m.Error, m.RetryAt = r, now.UTC(), nil, "", time.Time{}
	m.Diverged, m.Orphaned, m.NeedsAll, m.Stopped, m.Locked, m.NeedsConsent = false, false, false, false, false, false
	if m.Pending == ownSettings {
		m.Former = m.Settings
	}
	m.Protection = mirrorapi.Protection{} // a VolumeProtection that still exists adopts the mirror again
	m.ReplacedAt, m.ReleasedAt, m.Mounts, m.Repairs, m.Comparison, m.Pending = time.Time{}, time.Time{}, nil, nil, comparison{}, ""
	if r == standby {
		m.Distrusted = ""
	} else if m.Settings != nil {
		m.Pending = settingsOfPeer
	}
}

// handOver sends the last changes of a volume that nobody uses, and leaves it as a copy. It can be repeated.
func (x *session) handOver(ctx context.Context, p peerState, id string) (result side, err error) {
	err = x.withPeersMirror(ctx, p, id, func(j *job, ctx context.Context) error {
		if j.volume == nil || j.m.Stopped {
			return errNoMirror
		}
		if j.m.NeedsConsent {
			return fault.New(fault.Busy, "a forced promotion has stopped the volume: %s",
				x.advice("its administrator must demote or release it", "its pods must be stopped"))
		}
		err := j.finishTransition(ctx)
		if err == nil && j.m.Role == primary {
			err = j.sendLast(ctx)
		}
		result = j.side()
		return err
	})
	return result, err
}

func (j *job) sendLast(ctx context.Context) error {
	err := j.save(ctx, func(m *mirror) { m.Role = handingOver })
	if err == nil {
		err = j.volume.Mark(ctx, j.m.ID)
	}
	if err == nil {
		err = j.sendPresent(ctx)
	}
	if err == nil { // the mark does not stop a client that bypasses CSI
		err = j.volume.RequireClosed(ctx)
	}
	if err == nil {
		err = j.becomeCopy(ctx)
	}
	if err != nil && j.m.Role == handingOver {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		defer cancel()
		return errors.Join(err, j.cancelHandOver(ctx))
	}
	return err
}

func (j *job) cancelHandOver(ctx context.Context) error {
	now, err := j.edit(ctx, j.m.key(), func(*mirror) error { return nil }) // a write whose response was lost may have ended it
	if err != nil || now.Role != handingOver {
		return err
	}
	if err := j.volume.Unmark(ctx); err != nil {
		return err
	}
	return j.save(ctx, func(m *mirror) { m.Role = primary })
}

// becomeCopy needs the mark, and a last point with the volume's content.
// The points of the time before a rollback belong to another image, so they are deleted.
func (j *job) becomeCopy(ctx context.Context) error {
	if err := j.deletePoints(ctx, func(p point) bool { return p.Incarnation != j.volume.Incarnation && !p.History }); err != nil {
		return err
	}
	err := j.save(ctx, func(m *mirror) {
		m.Points = slices.DeleteFunc(m.Points, func(p point) bool { return p.Incarnation != j.volume.Incarnation })
	})
	if err = cmp.Or(err, j.measure(ctx)); err != nil {
		return err
	}
	now, err := j.edit(ctx, j.m.key(), func(m *mirror) error {
		if m.Role == primary {
			return fault.New(fault.Aborted, "a command has cancelled the hand-over")
		}
		m.become(standby, j.Now())
		m.Own = 0
		for i, p := range m.Points {
			m.Points[i].History, m.Points[i].KeptUntil, m.Own = true, time.Time{}, m.Own+p.Space
			if i == len(m.Points)-1 {
				m.Points[i].KeptUntil = j.Now().Add(handedOverLife).UTC()
			}
		}
		return nil
	})
	if err == nil {
		j.m = now
		j.Log.Info("a mirrored volume became the standby copy", logging.KeyName, j.m.Volume)
		_ = j.volume.Pin(ctx, j.m.newest().Name) // each pass repeats it
	}
	return err
}

const handedOverLife = 28 * 24 * time.Hour

// finishDemotion keeps the volume's content in a snapshot, once.
func (j *job) finishDemotion(ctx context.Context) error {
	err := j.volume.Mark(ctx, j.m.ID)
	if errors.Is(err, fault.Busy) {
		return errors.Join(err, j.save(ctx, func(m *mirror) { m.Role = primary }))
	}
	newest, differs := last(j.usable()), true
	if err == nil && newest.Unsent {
		_, differs, err = j.volume.Content().Measure(ctx, content.Span{Since: newest.Snapshot}, 0)
	}
	if err == nil && differs {
		err = j.addPoint(ctx, point{Key: rand.Text(), Time: j.Now().UTC(), Unsent: true, History: true}, func(*mirror) error { return nil })
	}
	if err == nil {
		err = j.becomeCopy(ctx)
	}
	return j.report(ctx, err)
}

// demote gives up this cluster's volume in favour of the peer's, whichever was promoted later.
func (x *session) demote(ctx context.Context, request mirrorapi.VolumeRequest) (row mirrorapi.Outcome, err error) {
	v, m, err := x.findMirror(ctx, request.Volume)
	if err == nil {
		err = x.requireLink(ctx, v, m)
	}
	if err != nil {
		return row, err
	}
	err = x.withMirror(ctx, m.key(), true, func(j *job, ctx context.Context) error {
		other, err := j.askPeer(ctx)
		row.Mirror = x.describe(v, j.m)
		switch {
		case j.m.Role == standby:
			return fault.New(fault.Precondition, "volume %s is already the copy", m.Volume)
		case err != nil:
			return err
		case other.Role != primary || j.volume == nil:
			return fault.New(fault.Precondition, "peer %s has no primary of the volume: to move it, run `holdfast mirror promote` there", m.Peer)
		case len(j.volume.Published) > 0:
			return fault.New(fault.Busy, "volume %s is in use: unmount it first", m.Volume)
		case request.DryRun:
			return nil
		}
		if err = j.save(ctx, func(m *mirror) { m.Role = demoting }); err == nil {
			err = j.finishDemotion(ctx)
		}
		row.Mirror = x.describe(v, j.m)
		return err
	})
	return row, err
}
