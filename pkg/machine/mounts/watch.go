package mounts

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

const (
	mountCheckInterval = 5 * time.Second
	// restoreTimeout is the timeout for restoring a mount. It allows for two delays: after a machine crash Ceph takes 30 seconds to expire the
	// dead client, and a journal may have to be replayed.
	restoreTimeout = 2 * time.Minute
	// restoreRetryInterval is the pause after a failed attempt.
	restoreRetryInterval = 15 * time.Second
	// checkTimeout limits a check that only sends commands to Ceph.
	checkTimeout     = 5 * time.Second
	mountConcurrency = 16
	// pageCacheInterval is the pause between two searches for volumes that other machines have mounted too.
	pageCacheInterval = 20 * time.Second
)

// Status is the result of the last check of a volume that should be mounted.
type Status struct {
	csiclient.MountCheck
	Failure error // the error of the last attempt to restore the mounts
	tried   time.Time
}

// ChangedElsewhere reports whether an error means that the volume was taken, deleted or replaced. Only the user may mount it again.
func ChangedElsewhere(err error) bool {
	return errors.Is(err, csiclient.ErrTaken) || errors.Is(err, csiclient.ErrDeleted) || errors.Is(err, csiclient.ErrReplaced)
}

// Watch restores the mounts of `holdfast volume mount`: at bring-up, and when an attacher has died.
type Watch struct {
	Dir string
	Log *slog.Logger

	restoring sync.Mutex // one round at a time

	mu   sync.Mutex
	last []Status
}

func (w *Watch) snapshot() []Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.last)
}

// Current returns the result of the last check. The checks run only while the cluster is up, so at other times it returns the volumes
// that the mount table lacks.
func (w *Watch) Current(isUp bool) []Status {
	if isUp {
		return w.snapshot()
	}
	return pendingMounts(w.Dir)
}

// Cluster is the state of the cluster whose volumes a Watch restores.
type Cluster interface {
	// IsUp reports whether the startup has finished.
	IsUp() bool
	// IsWritable reports whether a recent test write has completed.
	IsWritable() bool
}

// Run reattaches dead volumes until ctx is done. A mount point that the administrator has unmounted by hand stays unmounted. After each
// round it calls then, unless that is nil.
func (w *Watch) Run(ctx context.Context, cluster Cluster, then func(context.Context)) {
	for wait.For(ctx, mountCheckInterval) {
		if !cluster.IsUp() {
			continue
		}
		err := w.restoreMounts(ctx, func(m Status) bool {
			broken := m.State == csiclient.MountDead || m.State == csiclient.MountDetached || m.State == csiclient.MountFaulty || m.Failure != nil
			// A file system needs writes to replay its journal.
			return broken && time.Since(m.tried) > restoreRetryInterval && cluster.IsWritable()
		})
		if err != nil && ctx.Err() == nil {
			w.Log.Debug("could not check the mounts", logging.KeyError, err)
		}
		if then != nil {
			then(ctx)
		}
	}
}

// MountAll mounts the volumes at startup. A volume that cannot be mounted is reported with notify, and retried by Run.
func (w *Watch) MountAll(ctx context.Context, notify func(string)) error {
	if err := w.restoreMounts(ctx, func(Status) bool { return true }); err != nil {
		notify("volumes are not mounted yet: " + err.Error())
	}
	for _, m := range w.snapshot() {
		if m.State != csiclient.MountWorks {
			notify(m.Message())
		}
	}
	return ctx.Err()
}

