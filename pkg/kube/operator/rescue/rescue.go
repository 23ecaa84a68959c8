// Package rescue restores a cluster's monitors from its nodes and claims.
package rescue

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// A rescue restores a cluster's monitors from the nodes, after a majority of the monitors or the whole Kubernetes cluster was lost. It
// stops the remaining monitors, searches all nodes for their stores, and publishes a monitor list with a single monitor. Normal reconciles
// then add more monitors.
//
// A rescue does not store its progress. Instead, each step inspects Kubernetes and the nodes to see whether it is already done. The last
// step clears the rescue request.

// Timeouts of a rescue.
const (
	rescueTimeout = 10 * time.Minute // per attempt; a large store takes a while to read
	// nodeResponseTimeout is how long a node may take to respond. It may have to pull the image.
	nodeResponseTimeout = 5 * time.Minute
)

// Controller restores the monitors of a cluster, and keeps the copies of the OSDs' keys that this needs.
type Controller struct {
	client.Client
	Log       *slog.Logger
	Observer  *observe.Observer
	Jobs      *observe.Jobs
	Workloads *workloads.Controller

	// CephVersion returns the version in a cluster's image, or fault.Precondition while it is unknown.
	CephVersion func(context.Context, pods.Cluster) (config.Version, error)
	// DevicesOf returns the loop devices that count as a node's disks.
	DevicesOf func(node string) []string
}

// rescuer runs one rescue.
type rescuer struct {
	*Controller

	cluster *v1alpha1.CephCluster
	objects pods.Cluster
	claims  devicesets.Claims // as of the start of the run
	// dial connects to a node's rescue pod.
	dial func(address string, as *pki.Store) rescueClient
}

// run advances the rescue as far as possible. If it has to wait, it returns an error that describes the reason.
func (r *rescuer) run(ctx context.Context) error {
	nodes, err := r.readyNodes(ctx)
	if err != nil {
		return err
	}
	found, err := r.search(ctx, nodes)
	if err != nil {
		return err
	}
	plan := decide.PlanRescue(found.stores, found.unresponsive)
	if plan.From.ID == "" { // the next run finds the rebuilt store
		if err := r.rebuild(ctx, found); err != nil {
			return err
		}
		return r.run(ctx)
	}
	token, err := approval.TokenOf([]any{r.objects.FSID, plan})
	if err != nil {
		return err
	}
	switch {
	case r.approved(plan.From.Rebuilt):
		token = plan.From.Rebuilt
	case r.cluster.Spec.Adopt == "" && plan.Whole: // the monitors were only down briefly, and normal reconciles restart them
		return r.refuseRestore(ctx, r.cluster, "a majority of the monitors have intact stores and will be restarted automatically")
	case r.cluster.Spec.Adopt != "" && plan.Whole, r.approved(token):
	default:
		return fault.New(fault.Precondition, "your approval: %s. %s", r.describe(plan), approval.Command(r.cluster, token))
	}
	r.Log.Info("restoring the monitors", "cluster", r.cluster.Name, "monitor", plan.From.ID, "node", plan.From.Node, "version",
		plan.From.Version, "lost", plan.Lost)
	for _, node := range slices.Sorted(maps.Keys(found.nodes)) {
		if err := found.nodes[node].Forget(ctx); err != nil {
			return fmt.Errorf("remove the copy of the monitors' database on %s: %w", node, err)
		}
		if r.cluster.Spec.Adopt == "" {
			continue
		}
		if err := found.nodes[node].Settle(ctx); err != nil {
			return fmt.Errorf("take over the OSDs on node %s: %w", node, err)
		}
	}
	exists, err := r.identity(ctx, found)
	if err != nil {
		return err
	}
	if !exists {
		if plan.From, err = r.replaceKeys(ctx, found, plan.From, token); err != nil {
			return err
		}
	}
	return r.publishMonitor(ctx, plan.From, found, token)
}

