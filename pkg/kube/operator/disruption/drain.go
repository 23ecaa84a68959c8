// Package disruption decides which nodes may be drained, and takes the volumes from dead nodes.
package disruption

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// Controller controls the drains of nodes, and releases the volumes of dead nodes.
type Controller struct {
	client.Client
	Dialer    ceph.Dialer
	Log       *slog.Logger
	Observer  *observe.Observer
	Jobs      *observe.Jobs
	Workloads *workloads.Controller
	// SignOfLife, which may be nil, returns what Ceph hears of a node whose kubelet is silent, or "".
	SignOfLife func(node string) string

	drains drainHistory
}

// Drains decides which of a cluster's nodes may be drained.
type Drains struct {
	*Controller
	ceph.Cluster

	Objects      pods.Cluster
	Described    daemon.Cluster
	Observed     observe.Observation
	Nodes        []decide.Node
	NooutTimeout time.Duration // how long a host may keep the noout flag
}

// ReconcileDrains maintains the PodDisruptionBudgets that control `kubectl drain`. It returns the reason why drains are waiting, or "".
func (c *Controller) ReconcileDrains(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, described daemon.Cluster, id identity.Identity,
	seen observe.Observation,
) (string, error) {
	nodes, err := observe.Nodes(ctx, c.Client)
	if err != nil || !seen.Attempted() {
		return "", err
	}
	if !seen.HasQuorum() {
		return c.blockEvictions(ctx, objects, nodes)
	}
	to, as, err := id.Admin(described.Endpoints())
	if err != nil {
		return "", err
	}
	version := fmt.Sprint(cluster.Generation, nodes, seen.Nodes, seen.DownOSDs(), seen.Status.Quorum, described.Monitors, seen.Copies.Domains,
		canSpareOne(seen, len(described.Monitors)), c.Workloads.Restarts.IsRestarting())
	name := client.ObjectKeyFromObject(cluster)
	err = c.Jobs.Do("drains of "+name.Name, version, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
		defer cancel()
		reached, err := c.Dialer.Dial(ctx, to, as)
		if err != nil {
			return errors.Join(err, WithdrawSpare(context.WithoutCancel(ctx), c.budgetClient(), objects))
		}
		d := &Drains{
			Controller: c, Cluster: reached, Objects: objects, Described: described, Observed: seen, Nodes: nodes,
			NooutTimeout: cluster.Spec.DisruptionManagement.Maintenance(),
		}
		return d.Reconcile(ctx, time.Now())
	}, func() { c.Observer.Notify(c.Jobs.Lifetime, name) })
	if err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// blockEvictions forbids all evictions while the monitors do not respond, unless a user forces one. It returns a message if a drain is in
// progress.
func (c *Controller) blockEvictions(ctx context.Context, objects pods.Cluster, nodes []decide.Node) (waits string, err error) {
	budget, err := ReadBudget(ctx, c.budgetClient(), objects)
	if err != nil {
		return "", err
	}
	var forced []string
	for _, n := range nodes {
		if n.Cordoned && n.Anyway {
			forced = append(forced, n.Name)
		} else if n.Cordoned && budget.HasDaemons(n.Name) {
			waits = fmt.Sprintf("the drain of %s is blocked: the monitors have no quorum. To stop its daemons anyway: "+
				"kubectl annotate node %s %s=%s", n.Name, shell.Quote(n.Name), v1alpha1.Drain, v1alpha1.DrainAnyway)
		}
	}
	hasClosed, err := budget.Close(ctx, forced)
	if hasClosed {
		c.drains.recordClosed(objects.Name, time.Now())
	}
	return waits, err
}

func (c *Controller) budgetClient() client.Client {
	return client.WithFieldOwner(c.Client, string(workloads.FieldOwner))
}

// canSpareOne reports whether all daemons work, and whether the data and the quorum would stay available without any one of them.
func canSpareOne(seen observe.Observation, monitors int) bool {
	const minMonitors = 3
	facts, state := seen.Facts(seen.Probe), seen.State()
	hosts := facts.HostTolerance()
	return monitors >= minMonitors && state.Quorum == monitors && state.Down == 0 && state.Safe && (hosts.Writes > 0 || len(facts.Pools) == 0)
}

