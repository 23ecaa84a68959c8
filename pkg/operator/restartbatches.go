package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// restartBatch is the set of OSDs that may restart now for a change to their pods. They are all in one failure domain. The zero value
// means no batch.
type restartBatch struct {
	host string   // the name of the host, or of a wider failure domain
	osds []string // the names of the OSDs' Deployments
	// together is true if all OSDs of the batch may stop at once. Otherwise they restart one by one.
	together bool
	// why holds the reason that no OSD of the batch may restart yet, or "".
	why string
}

// sortRank returns 0 for OSDs in the batch, and 1 for others.
func (t restartBatch) sortRank(name string) int {
	if slices.Contains(t.osds, name) {
		return 0
	}
	return 1
}

// okToStopResult is Ceph's response to whether a set of OSDs may stop at once.
type okToStopResult struct {
	osds string
	ok   bool
	at   time.Time
}

// okToStopTTL is how long that response stays valid.
const okToStopTTL = 20 * time.Second

// whyNotInBatch returns why an OSD may not restart now, or "" if it may restart together with its batch. If decided is false, the caller
// must check the OSD individually.
func (a *applyCache) whyNotInBatch(name string) (reason string, decided bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch t := a.batch; {
	case t.host == "":
		return "", false
	case t.sortRank(name) > 0:
		return "the OSDs of " + t.host + " restart first", true
	case t.why != "":
		return t.why, true
	case t.together:
		a.restartedAt = time.Now()
		return "", true
	default:
		return "", false
	}
}

// chooseRestartBatch chooses the next batch among the OSDs with changed pods. Ceph is queried in the background.
func (c *clusterReconciler) chooseRestartBatch(
	ctx context.Context, cluster *v1alpha1.CephCluster, to ceph.Endpoint, as ceph.Credentials, seen observation, wanted []*appsv1.Deployment,
) error {
	var pending []fleet.Daemon
	image := ""
	for _, d := range wanted {
		if err := c.fitToNode(ctx, d); err != nil { // as in apply; otherwise the OSD would seem to need a restart
			return err
		}
		now, err := c.restartedBy(ctx, seen, d)
		if err != nil {
			return err
		}
		if now != nil {
			pending, image = append(pending, daemonOf(seen, now)), imageOf(d)
		}
	}
	var next restartBatch
	if len(pending) > 0 {
		all, state, err := c.daemons(ctx, client.ObjectKeyFromObject(cluster), seen)
		if err != nil {
			return err
		}
		batch, waits := reconcile.NextRestart(pending, all, image, state)
		next.host, next.why = batch[0].Place(), waits
		for _, d := range batch {
			next.osds = append(next.osds, d.Name)
		}
		if next.why == "" && time.Since(c.applied.lastRestart()) < restartGap {
			next.why = restartTooRecent
		}
		if next.why == "" && len(batch) > 1 {
			next.together, next.why = c.canStopTogether(cluster, to, as, next)
		}
	}
	c.applied.mu.Lock()
	defer c.applied.mu.Unlock()
	c.applied.batch = next
	return nil
}

// canStopTogether reports whether all OSDs of a batch may stop at once, or returns the reason why the answer is not known yet.
func (c *clusterReconciler) canStopTogether(
	cluster *v1alpha1.CephCluster, to ceph.Endpoint, as ceph.Credentials, t restartBatch,
) (ok bool, reason string) {
	var osds []string
	for _, name := range t.osds {
		osds = append(osds, strings.TrimPrefix(name, pods.Cluster{Name: cluster.Name}.ObjectName(daemon.Ref{Kind: daemon.OSD})))
	}
	requested := strings.Join(osds, " ")
	c.applied.mu.Lock()
	last := c.applied.okToStop
	c.applied.mu.Unlock()
	if last.osds == requested && time.Since(last.at) < okToStopTTL {
		return last.ok, ""
	}
	name := client.ObjectKeyFromObject(cluster)
	err := c.jobs.do(c.lifetime, "stops of "+name.Name, fmt.Sprint(requested, last.at), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, cephTimeout)
		defer cancel()
		reached, err := c.Dialer.Dial(ctx, to, as)
		if err != nil {
			return err
		}
		together, err := reconcile.MayRestartTogether(ctx, reached, osds)
		if err != nil { // during an upgrade, the manager has just restarted
			return err
		}
		now := okToStopResult{osds: requested, ok: together, at: time.Now()}
		c.applied.mu.Lock()
		defer c.applied.mu.Unlock()
		c.applied.okToStop = now
		return nil
	}, func() { c.observer.notify(c.lifetime, name) })
	if err != nil {
		return false, fmt.Sprintf("Ceph cannot confirm that the OSDs on %s can safely be stopped together: %v", t.host, err)
	}
	return false, fmt.Sprintf("checking whether the OSDs on %s can safely be stopped together", t.host)
}
