package standalone

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/internal/pathid"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/mounts"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

const (
	mountCheckInterval = 5 * time.Second
	// restoreTimeout is the timeout for restoring a mount. It allows for two delays: after a machine crash Ceph takes 30 seconds to expire the
	// dead client, and a journal may have to be replayed.
	restoreTimeout = 2 * time.Minute
	// restoreRetryInterval is the pause after a failed attempt.
	restoreRetryInterval = 15 * time.Second
	mountConcurrency     = 16
	// pageCacheInterval is the pause between two searches for volumes that other machines have mounted too.
	pageCacheInterval = 20 * time.Second
)

// mountStatus is the result of the last check of a volume that should be mounted.
type mountStatus struct {
	csiclient.MountCheck
	failure error // the error of the last attempt to restore the mounts
	tried   time.Time
}

// changedElsewhere reports whether an error means that the volume was taken, deleted or replaced. Only the user may mount it again.
func changedElsewhere(err error) bool {
	return errors.Is(err, csiclient.ErrTaken) || errors.Is(err, csiclient.ErrDeleted) || errors.Is(err, csiclient.ErrReplaced)
}

// mountWatch restores the mounts of `holdfast volume mount`: at bring-up, and when an attacher has died.
type mountWatch struct {
	restoring sync.Mutex // one round at a time

	mu   sync.Mutex
	last []mountStatus
}

func (w *mountWatch) snapshot() []mountStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.last)
}

// current returns the result of the last check. The checks run only while the cluster is up, so at other times it returns the volumes
// that the mount table lacks.
func (w *mountWatch) current(dir string, isUp bool) []mountStatus {
	if isUp {
		return w.snapshot()
	}
	return pendingMounts(dir)
}

// watchMounts reattaches dead volumes until ctx is done. A mount point that the administrator has unmounted by hand stays unmounted.
func (s *Supervisor) watchMounts(ctx context.Context) {
	hasWarned := false
	var cacheChecked time.Time
	for sleep(ctx, mountCheckInterval) {
		if !s.state.CSI || !s.isUp() {
			continue
		}
		err := s.restoreMounts(ctx, func(m mountStatus) bool {
			broken := m.State == csiclient.MountDead || m.State == csiclient.MountDetached || m.State == csiclient.MountFaulty || m.failure != nil
			// A file system needs writes to replay its journal.
			return broken && time.Since(m.tried) > restoreRetryInterval && s.probeResult() == health.ProbeWritten
		})
		if err != nil && ctx.Err() == nil {
			s.tools.Log.Debug("could not check the mounts", obs.KeyError, err)
		}
		if !s.isMember() { // without a network, no cut separates a client from its MDS
			continue
		}
		checking, cancel := context.WithTimeout(ctx, observeTimeout)
		if err := s.member.replies.Ensure(checking, s.connect); err != nil && ctx.Err() == nil && !hasWarned {
			s.tools.Log.Warn("could not configure the MDS for ceph-fuse; will retry", obs.KeyError, err)
			hasWarned = true
		}
		cancel()
		if time.Since(cacheChecked) > pageCacheInterval && s.probeResult() == health.ProbeWritten {
			cacheChecked = time.Now()
			checking, cancel := context.WithTimeout(ctx, observeTimeout)
			s.member.pageCache.Update(checking, mountingMachine(s))
			cancel()
		}
	}
}

func mountingMachine(s *Supervisor) mounts.Machine {
	return mounts.Machine{Name: s.state.Member, Dir: s.dir, Connect: s.connect}
}

// mountVolumes is the bring-up step that mounts the volumes. A volume that cannot be mounted is reported and retried, and does not fail the
// step.
func (s *Supervisor) mountVolumes(ctx context.Context) error {
	if err := s.restoreMounts(ctx, func(mountStatus) bool { return true }); err != nil {
		s.notify("volumes are not mounted yet: " + err.Error())
	}
	for _, m := range s.mounts.snapshot() {
		if m.State != csiclient.MountWorks {
			s.notify(m.message())
		}
	}
	return ctx.Err()
}

// restoreMounts checks all volumes that should be mounted, and restores each volume for which the due function returns true.
func (s *Supervisor) restoreMounts(ctx context.Context, due func(mountStatus) bool) error {
	s.mounts.restoring.Lock()
	defer s.mounts.restoring.Unlock()
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	client, err := csiclient.Open(s.dir)
	if err != nil {
		return err
	}
	defer client.Close()
	list := s.checkMountsOf(ctx, client)
	var work sync.WaitGroup
	slots, done := make(chan struct{}, mountConcurrency), make([]chan struct{}, len(list))
	points := make([][]string, len(list))
	for i, m := range list {
		for _, target := range m.Targets {
			points[i] = append(points[i], pathid.Resolve(target))
		}
		done[i] = make(chan struct{})
		work.Go(func() {
			defer close(done[i])
			for j, outer := range points[:i] {
				if contains(outer, points[i]) {
					<-done[j]
				}
			}
			slots <- struct{}{}
			defer func() { <-slots }()
			if m.Volume.ID != "" && due(m) {
				s.restoreMount(ctx, client, m)
			}
		})
	}
	work.Wait()
	return nil
}