type host = rollout.Host

// daemonsOf returns the names of a host's OSDs and monitors.
func daemonsOf(h *host) (names []string) {
	for _, id := range h.OSDs {
		names = append(names, string(config.OSD)+"."+id)
	}
	for _, id := range h.Monitors {
		names = append(names, string(config.Mon)+"."+id)
	}
	return names
}

// Reconcile updates the budgets. While a drain is in progress, it returns an error that describes the drain, which causes an early retry.
func (d *Drains) Reconcile(ctx context.Context, now time.Time) error {
	budget, err := ReadBudget(ctx, d.budgetClient(), d.Objects)
	if err != nil {
		return err
	}
	hosts, err := d.hosts(ctx, budget)
	if err != nil {
		return errors.Join(err, WithdrawSpare(context.WithoutCancel(ctx), d.budgetClient(), d.Objects))
	}
	var all []decide.Host
	for _, h := range hosts {
		all = append(all, h.Host)
	}
	ended := d.drains.lastClosed(d.Objects.Name)
	if restarted := d.Workloads.Restarts.LastRestart(); restarted.After(ended) { // a daemon on another host may still be restarting
		ended = restarted
	}
	next := decide.NextDrains(all, ended, now)
	allowsOne := canSpareOne(d.Observed, len(d.Described.Monitors)) && now.Sub(ended) > workloads.RestartGap &&
		!d.Workloads.Restarts.IsRestarting()
	var wanted []BudgetHost
	for _, h := range hosts {
		opens := slices.Contains(next.Open, h.Name)
		if h.Open && !opens {
			d.drains.recordClosed(d.Objects.Name, now)
		}
		allowsOne = allowsOne && !h.Cordoned && !h.Open && h.Down == ""
		h.Host = h.Turn(opens, now)
		isUnused := func(name string) bool { return d.Observed.IsUnused(strings.TrimPrefix(name, "osd.")) }
		wanted = append(wanted, BudgetHost{
			Node: h.Name, Daemons: slices.DeleteFunc(daemonsOf(h), isUnused),
			Disruption: pods.Disruption{Open: opens, Since: h.Since, Stopped: h.Stopped},
		})
	}
	if err := budget.Write(ctx, wanted, allowsOne); err != nil {
		return err
	}
	if err := d.reconcileNoOut(ctx, hosts, now); err != nil {
		return err
	}
	elsewhere, err := d.reconcileStatelessBudgets(ctx, budget.Others)
	if err != nil {
		return err
	}
	for node, reason := range elsewhere {
		if next.Waits[node] == "" {
			next.Waits[node] = reason
		}
	}
	return d.reportDrains(ctx, hosts, next, now)
}

// reconcileNoOut sets noout on the CRUSH hosts of the OSDs that a drain has stopped, and clears it on the others.
func (d *Drains) reconcileNoOut(ctx context.Context, hosts []*host, now time.Time) error {
	osdMap, err := commands.OSDDump(ctx, d)
	if err != nil {
		return fmt.Errorf("read the OSDs' flags: %w", err)
	}
	states, err := admin.NoOuts(ctx, d, osdMap)
	if err != nil {
		return err
	}
	wanted := map[string]bool{}
	for bucket := range states {
		wanted[bucket] = false
	}
	for id, bucket := range d.Observed.CrushHosts() {
		wanted[bucket] = slices.ContainsFunc(hosts, func(h *host) bool { return h.Name == d.Observed.Nodes[id] && h.NoOut(d.NooutTimeout, now) })
	}
	for _, bucket := range slices.Sorted(maps.Keys(wanted)) {
		err = errors.Join(err, admin.EnsureNoOut(ctx, d, bucket, states[bucket], wanted[bucket]))
	}
	return err
}