// search stops the remaining monitors, so that their stores can be opened, and queries all sites. Without a quorum, the monitors serve
// nothing anyway.
func (r *rescuer) search(ctx context.Context, nodes []string) (found foundStores, err error) {
	isMonitor := func(labels map[string]string) bool { return labels[pods.LabelKind] == string(config.Mon) }
	if err := r.stopDaemons(ctx, nodes, isMonitor); err != nil {
		return found, err
	}
	claims, err := r.claimSites(ctx)
	if err != nil {
		return found, err
	}
	sites := slices.Concat(nodes, claims)
	as, err := r.startRescuePods(ctx, sites)
	if err != nil {
		return found, err
	}
	found, err = r.queryNodes(ctx, sites, as)
	return found, cmp.Or(r.identifyClaims(ctx, found), err)
}

func (r *rescuer) approved(token string) bool {
	return token != "" && slices.Contains(approval.Tokens(r.cluster.Annotations), token)
}

// describe describes the rescue for the approval request.
func (r *rescuer) describe(plan decide.Rescue) string {
	text := fmt.Sprintf("mon.%s on %s continues as the only monitor, using its existing store (version %d); new monitors will then join it",
		plan.From.ID, plan.From.Node, plan.From.Version)
	switch {
	case plan.Whole:
		text += ". No committed changes will be lost, although " + strings.Join(plan.Lost, "; ")
	default:
		text += ". Later changes that only the other monitors stored, such as new pools and OSDs, will be lost: " +
			strings.Join(plan.Lost, "; ")
	}
	if r.cluster.Spec.Adopt != "" {
		text += ". Make sure that no monitor of the old cluster is still running, including on machines outside this Kubernetes cluster"
	}
	return text
}

// identity restores the identity Secret from a node's copy, unless it exists. It returns false if no node has a copy.
func (r *rescuer) identity(ctx context.Context, found foundStores) (exists bool, err error) {
	name := client.ObjectKey{Namespace: r.objects.Namespace, Name: pods.IdentityName(r.objects.Name)}
	var secret corev1.Secret
	err = r.Get(ctx, name, &secret)
	if client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("restore the Secret with the cluster's fsid and keys: %w", err)
	}
	if err == nil {
		if fsid := string(secret.Data["fsid"]); fsid != r.objects.FSID {
			return false, fault.New(fault.Precondition,
				"the Secret %s belongs to the cluster %s, not to %s: delete it, or apply the one that you saved", name.Name, fsid, r.objects.FSID)
		}
		return true, nil
	}
	for _, node := range found.nodesWithKeys {
		kept, err := found.nodes[node].Identity(ctx)
		if err != nil {
			return false, fmt.Errorf("read the cluster's keys from %s: %w", node, err)
		}
		if string(kept["fsid"]) != r.objects.FSID {
			continue
		}
		if err := r.Create(ctx, identity.NewSecret(name, r.objects.Name, kept), workloads.FieldOwner); err != nil {
			return false, fmt.Errorf("restore the Secret with the cluster's fsid and keys: %w", err)
		}
		r.Log.Warn("restored the cluster's keys; the passphrase of encrypted volumes can only be restored from a saved copy of the Secret",
			"secret",
			name.Name, "from", node)
		return true, nil
	}
	return false, nil
}

// newIdentity creates new keys for the cluster, of a type that the Ceph version in its image supports.
func (r *rescuer) newIdentity(ctx context.Context) (*corev1.Secret, error) {
	version, err := r.CephVersion(ctx, r.objects)
	if err != nil {
		return nil, err
	}
	name := client.ObjectKey{Namespace: r.objects.Namespace, Name: pods.IdentityName(r.objects.Name)}
	return identity.New(name, r.objects.Name, version, r.objects.FSID)
}