// contains reports whether one of the inner paths is below one of the outer paths.
func contains(outer, inner []string) bool {
	return slices.ContainsFunc(outer, func(o string) bool {
		return slices.ContainsFunc(inner, func(i string) bool { return strings.HasPrefix(i, o+"/") })
	})
}

func (s *Supervisor) restoreMount(ctx context.Context, client *csiclient.Client, m mountStatus) {
	failure := client.Restore(ctx, m.Volume)
	if failure == nil && m.State == csiclient.MountFaulty { // Restore leaves such a mount as it is, and a fence is one of the causes
		if err := client.CheckPublished(ctx, m.Volume); changedElsewhere(err) {
			failure = err
		}
	}
	switch {
	case failure == nil && m.State != csiclient.MountWorks && m.State != csiclient.MountFaulty:
		s.tools.Log.Info("restored mount", obs.KeyName, m.Volume.Name, "was", m.Reason)
	case failure != nil && (m.failure == nil || m.failure.Error() != failure.Error()):
		s.tools.Log.Warn("could not restore mount; will retry", obs.KeyName, m.Volume.Name, obs.KeyError, failure)
	}
	if check, err := client.CheckMounts(ctx, m.Volume); err == nil {
		m.MountCheck = check
	}
	if m.failure, m.tried = failure, time.Now(); failure == nil {
		m.tried = time.Time{}
	}
	s.mounts.mu.Lock()
	defer s.mounts.mu.Unlock()
	if i := slices.IndexFunc(s.mounts.last, func(o mountStatus) bool { return o.Volume.ID == m.Volume.ID }); i >= 0 {
		s.mounts.last[i] = m
	}
}

// checkMountsOf checks all volumes that should be mounted, and stores the result for the status.
func (s *Supervisor) checkMountsOf(ctx context.Context, client *csiclient.Client) []mountStatus {
	volumes, unresolved := client.Expected(ctx)
	before, list := s.mounts.snapshot(), make([]mountStatus, len(volumes))
	var work sync.WaitGroup
	for i, v := range volumes {
		if j := slices.IndexFunc(before, func(m mountStatus) bool { return m.Volume.ID == v.ID }); j >= 0 {
			list[i] = before[j]
		}
		work.Go(func() {
			check, err := client.CheckMounts(ctx, v)
			switch {
			case errors.Is(err, fault.Busy): // a command is changing the volume's mounts
			case err != nil:
				list[i].MountCheck = csiclient.MountCheck{Volume: v, State: csiclient.MountUnknown, Reason: err.Error()}
			case check.State == csiclient.MountWorks:
				list[i] = mountStatus{MountCheck: check}
			default:
				list[i].MountCheck = check
			}
		})
	}
	work.Wait()
	list = slices.DeleteFunc(list, func(m mountStatus) bool { return m.State == "" })
	if unresolved != nil {
		list = append(list, mountStatus{MountCheck: csiclient.MountCheck{State: csiclient.MountUnknown, Reason: unresolved.Error()}})
	}
	s.mounts.mu.Lock()
	defer s.mounts.mu.Unlock()
	s.mounts.last = slices.Clone(list)
	return list
}

// pendingMounts returns the volumes that the startup has not mounted yet.
func pendingMounts(dir string) []mountStatus {
	client, err := csiclient.Open(dir)
	if errors.Is(err, fault.NotFound) { // the first startup
		return nil
	}
	var volumes []csiclient.Volume
	if err == nil {
		defer client.Close()
		volumes, err = client.NotMounted()
	}
	if err != nil {
		return []mountStatus{{MountCheck: csiclient.MountCheck{State: csiclient.MountUnknown, Reason: "check the mounts: " + err.Error()}}}
	}
	list := make([]mountStatus, len(volumes))
	for i, v := range volumes {
		list[i].MountCheck = csiclient.MountCheck{
			Volume: v, State: csiclient.MountDetached, Targets: v.Missing, Reason: "not mounted at " + strings.Join(v.Missing, ", ") + " yet",
		}
	}
	return list
}

// refreshMounts rechecks the mounts, so that the status does not report a fault that the user has just repaired.
func (s *Supervisor) refreshMounts(ctx context.Context) {
	faulty := slices.ContainsFunc(s.mounts.snapshot(), func(m mountStatus) bool { return m.State != csiclient.MountWorks || m.Eviction != "" })
	if !faulty || !s.mounts.restoring.TryLock() {
		return
	}
	defer s.mounts.restoring.Unlock()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if client, err := csiclient.Open(s.dir); err == nil {
		defer client.Close()
		s.checkMountsOf(ctx, client)
	}
}

func (m mountStatus) message() string {
	if m.Volume.Name == "" && m.Volume.ID == "" {
		return m.Reason
	}
	if changedElsewhere(m.failure) {
		return fmt.Sprintf("volume %q is not available at %s: %v", m.Volume.Name, strings.Join(m.Targets, ", "), m.failure)
	}
	text := fmt.Sprintf("volume %q: %s", m.Volume.Name, m.Reason)
	if m.State == csiclient.MountDead {
		text = fmt.Sprintf("volume %q at %s does not work: %s", m.Volume.Name, strings.Join(m.Targets, ", "), m.Reason)
	}
	if m.failure != nil {
		text += "; Holdfast keeps trying to mount it again: " + m.failure.Error()
	}
	return text
}
