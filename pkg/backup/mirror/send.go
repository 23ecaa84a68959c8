package mirror

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// period returns the schedule of a primary: that of its snapshots, or else hourly. A promoted copy continues with its sender's.
func (j *job) period() retention.Rule {
	fallback := j.m.Period
	if j.m.IsOrigin || fallback.IsZero() {
		fallback = retention.Rule{Hourly: 1}
	}
	return cmp.Or(j.m.Protection.Schedule, j.Schedule(j.m.driver(), j.m.Volume).Shortest(), fallback)
}

func (j *job) isDue() bool {
	newest := j.m.newest()
	return len(j.m.Repairs) > 0 || newest.Time.Before(j.m.Requested) && j.m.Requested.Before(j.Now()) ||
		!j.m.Protection.IsSuspended && (!last(j.usable()).Common || j.m.Period.Due(newest.Time, j.Now()))
}

// tendPrimary runs a transfer if one is due. It takes no snapshot while the peer is away, so none pile up.
func (j *job) tendPrimary(ctx context.Context, isByHand bool) error {
	if err := j.save(ctx, func(m *mirror) { m.Period, m.Locked = j.period(), false }); err != nil {
		return err
	}
	if j.m.isReplaced() {
		if err := j.report(ctx, j.stopReplaced(ctx)); err != nil {
			return err
		}
	}
	if err := cmp.Or(j.noteStoppedPods(ctx), j.deleteSuperseded(ctx)); err != nil {
		return err
	}
	newest, isDue := j.m.newest(), isByHand || j.isDue()
	other, err := j.askPeerInPass(ctx)
	if err != nil && isDue {
		return j.report(ctx, err)
	}
	if err != nil {
		return err
	}
	if other.Role != "" && other.Role != standby {
		return j.meetPrimary(ctx, other)
	}
	if err := j.save(ctx, func(m *mirror) { m.Term, m.Diverged, m.ReplacedAt = max(m.Term, other.Term), false, time.Time{} }); err != nil {
		return err
	}
	if other.IsLocked {
		j.sendPassphrases(ctx)
	}
	isCurrent := other.Newest == newest.Key && !other.IsDemoted && j.m.Error == ""
	isWaiting := j.Now().Before(j.m.RetryAt) && j.m.RetryAt.Sub(j.Now()) <= retryAfter
	switch {
	case !isByHand && (isWaiting || !isDue && j.m.Protection.IsSuspended):
		return nil
	case !isDue && isCurrent:
		return j.compareIfDue(ctx)
	}
	err = j.report(ctx, j.sendPresent(ctx))
	if err == nil && other.Newest == "" { // the copy is new
		j.sendPassphrases(ctx)
	}
	return err
}

// sendPassphrases only logs a failure, because the peer reports its locked copy.
func (j *job) sendPassphrases(ctx context.Context) {
	if j.Site == nil || !j.peer.SendsKeys || j.volume.Encryption == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	passphrases, err := j.Site.Passphrases()
	if err == nil {
		_, err = call(ctx, j.shared, j.m.Peer, callUnlock, mirrorapi.UnlockRequest{Volume: j.m.ID, Passphrases: passphrases})
	}
	if err != nil {
		j.Log.Warn("could not unlock the copy of a volume", logging.KeyName, j.m.Volume, logging.KeyError, err)
	}
}

// meetPrimary gives way to a later promotion. A volume that is in use is stopped, but receives nothing until its administrator agrees,
// because the peer may have been stolen.
func (j *job) meetPrimary(ctx context.Context, other side) error {
	if other.Role != primary { // a transition is under way
		return fault.New(fault.Busy, "peer %s is changing the role of its copy: repeat the command later", j.m.Peer)
	}
	if err := j.save(ctx, func(m *mirror) { m.Diverged, m.PeerTerm, m.Error, m.Transfer = true, other.Term, "", nil }); err != nil {
		return err
	}
	if other.Term > j.m.Term && j.isInUse() && !j.m.isReplaced() && j.mayBeStopped() {
		if err := j.remember(ctx, func(m *mirror) { m.ReplacedAt, m.NeedsConsent = j.Now().UTC(), true }); err != nil {
			return j.report(ctx, err)
		}
		if err := j.report(ctx, j.stopReplaced(ctx)); err != nil {
			return err
		}
	}
	if other.Term <= j.m.Term || j.isInUse() || j.m.newest().Key == "" {
		return fault.New(fault.Precondition, "volume %s is a primary in both clusters: `%s` has the next step", j.m.Volume,
			j.Command("explain", "HF-MIRROR-DIVERGED"))
	}
	if err := j.save(ctx, func(m *mirror) { m.Role = demoting }); err != nil {
		return err
	}
	return j.finishDemotion(ctx)
}

// sendPresent finishes an interrupted transfer, and then sends the present content.
func (j *job) sendPresent(ctx context.Context) error {
	return j.interruptible(ctx, func(ctx context.Context) error {
		if p := last(j.usable()); p.Key != "" && !p.Common && !p.History {
			if err := j.send(ctx, p); err != nil {
				return err
			}
		}
		err := j.addPoint(ctx, point{Key: rand.Text(), Time: j.Now().UTC()}, func(*mirror) error { return nil })
		if err != nil {
			return err
		}
		return j.send(ctx, j.m.Points[len(j.m.Points)-1])
	})
}

