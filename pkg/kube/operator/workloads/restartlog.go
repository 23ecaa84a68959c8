package workloads

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
)

// restartLog has the restarts of daemons that have happened, and those that wait.
type restartLog struct {
	mu sync.Mutex
	// restartedAt holds the time at which a daemon was last restarted for a change to its pod.
	restartedAt time.Time
	// waitReasons has the reason for each postponed Deployment change.
	waitReasons map[string]string
	// rejections has the API server's reason for each Deployment whose last change was invalid.
	rejections map[string]rejection
	// batch is the batch of OSDs that may restart.
	batch restartBatch
	// decisions has the last step that needed Ceph, by the name of its first daemon.
	decisions map[string]decision
	// pause is the last restart during which volumes wait.
	pause rollout.Step
}

func (l *restartLog) LastRestart() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.restartedAt
}

// SetLastRestart lets tests skip or prolong the time between two restarts.
func (l *restartLog) SetLastRestart(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.restartedAt = at
}

// AgeDecisions lets tests make Ceph's last answers older.
func (l *restartLog) AgeDecisions(by time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for first, last := range l.decisions {
		last.at = last.at.Add(-by)
		l.decisions[first] = last
	}
}

// rejection is the API server's refusal of the pod template with the given hash.
type rejection struct{ template, reason string }

// recordRejection records whether the API server found a Deployment invalid, so that the status keeps showing the cause until the next
// attempt.
func (l *restartLog) recordRejection(d *appsv1.Deployment, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.rejections, d.Name)
	if apierrors.IsInvalid(err) {
		l.rejections = WithEntry(l.rejections, d.Name, rejection{d.Annotations[AnnotationTemplate], err.Error()})
	}
}

// whyRejected returns why the API server rejected a Deployment's pod template, or "".
func (l *restartLog) whyRejected(d *appsv1.Deployment) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.rejections[d.Name]; ok && last.template == d.Annotations[AnnotationTemplate] {
		return "Kubernetes rejects its new settings: " + last.reason
	}
	return ""
}

// RecordWait records why a Deployment's change is postponed; "" clears it.
func (l *restartLog) RecordWait(name, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if reason == "" {
		delete(l.waitReasons, name)
		return
	}
	l.waitReasons = WithEntry(l.waitReasons, name, reason)
}

// IsRestarting reports whether a daemon is about to restart, or has just restarted.
func (l *restartLog) IsRestarting() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.waitReasons) > 0 || time.Since(l.restartedAt) < RestartGap
}

// WhyWaiting returns why a Deployment's change is postponed, or "".
func (l *restartLog) WhyWaiting(name string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waitReasons[name]
}

// Claim records a restart, or returns why it must wait. Several controllers restart daemons.
func (l *restartLog) Claim(step rollout.Step) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.restartedAt) < RestartGap {
		return restartTooRecent
	}
	l.restartedAt, l.pause = time.Now(), step
	return ""
}

// Progress describes how many daemons have restarted with their new settings, and what the next daemon is waiting for. It returns "" if no
// restart is pending. It also drops the records of deleted daemons.
func (l *restartLog) Progress(all []decide.Daemon) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.waitReasons, func(name, _ string) bool {
		return !slices.ContainsFunc(all, func(d decide.Daemon) bool { return d.Name == name })
	})
	if len(l.waitReasons) == 0 {
		return l.describePause(all)
	}
	var waiting []decide.Daemon
	for _, d := range all {
		if l.waitReasons[d.Name] != "" {
			waiting = append(waiting, d)
		}
	}
	next := slices.MinFunc(waiting, func(x, y decide.Daemon) int {
		return cmp.Or(decide.Order(x.Kind, y.Kind), l.batch.sortRank(x.Name)-l.batch.sortRank(y.Name), cmp.Compare(x.Name, y.Name))
	})
	return conditions.JoinTasks(fmt.Sprintf("%d of %d daemons have been updated: %s is waiting, because %s",
		len(all)-len(waiting), len(all), next.Name, l.waitReasons[next.Name]), l.describePause(all))
}

// describePause reports the restart of a daemon that the cluster cannot spare, until the daemon works again. The caller holds mu.
func (l *restartLog) describePause(all []decide.Daemon) string {
	if l.pause.Need.Reason == "" {
		return ""
	}
	name := l.pause.Daemons[0].Name
	isStarting := slices.ContainsFunc(all, func(d decide.Daemon) bool { return d.Name == name && (!d.Ready || d.Missed) })
	if !isStarting && time.Since(l.restartedAt) > RestartGap {
		l.pause = rollout.Step{}
		return ""
	}
	return fmt.Sprintf("volumes pause while %s restarts, because %s", name, l.pause.Need.Reason)
}
