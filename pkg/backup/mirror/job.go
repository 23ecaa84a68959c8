package mirror

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/volumes"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// job works on one mirror, under its lease.
type job struct {
	*access

	m mirror
	// peer is nil if it was removed, and volume if it does not exist.
	peer   *peerState
	volume *volumes.Volume
	// isUnready is set instead of volume during its creation, or a deletion that may still fail.
	isUnready bool
}

func (x *session) withMirror(ctx context.Context, key string, mayWait bool, do func(*job, context.Context) error) error {
	return x.hold(ctx, key, mayWait, func(ctx context.Context) error {
		j := &job{access: x.access}
		known, _, err := load[index](ctx, x.store, indexObject)
		if err == nil {
			j.m, err = x.edit(ctx, key, func(*mirror) error { return nil })
		}
		if err == nil {
			j.peer, err = known.peer(j.m.Peer), j.findVolume(ctx)
		}
		if err == nil {
			err = j.dropMissingPoints(ctx)
		}
		if err == nil {
			err = do(j, ctx)
		}
		if j.m.ID != "" {
			x.known.note(j.m)
		}
		return err
	})
}

func (j *job) findVolume(ctx context.Context) error {
	v, err := j.volumes.Volume(ctx, j.m.driver(), j.m.Volume)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err == nil && (v.Mirror() == j.m.ID || v.Created.Equal(j.m.Created) && v.Mirror() == "" && j.m.Role != standby) {
		j.isUnready = v.State != record.Ready
		if !j.isUnready {
			j.volume = v
		}
	}
	return err
}

// save changes the stored state, also if ctx is done, because it records completed work.
func (j *job) save(ctx context.Context, change func(*mirror)) error {
	now, err := j.edit(context.WithoutCancel(ctx), j.m.key(), func(m *mirror) error {
		change(m)
		return nil
	})
	if err == nil {
		j.m = now
	}
	return err
}