// replaceKeys creates new keys for a cluster whose keys are lost. It also creates a new monitor store with the new keys and the old store's
// data. The Secret is written last, so an interrupted run starts over with new keys.
func (r *rescuer) replaceKeys(ctx context.Context, found foundStores, from decide.Store, token string) (decide.Store, error) {
	created, err := r.newIdentity(ctx)
	if err != nil {
		return from, err
	}
	monitor, err := r.nextMonitor(ctx, found)
	if err != nil {
		return from, err
	}
	store, err := found.nodes[from.Node].Rebuild(ctx, rescue.Rebuild{
		Name: token, From: from.ID, Monitor: monitor, Keyring: created.Data["keyring"],
	})
	if err != nil {
		return from, fmt.Errorf("create new keys for the cluster: %w", err)
	}
	if err := r.Create(ctx, created, workloads.FieldOwner); err != nil {
		return from, fmt.Errorf("restore the Secret with the cluster's fsid and keys: %w", err)
	}
	r.Log.Warn("no node had the cluster's keys, so new ones were created; the passphrase of encrypted volumes can only be restored from a "+
		"saved copy of the Secret", "secret", created.Name)
	return decide.Store{ID: store.ID, Node: from.Node, Version: store.Version, Members: store.Members, Rebuilt: store.Rebuilt}, nil
}

// publishMonitor writes the monitor list with the one remaining monitor.
func (r *rescuer) publishMonitor(ctx context.Context, from decide.Store, found foundStores, restore string) error {
	var now v1alpha1.CephCluster
	if err := r.Get(ctx, client.ObjectKeyFromObject(r.cluster), &now); err != nil {
		return fmt.Errorf("read the CephCluster: %w", err)
	}
	if now.UID != r.cluster.UID || !now.DeletionTimestamp.IsZero() || now.Spec.Adopt != r.cluster.Spec.Adopt ||
		now.Annotations[v1alpha1.Restore] != r.cluster.Annotations[v1alpha1.Restore] {
		return fault.New(fault.Precondition, "the request was withdrawn")
	}
	nodes, err := observe.NodesFor(ctx, r.Client, r.cluster.Spec, config.Mon)
	if err != nil {
		return err
	}
	m := daemon.Monitor{ID: from.ID, Node: from.Node, Restored: restore}
	if claim, is := claimOfSite(from.Node); is { // the volume's own affinity keeps the monitor in its zone
		m.Claim, m.Node = claim, found.podNodes[from.Node]
	}
	if err := (workloads.MonitorList{Client: r.Client}).EnsureAddress(ctx, r.objects, nodes, &m, ""); err != nil {
		return err
	}
	if m.Address == "" {
		return fault.New(fault.Busy, "mon.%s is waiting for its IP address", m.ID)
	}
	alone := func(c *daemon.Cluster) {
		for _, s := range found.stores {
			c.Last = decide.NewestID(c.Last, s.ID)
		}
		for _, one := range slices.Concat(c.Monitors, []daemon.Monitor{m}) {
			c.Last = decide.NewestID(c.Last, one.ID)
		}
		for _, id := range from.Members {
			c.Last = decide.NewestID(c.Last, id)
		}
		c.Formed, c.Blank, c.Avoid, c.Monitors = true, nil, "", []daemon.Monitor{m}
		if from.Rebuilt != "" {
			c.Rebuilt = restore
		}
	}
	if r.cluster.Spec.Adopt == "" {
		_, err := (workloads.MonitorList{Client: r.Client}).UpdateList(ctx, r.objects, alone)
		return err
	}
	wasPlain := from.OffersV1 && from.Rebuilt == "" // a rebuilt store has a new monitor map
	described := observe.NewMonitorList(r.objects, r.cluster.Spec.Network, !wasPlain)
	alone(&described)
	object, err := r.objects.Map(described)
	if err != nil {
		return fmt.Errorf("write the monitors' addresses: %w", err)
	}
	if err := r.Create(ctx, object, workloads.FieldOwner); err != nil {
		return fmt.Errorf("write the monitors' addresses: %w", err)
	}
	return nil
}
