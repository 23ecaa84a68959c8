package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

const (
	// A failover is repeated for pods that were scheduled meanwhile, or whose annotation has changed.
	repeatInterval = 15 * time.Second
	retryInterval  = time.Second
	// maxCleanup limits how long a node that is back gets no new pods because it still has old mounts.
	maxCleanup = 5 * time.Minute
)

// mover runs the failovers. Every step may be repeated, also by another operator.
type mover struct {
	*Watcher

	nodes map[string]*moving // those that are dead or have the taint
}

type moving struct {
	due    time.Time
	fenced []ceph.ClientAddress
	told   []types.UID // the pods that have an Event about why they stay
	// unfinished is the version of the Lease at a failover that has failed. It is finished without new evidence, which an overloaded
	// cluster may not deliver, because its pods may already be fenced.
	unfinished string
	backFrom   time.Time
}

func (m *mover) pass(ctx context.Context, s *site) (failed error) {
	cluster, err := observe.ClusterOf(ctx, m.Cache, m.Namespace)
	if err != nil || cluster.UID != s.uid {
		return nil //nolint:nilerr // findSite reports it
	}
	var list corev1.NodeList
	if err := m.Cache.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	last := m.nodes
	m.nodes = map[string]*moving{}
	for i := range list.Items {
		n := &list.Items[i]
		j := m.judge(n.Name)
		isBegun := last[n.Name] != nil && j.Lease != "" && last[n.Name].unfinished == j.Lease && taintOf(n, v1alpha1.TaintFailover) != nil
		isDead := (j.Life == decide.Dead || isBegun) && s.id.FailsOver(cluster.Spec)
		if !isDead && taintOf(n, v1alpha1.TaintFailover) == nil {
			m.obstacle.Delete(n.Name)
			continue
		}
		state := last[n.Name]
		if state == nil {
			state = &moving{}
		}
		m.nodes[n.Name] = state
		if time.Now().Before(state.due) {
			continue
		}
		state.due = time.Now().Add(retryInterval)
		switch {
		case isDead:
			state.backFrom = time.Time{}
			failed = errors.Join(failed, m.failOver(ctx, s, n.Name, j, state))
		case j.Life == decide.Renewing:
			failed = errors.Join(failed, m.readmit(ctx, n, state))
		}
	}
	return failed
}

func (m *mover) failOver(ctx context.Context, s *site, node string, j decide.Judgement, state *moving) error {
	c, err := m.dial(ctx, s)
	if err == nil {
		err = m.moveTenants(ctx, c, node, j, state)
	}
	if err != nil {
		state.unfinished = j.Lease
		m.obstacle.Store(node, strings.ReplaceAll(err.Error(), "\n", "; "))
		return fmt.Errorf("move the pods of node %s: %w", node, err)
	}
	m.obstacle.Delete(node)
	state.due, state.unfinished = time.Now().Add(repeatInterval), ""
	return nil
}

func (m *mover) moveTenants(ctx context.Context, c ceph.Cluster, node string, j decide.Judgement, state *moving) error {
	var n corev1.Node
	if err := m.API.Get(ctx, client.ObjectKey{Name: node}, &n); err != nil {
		return client.IgnoreNotFound(err)
	}
	todo, notes, err := m.readScope(ctx, c, &n)
	if err != nil {
		return err
	}
	if len(todo.fenced) > 0 {
		if leases, err := m.leaseVersions(ctx); err != nil || leases[node] != j.Lease { // it has just returned
			return err
		}
		text := fmt.Sprintf("neither Kubernetes nor Ceph has heard %s for %s: it is fenced, and its pods with Holdfast's PVCs move",
			node, j.Silent.Round(time.Second))
		if err := m.setTaint(ctx, node, v1alpha1.TaintFailover, true, warning("Failover", "%s", text)); err != nil {
			return err
		}
		if err := m.fenceVolumes(ctx, c, node, todo.fenced, notes, state); err != nil {
			return err
		}
	}
	left := slices.Collect(maps.Keys(todo.kept))
	for _, p := range todo.moved {
		if failed := client.IgnoreNotFound(m.deletePod(ctx, p)); failed != nil {
			left, err = append(left, p), errors.Join(err, failed)
		}
	}
	err = errors.Join(err, m.releaseVolumes(ctx, c, node, left))
	for p, why := range todo.kept {
		if !isOfDaemonSet(p) && !slices.Contains(state.told, p.UID) {
			state.told = append(state.told, p.UID)
			m.emit(ctx, warning("NoFailover", "pod %s stays on the dead node %s, because %s", p.Name, node, why), p.reference(), p.volumes[0].claim)
		}
	}
	return err
}