// restoreMounts checks all volumes that should be mounted, and restores each volume for which the due function returns true.
func (w *Watch) restoreMounts(ctx context.Context, due func(Status) bool) error {
	w.restoring.Lock()
	defer w.restoring.Unlock()
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	client, err := csiclient.Open(w.Dir)
	if err != nil {
		return err
	}
	defer client.Close()
	list := w.checkMountsOf(ctx, client)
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
				w.restoreMount(ctx, client, m)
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

func (w *Watch) restoreMount(ctx context.Context, client *csiclient.Client, m Status) {
	failure := client.Restore(ctx, m.Volume)
	if failure == nil && m.State == csiclient.MountFaulty { // Restore leaves such a mount as it is, and a fence is one of the causes
		if err := client.CheckPublished(ctx, m.Volume); ChangedElsewhere(err) {
			failure = err
		}
	}
	switch {
	case failure == nil && m.State != csiclient.MountWorks && m.State != csiclient.MountFaulty:
		w.Log.Info("restored mount", logging.KeyName, m.Volume.Name, "was", m.Reason)
	case failure != nil && (m.Failure == nil || m.Failure.Error() != failure.Error()):
		w.Log.Warn("could not restore mount; will retry", logging.KeyName, m.Volume.Name, logging.KeyError, failure)
	}
	if check, err := client.CheckMounts(ctx, m.Volume); err == nil {
		m.MountCheck = check
	}
	m.Failure, m.tried = failure, time.Now()
	if failure == nil {
		m.tried = time.Time{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.IndexFunc(w.last, func(o Status) bool { return o.Volume.ID == m.Volume.ID }); i >= 0 {
		w.last[i] = m
	}
}

// checkMountsOf checks all volumes that should be mounted, and stores the result for the status.
func (w *Watch) checkMountsOf(ctx context.Context, client *csiclient.Client) []Status {
	volumes, unresolved := client.Expected(ctx)
	before, list := w.snapshot(), make([]Status, len(volumes))
	var work sync.WaitGroup
	for i, v := range volumes {
		if j := slices.IndexFunc(before, func(m Status) bool { return m.Volume.ID == v.ID }); j >= 0 {
			list[i] = before[j]
		}
		work.Go(func() {
			check, err := client.CheckMounts(ctx, v)
			switch {
			case errors.Is(err, fault.Busy): // a command is changing the volume's mounts
			case err != nil:
				list[i].MountCheck = csiclient.MountCheck{Volume: v, State: csiclient.MountUnknown, Reason: err.Error()}
			case check.State == csiclient.MountWorks:
				list[i] = Status{MountCheck: check}
			default:
				list[i].MountCheck = check
			}
		})
	}
	work.Wait()
	list = slices.DeleteFunc(list, func(m Status) bool { return m.State == "" })
	if unresolved != nil {
		list = append(list, Status{MountCheck: csiclient.MountCheck{State: csiclient.MountUnknown, Reason: unresolved.Error()}})
	}
	w.Record(list)
	return list
}

// Record stores the result of a check of all volumes.
func (w *Watch) Record(list []Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = slices.Clone(list)
}

// pendingMounts returns the volumes that the startup has not mounted yet.
func pendingMounts(dir string) []Status {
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
		return []Status{{MountCheck: csiclient.MountCheck{State: csiclient.MountUnknown, Reason: "check the mounts: " + err.Error()}}}
	}
	list := make([]Status, len(volumes))
	for i, v := range volumes {
		list[i].MountCheck = csiclient.MountCheck{
			Volume: v, State: csiclient.MountDetached, Targets: v.Missing, Reason: "not mounted at " + strings.Join(v.Missing, ", ") + " yet",
		}
	}
	return list
}

// Refresh rechecks the mounts, so that the status does not report a fault that the user has just repaired.
func (w *Watch) Refresh(ctx context.Context) {
	faulty := slices.ContainsFunc(w.snapshot(), func(m Status) bool { return m.State != csiclient.MountWorks || m.Eviction != "" })
	if !faulty || !w.restoring.TryLock() {
		return
	}
	defer w.restoring.Unlock()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if client, err := csiclient.Open(w.Dir); err == nil {
		defer client.Close()
		w.checkMountsOf(ctx, client)
	}
}

// Message describes the state for the user.
func (m Status) Message() string {
	if m.Volume.Name == "" && m.Volume.ID == "" {
		return m.Reason
	}
	if ChangedElsewhere(m.Failure) {
		return fmt.Sprintf("volume %q is not available at %s: %v", m.Volume.Name, strings.Join(m.Targets, ", "), m.Failure)
	}
	text := fmt.Sprintf("volume %q: %s", m.Volume.Name, m.Reason)
	if m.State == csiclient.MountDead {
		text = fmt.Sprintf("volume %q at %s does not work: %s", m.Volume.Name, strings.Join(m.Targets, ", "), m.Reason)
	}
	if m.Failure != nil {
		text += "; Holdfast keeps trying to mount it again: " + m.Failure.Error()
	}
	return text
}
