package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// reportsTimeout keeps an outage of Ceph from delaying the news of a dead node.
const reportsTimeout = 5 * time.Second

// inspector reads the nodes' reports, starts the repairs, and publishes the Findings.
type inspector struct {
	*Watcher

	repairer repairer
	fenced   map[storage.NodeID][]string // the last result of findFencedImages
	mounts   map[string][]*mount         // by node, from the last report that could be read
}

// mount is a problem that a node has reported.
type mount struct {
	fence.Problem

	node     string
	volume   *volume // nil if no pod on the node has it any longer
	obstacle string  // why it is not being repaired
}

func (in *inspector) pass(ctx context.Context, s *site) error {
	cluster, err := observe.ClusterOf(ctx, in.Cache, in.Namespace)
	if err != nil || cluster.UID != s.uid {
		return nil //nolint:nilerr // findSite reports it
	}
	var list corev1.NodeList
	if err := in.Cache.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	nodes := slices.DeleteFunc(list.Items, func(n corev1.Node) bool {
		return len(volumesInUse(&n)) == 0 && taintOf(&n, v1alpha1.TaintFailover) == nil && taintOf(&n, v1alpha1.TaintRepair) == nil
	})
	slices.SortFunc(nodes, func(a, b corev1.Node) int { return strings.Compare(a.Name, b.Name) })
	reports, failed := in.readReports(ctx, s, nodes)
	found, mounts := Findings{}, map[string][]*mount{}
	var all []*mount
	for i := range nodes {
		n := &nodes[i]
		j := in.judge(n.Name)
		failed = errors.Join(failed, in.endOverdueRepair(ctx, n))
		if isLost(n, j) {
			found.addLoss(in.describeLoss(ctx, s, s.id.FailsOver(cluster.Spec), n, j))
			continue
		}
		if j.Life == decide.Unproven && j.Silent > 0 {
			found.Stalls = cmp.Or(found.Stalls, "they may wait for node "+n.Name+", which is silent")
		}
		mounts[n.Name] = in.mounts[n.Name]
		if reports[i] != nil {
			failed = errors.Join(failed, in.followMounts(ctx, n, j, reports[i].Problems, mounts))
		}
		all = append(all, mounts[n.Name]...)
	}
	in.mounts = mounts
	found.addMounts(all)
	if last := in.findings.Swap(&found); last == nil || !reflect.DeepEqual(*last, found) {
		in.Notify(ctx, client.ObjectKeyFromObject(cluster))
	}
	return failed
}

// isLost trusts Kubernetes while the operator has no evidence of its own, as after its start.
func isLost(n *corev1.Node, j decide.Judgement) bool {
	isReady := slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
	return j.Life == decide.Dead || j.Life == decide.Silent || j.Life == decide.Unproven && (!isReady || j.Silent >= decide.LeaseSilence)
}

// readReports merges the reports of each node's two drivers. The result is nil for a node whose reports could not be read.
func (in *inspector) readReports(ctx context.Context, s *site, nodes []corev1.Node) ([]*fence.Report, error) {
	reports := make([]*fence.Report, len(nodes))
	if len(nodes) == 0 {
		return reports, nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportsTimeout)
	defer cancel()
	c, err := in.dial(ctx, s)
	if err != nil {
		return reports, err
	}
	var calls errgroup.Group
	calls.SetLimit(cephCalls)
	for i := range nodes {
		calls.Go(func() error {
			var merged fence.Report
			for _, driver := range drivers {
				stored, err := fence.Reports(c, "").Read(ctx, fence.ReportName(fence.NodeOf(nodes[i].Name), driver))
				if err != nil && !admin.IsMissingRecord(ctx, c, err) {
					return fmt.Errorf("read the nodes' reports: %w", err)
				}
				if stored != nil {
					merged.Problems = append(merged.Problems, stored.Value.Problems...)
				}
			}
			reports[i] = &merged
			return nil
		})
	}
	calls.Go(func() error {
		found, err := findFencedImages(ctx, c)
		if err == nil { // otherwise a repair would look finished
			in.fenced = found
		}
		return err
	})
	err = calls.Wait()
	for i, r := range reports {
		for _, volume := range in.fenced[fence.NodeOf(nodes[i].Name)] {
			if r != nil && !slices.ContainsFunc(r.Problems, func(p fence.Problem) bool { return p.Volume == volume && p.Condition.IsBroken() }) {
				r.Problems = append(r.Problems, fence.Problem{Volume: volume, Condition: fence.Dead, Text: "its client is fenced"})
			}
		}
	}
	return reports, err
}

// findFencedImages returns the RBD volumes that nodes still have with a fenced client, as after a failover that a node's return has
// interrupted. The node cannot tell that from its device.
func findFencedImages(ctx context.Context, c ceph.Cluster) (map[storage.NodeID][]string, error) {
	fences, err := fence.Fences(c, "").List(ctx, "")
	if err != nil && !errors.Is(err, fault.Precondition) { // the controllers report damaged ones
		return nil, fmt.Errorf("list the fences: %w", err)
	}
	found := map[storage.NodeID][]string{}
	for _, stored := range fences {
		f := stored.Value
		note, err := fence.Notes(c, "").Read(ctx, fence.Name(f.Node, f.Volume))
		if err != nil && !errors.Is(err, fault.Precondition) {
			return nil, fmt.Errorf("read the Ceph clients of volume %s: %w", f.Volume, err)
		}
		isLive := func(c fence.Client) bool { return !slices.Contains(f.Clients, c.Address) }
		if note != nil && note.Value.Driver == storage.RBD && note.Value.Attaching == "" && len(note.Value.Clients) > 0 &&
			!slices.ContainsFunc(note.Value.Clients, isLive) {
			found[f.Node] = append(found[f.Node], f.Volume)
		}
	}
	return found, nil
}

// followMounts stores a node's mounts with problems, announces the new ones, and repairs those that are broken.
func (in *inspector) followMounts(
	ctx context.Context, n *corev1.Node, j decide.Judgement, problems []fence.Problem, into map[string][]*mount,
) (err error) {
	var t tenants
	if len(problems) > 0 {
		if t, err = readTenants(ctx, in.API, n.Name); err != nil {
			return err
		}
	}
	var list, broken []*mount
	for _, p := range problems {
		m := &mount{Problem: p, node: n.Name, volume: t.volume(p.Volume)}
		isKnown := slices.ContainsFunc(into[n.Name], func(last *mount) bool { return last.Volume == p.Volume && last.Condition == p.Condition })
		if k := kinds[p.Condition]; !isKnown && m.volume != nil && k.reason != "" {
			in.emit(ctx, warning(k.reason, "the mount of PVC %s on node %s: %s", m.volume.claim.Name, n.Name, p.Text), m.volume.objects()...)
		}
		list = append(list, m)
		if p.Condition.IsBroken() {
			broken = append(broken, m)
		}
	}
	into[n.Name] = list
	if j.Silent > 0 { // only kubelet can end a pod
		return nil
	}
	return in.repairer.run(ctx, in.Watcher, n, broken)
}