// interruptible runs long work until a command has stopped the mirror, changed its role, or revoked its peer.
func (j *job) interruptible(ctx context.Context, work func(context.Context) error) error {
	if j.peer == nil {
		return j.errNoPeer(j.m.Peer)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	key, was, link := j.m.key(), j.m.Role, *j.peer
	watcher.Go(func() {
		for {
			if !wait.For(ctx, 2*time.Second) {
				return
			}
			m, _, err := load[mirror](ctx, j.store, key)
			known, _, unread := load[index](ctx, j.store, indexObject)
			if err == nil && unread == nil && (m.Stopped || m.Role != was || !isSameLink(known.peer(link.Name), link)) {
				cancel(fault.New(fault.Unavailable, "a command has interrupted the transfer"))
			}
		}
	})
	err := work(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// tend does the scheduled work, and completes an interrupted transition.
func (j *job) tend(ctx context.Context) error {
	if err := j.finishTransition(ctx); err != nil {
		return err
	}
	switch {
	case j.isUnready, j.volume != nil && j.m.Role == primary && j.peer == nil && j.m.Pending != "": // the settings must not get lost
		return nil
	case j.volume == nil, j.m.Role == primary && (j.m.Stopped || j.peer == nil):
		return j.drop(ctx)
	case j.m.Role == standby:
		return j.tendCopy(ctx)
	}
	return j.tendPrimary(ctx, false)
}

func (j *job) finishTransition(ctx context.Context) error {
	if j.volume == nil {
		return nil
	}
	switch j.m.Role {
	case promoting:
		return j.finishPromotion(ctx)
	case demoting:
		return j.finishDemotion(ctx)
	case handingOver:
		return j.cancelHandOver(ctx)
	case primary:
		if j.volume.Mirror() != "" { // a command has cancelled a hand-over
			return j.volume.Unmark(ctx)
		}
		if !j.m.isReplaced() {
			return j.volume.SetReplaced(ctx, "")
		}
	case standby:
	}
	return nil
}

// drop forgets a mirror. On machines, the history of a copy stays, as ordinary snapshots. On Kubernetes, only the mirror leads to the
// history, and to a promoted volume that has no claim yet, so it stays as a stopped one.
func (j *job) drop(ctx context.Context) error {
	isUnreachable := j.IsKubernetes && j.volume == nil
	var base point
	if j.volume != nil && j.peer != nil && j.Now().Before(j.m.KeepsBaseUntil) && j.m.newest().Incarnation == j.volume.Incarnation {
		base = j.m.newest()
	}
	err := j.deletePoints(ctx, func(p point) bool { return p.Name != base.Name && (!p.History || isUnreachable || j.isOutdated(p)) })
	if err != nil || base.Name != "" {
		return err
	}
	if j.IsKubernetes && len(j.m.Points) > 0 {
		return j.save(ctx, func(m *mirror) { m.Stopped = true })
	}
	if j.m.Settings != nil {
		if err := j.storePasswords(ctx, j.m, nil); err != nil {
			return err
		}
	}
	j.Log.Info("a volume is no longer mirrored", logging.KeyName, j.m.Volume)
	key := j.m.key()
	j.m = mirror{}
	return j.remove(ctx, key)
}

// isOutdated selects the history of a promoted copy that Kubernetes' users cannot delete themselves.
func (j *job) isOutdated(p point) bool {
	return j.IsKubernetes && p.History && !p.Unsent && j.Now().Sub(j.m.Since) > handedOverLife
}

// snapshot takes a snapshot of the volume, or returns the existing one.
func (j *job) snapshot(ctx context.Context, name string) (*record.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*callTimeout) // it first writes the cached data
	defer cancel()
	v := csiclient.Volume{ID: j.volume.Handle(storage.ClusterID(j.FSID)).String(), Driver: j.m.driver()}
	if _, err := j.csi.SnapshotWith(ctx, v, name, map[string]string{volumeid.StandbyCopy: j.m.ID}); err != nil {
		return nil, err
	}
	return j.volumes.Record(ctx, j.m.driver(), record.KindSnapshot, name)
}

// addPoint takes a snapshot. The point counts only if finish succeeds, in the same write.
func (j *job) addPoint(ctx context.Context, p point, finish func(*mirror) error) error {
	// The name must be new even within one second, because CSI would return an existing snapshot.
	purpose := map[bool]string{false: "mirror", true: "unsent"}[p.Unsent]
	p.Name = volumeid.SnapshotName(j.m.Volume, purpose, j.Now()) + "-" + strings.ToLower(rand.Text()[:4])
	p.Incarnation, p.Taken = j.volume.Incarnation, j.Now().UTC()
	if err := j.save(ctx, func(m *mirror) { m.Points = append(m.Points, p) }); err != nil {
		return err
	}
	r, err := j.snapshot(ctx, p.Name)
	if err != nil {
		return err
	}
	now, err := j.edit(ctx, j.m.key(), func(m *mirror) error {
		if last := len(m.Points) - 1; last >= 0 && m.Points[last].Name == p.Name {
			m.Points[last].Snapshot = r.SnapshotName()
			return finish(m)
		}
		return fault.New(fault.Aborted, "another machine has changed the mirror")
	})
	if err == nil {
		j.m = now
	}
	return err
}

// deletePoints tries all snapshots that match, and forgets those that are gone.
func (j *job) deletePoints(ctx context.Context, matches func(point) bool) error {
	return j.tryToDelete(ctx, matches, nil)
}

// deleteExpired leaves a snapshot for a later pass while a clone reads it, or while the CSI services restart. The status shows any other
// failure, which stops neither a transfer nor a promotion.
func (j *job) deleteExpired(ctx context.Context, matches func(point) bool) error {
	text := ""
	err := j.tryToDelete(ctx, matches, []error{fault.Busy, fault.Precondition, fault.Aborted, fault.Unavailable})
	if err != nil {
		text = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	if text == j.m.ExpiryError || ctx.Err() != nil {
		return ctx.Err()
	}
	return j.save(ctx, func(m *mirror) { m.ExpiryError = text })
}

// deleteSuperseded keeps a primary's newest common point, the later ones, and its history.
func (j *job) deleteSuperseded(ctx context.Context) error {
	newest := j.m.newest()
	earlier := j.m.Points[:max(0, slices.IndexFunc(j.m.Points, func(p point) bool { return p.Name == newest.Name }))]
	return j.deleteExpired(ctx, func(p point) bool {
		return p.Key != newest.Key && (j.isOutdated(p) || !p.History && slices.Contains(earlier, p))
	})
}

func (j *job) tryToDelete(ctx context.Context, matches func(point) bool, ignored []error) (err error) {
	var gone []string
	for _, p := range j.m.Points {
		if !matches(p) {
			continue
		}
		r, failed := j.volumes.Record(ctx, j.m.driver(), record.KindSnapshot, p.Name)
		if failed == nil {
			failed = j.csi.DeleteSnapshot(ctx, csiclient.Snapshot{ID: r.Handle(storage.ClusterID(j.FSID)).String(), Driver: j.m.driver()})
			if slices.ContainsFunc(ignored, func(class error) bool { return errors.Is(failed, class) }) {
				continue
			}
		}
		if failed == nil || errors.Is(failed, fault.NotFound) {
			gone = append(gone, p.Name)
		} else {
			err = errors.Join(err, fmt.Errorf("delete snapshot %s: %w", p.Name, failed))
		}
	}
	return errors.Join(err, j.forgetPoints(ctx, gone))
}

func (j *job) forgetPoints(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	return j.save(ctx, func(m *mirror) { m.forget(func(p point) bool { return slices.Contains(names, p.Name) }) })
}

// dropMissingPoints forgets the snapshots that a user has deleted, and deletes those that were never finished.
func (j *job) dropMissingPoints(ctx context.Context) error {
	var gone []string
	for _, p := range j.m.Points {
		r, err := j.volumes.Record(ctx, j.m.driver(), record.KindSnapshot, p.Name)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
		if p.Snapshot != "" && (err != nil || r.State != record.Ready || r.SnapshotName() != p.Snapshot) {
			gone = append(gone, p.Name)
		}
	}
	if err := j.forgetPoints(ctx, gone); err != nil {
		return err
	}
	return j.deletePoints(ctx, func(p point) bool { return p.Snapshot == "" })
}

// usable returns the points from which the volume's present content descends, oldest first.
func (j *job) usable() []point {
	return slices.DeleteFunc(slices.Clone(j.m.Points), func(p point) bool { return p.Snapshot == "" || p.Incarnation != j.volume.Incarnation })
}

// retryAfter is the pause after a failure that is unlikely to pass.
const retryAfter = 10 * time.Minute

// report stores the outcome of a transfer, and returns it.
func (j *job) report(ctx context.Context, failure error) error {
	if failure != nil && errors.Is(ctx.Err(), context.Canceled) { // the machine is stopping, or the caller has given up
		return failure
	}
	text, retryAt := "", time.Time{}
	if failure != nil {
		text = strings.ReplaceAll(failure.Error(), "\n", "; ")
		if !errors.Is(failure, fault.Unavailable) && !errors.Is(failure, fault.Aborted) {
			retryAt = j.Now().Add(retryAfter)
		}
		if text != j.m.Error {
			j.Log.Warn("the transfer of a mirrored volume has failed", logging.KeyName, j.m.Volume, logging.KeyError, failure)
		}
	}
	return errors.Join(failure, j.save(ctx, func(m *mirror) { m.Error, m.RetryAt = text, retryAt }))
}
