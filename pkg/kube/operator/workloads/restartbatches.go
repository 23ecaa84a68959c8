package workloads

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// restartBatch is the set of OSDs whose turn it is to restart for a change to their pods. They are all in one failure domain. The zero
// value means no batch.
type restartBatch struct {
	place string   // the name of the host, or of a wider failure domain
	osds  []string // the names of the OSDs' Deployments
	step  rollout.Step
}

// sortRank returns 0 for OSDs in the batch, and 1 for others.
func (t restartBatch) sortRank(name string) int {
	if slices.Contains(t.osds, name) {
		return 0
	}
	return 1
}

// whyNotInBatch returns why an OSD may not restart now, or "" if it may. If decided is false, there is no batch.
func (l *restartLog) whyNotInBatch(name string) (reason string, decided bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch t := l.batch; {
	case len(t.osds) == 0:
		return "", false
	case t.sortRank(name) > 0:
		return "the OSDs of " + t.place + " restart first", true
	case t.step.Kind != rollout.Restart:
		return t.step.Reason, true
	case !slices.ContainsFunc(t.step.Daemons, func(d decide.Daemon) bool { return d.Name == name }):
		return "the OSDs of " + t.place + " restart one by one", true
	default:
		l.restartedAt, l.pause = time.Now(), t.step
		return "", true
	}
}

// ChooseRestartBatch decides once for all OSDs with changed pods, because the restart of the first would block the rest of its batch.
func (c *Controller) ChooseRestartBatch(
	ctx context.Context, cluster types.NamespacedName, seen observe.Observation, wanted []*appsv1.Deployment,
) error {
	var pending []decide.Daemon
	image := ""
	for _, d := range wanted {
		if err := c.FitToNode(ctx, d); err != nil { // as in ApplyObject; otherwise the OSD would seem to need a restart
			return err
		}
		now, err := c.restartedBy(ctx, seen, d)
		if err != nil {
			return err
		}
		if now != nil {
			pending, image = append(pending, daemonOf(seen, now)), ImageOf(d)
		}
	}
	var next restartBatch
	if len(pending) > 0 {
		r, err := c.RolloutOf(ctx, cluster, seen, image)
		if err != nil {
			return err
		}
		r.Pending = pending
		for _, d := range decide.NextOSDs(pending, r.All) {
			next.place, next.osds = d.Place(), append(next.osds, d.Name)
		}
		next.step = c.NextRestart(cluster, r)
	}
	c.Restarts.mu.Lock()
	defer c.Restarts.mu.Unlock()
	c.Restarts.batch = next
	return nil
}

// decision is a step that was chosen with Ceph's help.
type decision struct {
	question string // the daemons, their new image, and the time of the restart before them
	step     rollout.Step
	at       time.Time
}

// decisionTTL is how long a decision stays valid.
const decisionTTL = 20 * time.Second

// NextRestart returns the next step for the pending daemons, which are of one kind. A reconcile must not wait for Ceph, so a step that
// needs Ceph is chosen in the background, and a later reconcile finds it.
func (c *Controller) NextRestart(cluster types.NamespacedName, r rollout.Rollout) rollout.Step {
	step, isFinal := r.Peek()
	restarted := c.Restarts.LastRestart()
	switch {
	case step.Kind == rollout.Restart && time.Since(restarted) < RestartGap:
		return rollout.Step{Kind: rollout.Wait, Reason: restartTooRecent}
	case isFinal || step.Kind == rollout.Admit: // the upkeep admits OSDs
		return step
	}
	first, question := step.Daemons[0].Name, fmt.Sprint(step.Daemons, r.Image, restarted.UnixNano())
	c.Restarts.mu.Lock()
	last := c.Restarts.decisions[first]
	c.Restarts.mu.Unlock()
	age := time.Since(last.at)
	if last.question == question && (age < observe.RetryInterval || age < decisionTTL && last.step.Kind == rollout.Restart) {
		return last.step
	}
	_ = c.Jobs.Do("restart of "+first, fmt.Sprint(question, last.at), func(ctx context.Context) error {
		now := decision{question: question, step: c.decide(ctx, cluster, r), at: time.Now()}
		c.Restarts.mu.Lock()
		defer c.Restarts.mu.Unlock()
		c.Restarts.decisions = WithEntry(c.Restarts.decisions, first, now)
		return nil // a failure is the reason of a Wait
	}, func() { c.Observer.Notify(c.Jobs.Lifetime, cluster) })
	if last.step.Kind == rollout.Wait && age < decisionTTL {
		return last.step
	}
	return rollout.Step{Kind: rollout.Wait, Reason: "Ceph is checking whether it can safely be stopped"}
}

func (c *Controller) decide(ctx context.Context, cluster types.NamespacedName, r rollout.Rollout) (step rollout.Step) {
	ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
	defer cancel()
	var err error
	if r.Ceph, err = c.Observer.Dial(ctx, cluster); err == nil {
		step, err = r.Next(ctx)
	}
	if err != nil {
		return rollout.Step{Kind: rollout.Wait, Reason: err.Error()}
	}
	return step
}