// deletePod does what Kubernetes' garbage collector does on a node that is out of service. A pod with finalizers, such as a Job's, outlives
// its deletion, and keeps its volumes until it has failed.
func (m *mover) deletePod(ctx context.Context, p *pod) error {
	text := fmt.Sprintf("pod %s was deleted, because its node %s is dead and fenced", p.Name, p.Spec.NodeName)
	if before := p.DeepCopy(); len(p.Finalizers) > 0 {
		p.Status.Phase = corev1.PodFailed
		p.Status.Conditions = append(
			slices.DeleteFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.DisruptionTarget }),
			corev1.PodCondition{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, Reason: "Failover", Message: text})
		before.UID = "" // the patch then has the UID, and fails for a successor
		if err := m.API.Status().Patch(ctx, p.Pod, client.StrategicMergeFrom(before), workloads.FieldOwner); err != nil {
			return fmt.Errorf("mark pod %s as failed: %w", p, err)
		}
	}
	if err := m.API.Delete(ctx, p.Pod, client.GracePeriodSeconds(0), client.Preconditions{UID: &p.UID}); err != nil {
		return fmt.Errorf("delete pod %s: %w", p, err)
	}
	m.emit(ctx, warning("Failover", "%s", text), p.reference(), p.volumes[0].claim)
	return nil
}

// readScope also returns the notes of the volumes that have one.
func (w *Watcher) readScope(ctx context.Context, c ceph.Cluster, n *corev1.Node) (scope, map[*volume]*fence.Note, error) {
	t, err := readTenants(ctx, w.API, n.Name)
	if err != nil {
		return scope{}, nil, err
	}
	used := slices.Collect(maps.Values(volumesInUse(n)))
	notes, unfenceable := map[*volume]*fence.Note{}, map[*volume]string{}
	for _, v := range t.volumes {
		note, err := fence.Notes(c, "").Read(ctx, fence.Name(fence.NodeOf(n.Name), v.handle))
		switch {
		case errors.Is(err, fault.Precondition):
			unfenceable[v] = "cannot be fenced: " + err.Error()
			continue
		case err != nil:
			return scope{}, nil, fmt.Errorf("read the Ceph clients of %s: %w", v, err)
		case note != nil:
			notes[v] = &note.Value
		}
		unfenceable[v] = fence.WhyNotFenceable(note, slices.Contains(used, v.handle))
	}
	return scopeOf(t, unfenceable), notes, nil
}

// fenceVolumes returns when the OSDs refuse the node's clients. It leaves the notes unchanged, so that a pod that stays on the node can
// mount its volume again.
func (m *mover) fenceVolumes(
	ctx context.Context, c ceph.Cluster, node string, volumes []*volume, notes map[*volume]*fence.Note, state *moving,
) error {
	isFresh := func(c fence.Client) bool { return !slices.Contains(state.fenced, c.Address) }
	fresh := slices.DeleteFunc(slices.Clone(volumes), func(v *volume) bool {
		return notes[v] == nil || !slices.ContainsFunc(notes[v].Clients, isFresh)
	})
	var calls errgroup.Group // without a limit: the monitors commit one OSD map a second, with all commands that wait
	for _, v := range fresh {
		calls.Go(func() error {
			f, err := fence.Record(ctx, fence.Fences(c, ""), notes[v], "operator", time.Now())
			for i := 0; i < len(f.Clients) && err == nil; i++ {
				err = c.Fence(ctx, f.Clients[i], fence.Lasting)
			}
			if err != nil {
				return fmt.Errorf("fence %s: %w", v, err)
			}
			return nil
		})
	}
	if err := calls.Wait(); err != nil {
		return err
	}
	if err := awaitOSDs(ctx, c, fresh); err != nil {
		return fmt.Errorf("wait until the OSDs know the fence: %w", err)
	}
	for _, v := range fresh {
		state.fenced = append(state.fenced, notes[v].Addresses()...)
		m.emit(ctx, warning("Fenced", "Ceph no longer accepts writes to this volume from the dead node %s", node), v.claim)
	}
	return nil
}