// applyBudget applies a budget unless it is unchanged.
func (d *Drains) applyBudget(
	ctx context.Context, known map[string]*policyv1.PodDisruptionBudget, b *policyv1.PodDisruptionBudget,
) error {
	if now := known[b.Name]; now != nil && equality.Semantic.DeepEqual(now.Spec, b.Spec) && maps.Equal(now.Annotations, b.Annotations) {
		return nil
	}
	if err := d.Workloads.ApplyObject(ctx, b); err != nil {
		return err
	}
	known[b.Name] = b
	return nil
}

// hosts returns all nodes with OSDs or monitors. For cordoned nodes, it asks Ceph whether their daemons may stop.
func (d *Drains) hosts(ctx context.Context, budget *Budget) ([]*host, error) {
	list, err := rollout.Hosts(ctx, d, rollout.Placement{
		OSDNodes: d.Observed.Nodes, Monitors: d.Described.Monitors, Quorum: d.Observed.Status.Quorum,
	})
	if err != nil {
		return nil, err
	}
	for _, h := range list {
		was := budget.DrainOf(h.Name)
		h.Open, h.Since, h.Stopped = was.Open, was.Since, was.Stopped
		var node decide.Node
		if i := slices.IndexFunc(d.Nodes, func(n decide.Node) bool { return n.Name == h.Name }); i >= 0 {
			node = d.Nodes[i]
		}
		h.Cordoned, h.Anyway = node.Cordoned, node.Anyway
		switch local := d.localDaemonOf(h); {
		case !h.Cordoned || h.Anyway:
		case node.Autoscaled && local != "":
			h.Needed = "an autoscaler would delete the node with the data of " + local + ": exclude the node from scaling"
		default:
			need := rollout.WhyHostsNeeded(ctx, d, []*host{h}, list)
			h.Needed, h.Refused = need.Reason, need.Refused
		}
	}
	d.setDomains(ctx, list)
	awaitDisruptions(list, budget)
	return list, nil
}

// localDaemonOf returns a daemon whose data cannot leave a host, or "".
func (d *Drains) localDaemonOf(h *host) string {
	for _, id := range h.OSDs {
		if number, _ := strconv.Atoi(id); !admin.IsClaimHost(d.Observed.Claims[number].Host) {
			return string(config.OSD) + "." + id
		}
	}
	for _, m := range d.Described.Monitors {
		if m.Claim == "" && slices.Contains(h.Monitors, m.ID) {
			return string(config.Mon) + "." + m.ID
		}
	}
	return ""
}

// awaitDisruptions blocks the drains outside of a failure domain in which an eviction has begun, until Ceph's state shows its effect.
func awaitDisruptions(hosts []*host, budget *Budget) {
	for _, h := range hosts {
		running := host{OSDs: h.UpOSDs, Monitors: h.UpMonitors}
		if h.Cordoned && h.Runs { // its monitor may be the one daemon that was evicted before the host's turn
			running.Monitors = h.Monitors
		}
		names := daemonsOf(&running)
		i := slices.IndexFunc(names, budget.IsDisrupted)
		for _, other := range hosts {
			isHalfDrained := other.Open && other.Down != "" // blocking it would block both
			if i >= 0 && other != h && other.Needed == "" && !isHalfDrained && (h.Domain == "" || h.Domain != other.Domain) {
				other.Needed = fmt.Sprintf("the pod of %s on %s is not ready", names[i], h.Name)
			}
		}
	}
}

// setDomains lets the hosts of a failure domain be drained together, unless Ceph needs some of the daemons on its cordoned hosts. That
// happens if two of those hosts have monitors, or while data moves.
func (d *Drains) setDomains(ctx context.Context, hosts []*host) {
	members := map[string][]*host{}
	for _, h := range hosts {
		if domain := d.Observed.Copies.Domains[d.Observed.BucketOf(h.Name)]; domain != "" {
			members[domain] = append(members[domain], h)
		}
	}
	for domain, list := range members {
		var stopping []*host
		for _, h := range list {
			if h.Cordoned || h.Open { // if eviction is allowed, a pod may just have been evicted
				stopping = append(stopping, h)
			}
		}
		if rollout.WhyHostsNeeded(ctx, d, stopping, hosts).Reason != "" {
			continue
		}
		for _, h := range list {
			h.Domain = domain
		}
	}
}