func (j *job) send(ctx context.Context, p point) error {
	o, err := j.offerOf(ctx, p)
	if err != nil {
		return err
	}
	j.progress("preparing the copy")
	at, err := call(ctx, j.shared, j.m.Peer, callBegin, o)
	if err != nil {
		return err
	}
	sent, files := j.m.LastSent, content.Summary{Space: p.Whole, Omitted: j.m.Omitted}
	if !at.Done {
		if sent, files, err = j.upload(ctx, p, o, at); err != nil {
			return err
		}
	}
	err = j.save(ctx, func(m *mirror) {
		for i := range m.Points {
			if m.Points[i].Key == p.Key {
				m.Points[i].Common, m.Points[i].Whole = true, files.Space
			}
		}
		m.Transfer, m.LastSent, m.Omitted, m.Repairs = nil, sent, files.Omitted, nil
	})
	if err != nil {
		return err
	}
	j.Log.Info("a mirrored volume was sent", logging.KeyName, j.m.Volume, "bytes", int64(sent))
	return j.deleteSuperseded(ctx)
}

func (j *job) offerOf(ctx context.Context, p point) (o offer, err error) {
	r, err := j.volumes.Record(ctx, j.m.driver(), record.KindSnapshot, p.Name)
	if err != nil {
		return o, err
	}
	o = offer{
		ID: j.m.ID, Term: j.m.Term, Period: j.period(), Volume: j.m.Volume, Claim: j.m.Claim, IsFiles: j.m.IsFiles,
		Key: p.Key, Age: max(0, j.Now().Sub(p.Time)),
	}
	if !o.IsFiles {
		o.Block, o.FsType, o.Secret = r.Block, r.FsType, j.volume.Encryption
	}
	for _, base := range j.usable() {
		if base.Key != p.Key {
			o.Bases = append(o.Bases, base.Key)
		}
	}
	j.addSettings(ctx, &o)
	o.Size, o.Length, err = j.volume.Content().Describe(ctx, p.Snapshot)
	return o, err
}

// upload returns the size of the stream.
func (j *job) upload(ctx context.Context, p point, o offer, at position) (_ storage.Bytes, files content.Summary, _ error) {
	var base point
	points := j.usable()
	if i := slices.IndexFunc(points, func(base point) bool { return base.Key == at.Base }); i >= 0 {
		base = points[i]
	} else if at.Base != "" {
		return 0, files, peerError{fault.New(fault.Invalid, "it requested the changes since an unknown snapshot"), j.m.Peer}
	}
	if err := j.compareInexactBase(ctx, base, p, at); err != nil {
		return 0, files, err
	}
	span := content.Span{Since: base.Snapshot, Until: p.Snapshot}
	if base.Key != "" { // after a rollback, the volume may be smaller
		span.Repairs = j.m.Repairs
	}
	client, err := j.links.client(j.m.Peer)
	if err != nil {
		return 0, files, peerError{err, j.m.Peer}
	}
	watched, moving, stop := j.watch(ctx)
	defer stop()
	ctx, cancel := context.WithCancel(watched)
	defer cancel()
	body, pipe := io.Pipe()
	out := &throttledWriter{ctx: ctx, to: pipe, limiter: j.links.limiter(j.m.Peer), activity: moving}
	var reading sync.WaitGroup
	var failed error
	var shown time.Time
	name := j.m.Peer
	request := upload{ID: j.m.ID, Key: p.Key, Base: at.Base, Offset: at.Offset}
	reading.Go(func() {
		files, failed = j.volume.Content().Send(ctx, out, span, at.Offset, func(offset uint64) {
			if time.Since(shown) > 2*time.Second {
				shown = time.Now()
				t := &transfer{Key: p.Key, Size: uint64(o.Size), Length: o.Length, Offset: offset}
				j.progress(fmt.Sprintf("at %d%% of the volume, %s sent", t.percent(), out.sent))
				_ = j.save(ctx, func(m *mirror) { m.Transfer, m.Error, m.Moved = t, "", j.Now().UTC() }) // only for the status
			}
		})
		_ = pipe.CloseWithError(failed)
	})
	err = callData.Call(ctx, client, request, body)
	cancel()
	_ = body.Close()
	reading.Wait()
	if failed != nil && !errors.Is(failed, context.Canceled) && !errors.Is(failed, io.ErrClosedPipe) {
		return 0, files, fmt.Errorf("read volume %s: %w", j.m.Volume, failed)
	}
	if err != nil {
		return 0, files, peerError{cmp.Or(context.Cause(watched), err), name}
	}
	return out.sent, files, nil
}

type throttledWriter struct {
	ctx      context.Context //nolint:containedctx // io.Writer has no context
	to       io.Writer
	limiter  *rate.Limiter
	activity *activity
	sent     storage.Bytes
}

func (w *throttledWriter) Write(data []byte) (written int, err error) {
	for written < len(data) && err == nil {
		n := min(len(data)-written, 1<<20) // so that the activity of a slow line shows
		if w.limiter.Limit() != rate.Inf {
			n = min(n, burst)
			if err := w.limiter.WaitN(w.ctx, n); err != nil {
				return written, err
			}
		}
		w.activity.isWriting.Store(true)
		n, err = w.to.Write(data[written : written+n])
		w.activity.isWriting.Store(false)
		w.activity.bytes.Add(int64(n))
		written, w.sent = written+n, w.sent+storage.Bytes(n)
	}
	return written, err
}