// awaitOSDs needs no barrier for the MDS: it passes a fenced client's capabilities only to clients that have the OSD map with the fence.
func awaitOSDs(ctx context.Context, c ceph.Cluster, volumes []*volume) error {
	var barriers errgroup.Group
	barriers.SetLimit(cephCalls)
	var filesystems []string
	for _, v := range volumes {
		a := v.attributes
		if v.driver == storage.CephFS {
			filesystems = append(filesystems, a["fsName"])
			continue
		}
		image := cmp.Or(a["image"], a["imageName"]) // the second is ceph-csi's
		barriers.Go(func() error { return fence.AwaitImage(ctx, c, a["pool"], a["radosNamespace"], image) })
	}
	all, err := c.Filesystems(ctx)
	for _, fs := range all {
		for _, pool := range fs.DataPools {
			if slices.Contains(filesystems, fs.Name) {
				barriers.Go(func() error { return c.Barrier(ctx, pool) })
			}
		}
	}
	return errors.Join(err, barriers.Wait())
}

// releaseVolumes tells Kubernetes that the node no longer uses the volumes that none of its remaining pods has.
// Kubernetes then detaches them.
func (m *mover) releaseVolumes(ctx context.Context, c ceph.Cluster, node string, left []*pod) error {
	var n corev1.Node
	if err := m.API.Get(ctx, client.ObjectKey{Name: node}, &n); err != nil {
		return client.IgnoreNotFound(err)
	}
	var t tenants
	for _, p := range left {
		t.volumes = append(t.volumes, p.volumes...)
	}
	before := n.DeepCopy()
	for name, handle := range volumesInUse(before) {
		if t.volume(handle) != nil {
			continue
		}
		note, err := fence.Notes(c, "").Read(ctx, fence.Name(fence.NodeOf(node), handle))
		if err != nil && !errors.Is(err, fault.Precondition) {
			return fmt.Errorf("read the Ceph clients of volume %s: %w", handle, err)
		}
		if fence.WhyNotFenceable(note, true) == "" {
			n.Status.VolumesInUse = slices.DeleteFunc(n.Status.VolumesInUse, func(v corev1.UniqueVolumeName) bool { return v == name })
		}
	}
	if len(n.Status.VolumesInUse) == len(before.Status.VolumesInUse) {
		return nil
	}
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	if err := m.API.Status().Patch(ctx, &n, patch, workloads.FieldOwner); err != nil {
		return fmt.Errorf("release the node's volumes: %w", err)
	}
	return nil
}

// readmit removes the taint once kubelet has unmounted the volumes that were taken from it. A new pod would get their dead mounts.
func (m *mover) readmit(ctx context.Context, n *corev1.Node, state *moving) error {
	state.fenced = nil
	if state.backFrom.IsZero() {
		state.backFrom = time.Now()
	}
	for name := range volumesInUse(n) {
		isAttached := slices.ContainsFunc(n.Status.VolumesAttached, func(a corev1.AttachedVolume) bool { return a.Name == name })
		if !isAttached && time.Since(state.backFrom) < maxCleanup {
			return nil
		}
	}
	return m.setTaint(ctx, n.Name, v1alpha1.TaintFailover, false,
		workloads.Event{Type: corev1.EventTypeNormal, Reason: "InService", Text: n.Name + " is back: it can run pods and attach volumes again"})
}
