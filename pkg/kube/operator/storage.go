package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// reconcileStorage runs an agent on each node, which creates OSDs on the selected disks. It runs each OSD's pod on the node that the agent
// has reported, or with its claim.
func (c *clusterReconciler) reconcileStorage(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, id identity.Identity, described daemon.Cluster,
	seen observe.Observation,
) error {
	claims, err := devicesets.List(ctx, c.Client, objects)
	if err != nil {
		return err
	}
	osds := osdDeployments(objects, cluster.Spec.Storage.DeviceSets, claims, seen)
	if err := c.workloads.ChooseRestartBatch(ctx, client.ObjectKeyFromObject(cluster), seen, osds); err != nil {
		return err
	}
	var failed error // the first error; the other nodes still get their daemons
	for _, d := range osds {
		failed = cmp.Or(failed, c.workloads.ApplyObject(ctx, d))
	}
	failed = cmp.Or(failed, c.removeOSDDeployments(ctx, objects, seen))
	if !seen.HasQuorum() {
		return failed
	}
	return cmp.Or(failed, c.reconcileAgents(ctx, cluster, objects, id, described, seen))
}

func osdDeployments(
	objects pods.Cluster, sets []v1alpha1.DeviceSet, claims devicesets.Claims, seen observe.Observation,
) (all []*appsv1.Deployment) {
	nodes := seen.DiskNodes()
	claims.Match(seen.OSDMap.OSDs, seen.Claims)
	for _, o := range claims.OSDs {
		if id, exists := o.ID(); exists { // the node of an earlier OSD with this ID may still be recorded
			delete(nodes, id)
		}
		if d := o.Deployment(objects, sets); d != nil {
			all = append(all, d)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		all = append(all, objects.OSD(id, nodes[id]))
	}
	return all
}

// reconcileAgents runs the nodes' agents, and removes those of deleted nodes.
func (c *clusterReconciler) reconcileAgents(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, id identity.Identity, described daemon.Cluster,
	seen observe.Observation,
) error {
	agents, orphans, err := c.agentNodes(ctx, cluster, seen)
	for _, orphan := range orphans {
		if err := c.Delete(ctx, orphan); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("remove the agent of a deleted node: %w", err)
		}
	}
	if err != nil || len(agents) == 0 {
		return err
	}
	key, err := config.ParseKeyring(id.Keyring, config.Agent)
	if err != nil {
		return fmt.Errorf("read the agents' key: %w", err)
	}
	if err := c.workloads.ApplyObject(ctx, objects.AgentKeyring(config.EncodeKeyring(config.Entity{Name: config.Agent,
		Key: key}))); err != nil {
		return err
	}
	if err := c.replaceEarlierAgents(ctx, objects); err != nil {
		return err
	}
	more := map[string][]byte{coordinatorapi.EndpointsFile: coordinatorapi.EncodeEndpoints(pods.CoordinatorAddresses(described.Monitors))}
	volumes, err := newVolumeDisks(ctx, c.Client)
	if err != nil {
		return err
	}
	classes := slices.ContainsFunc(agents, func(n decide.Node) bool {
		return diskSelectionOf(cluster.Spec.Storage, n.Name, nil).Classes != nil
	})
	var failed error // the first error; a node with invalid settings keeps its agent unchanged, and the other nodes are still updated
	selections := map[string]pods.Selection{}
	var valid []decide.Node
	for _, n := range agents {
		disks, invalid := agentSelection(cluster, n, classes)
		if more[agentapi.VolumesFile], err = volumes.encode(ctx, n.Name); err == nil {
			err = c.certificates.Ensure(ctx, objects, id, pki.Identity{Role: pki.Agent, Name: n.Name}, more)
		}
		failed = cmp.Or(failed, invalid, err)
		if invalid == nil && err == nil {
			selections[n.Name], valid = disks, append(valid, n)
		}
	}
	rollout, err := c.workloads.NewAgentRollout(ctx, objects, valid, classes)
	if err != nil {
		return cmp.Or(failed, err)
	}
	for _, n := range valid {
		if agent := objects.Agent(n.Name, selections[n.Name], c.devicesOf(n.Name)); rollout.Admit(agent) {
			failed = cmp.Or(failed, c.workloads.ApplyObject(ctx, agent))
		}
	}
	return failed
}

// agentSelection returns the validated disk selection for a node's agent. classes is true if any node uses device classes.
func agentSelection(cluster *v1alpha1.CephCluster, n decide.Node, classes bool) (disks pods.Selection, err error) {
	if !n.Reserved {
		disks = diskSelectionOf(cluster.Spec.Storage, n.Name, cluster.Status.DisksApproved).Selection
	}
	if classes && disks.Classes == nil { // all agents get the flag, so that any of them can be the first to test it
		disks.Classes = []string{""}
	}
	disks.DB, disks.DBSize, err = dbDeviceOf(cluster.Spec.Storage, n.Name)
	_, invalidDisks := disk.ParseWanted(disks.Matches, disks.Disks)
	_, invalidClasses := osd.ParseClasses(disks.Classes)
	if err = cmp.Or(err, invalidDisks, invalidClasses); err != nil {
		return disks, fmt.Errorf("spec.storage: %w", err)
	}
	return resolveKernelNames(cluster, n.Name, disks), nil
}

// agentNodes returns the nodes that have or need an agent, and the agents of deleted nodes. A node keeps its agent when it no longer
// matches the placement, because the agent starts the node's OSDs and stacks.
func (c *clusterReconciler) agentNodes(
	ctx context.Context, cluster *v1alpha1.CephCluster, seen observe.Observation,
) (nodes []decide.Node, orphans []client.Object, err error) {
	var have appsv1.DaemonSetList
	if err := c.List(ctx, &have, client.InNamespace(cluster.Namespace), client.MatchingLabels{pods.LabelCluster: cluster.Name}); err != nil {
		return nil, nil, fmt.Errorf("list the agents: %w", err)
	}
	if nodes, err = observe.NodesFor(ctx, c.Client, cluster.Spec, config.OSD); err != nil {
		return nil, nil, err
	}
	needed := slices.Collect(maps.Values(seen.DiskNodes()))
	for i := range have.Items {
		node := pods.NodeOfPod(&have.Items[i].Spec.Template)
		needed = append(needed, node)
		if node != "" && !slices.ContainsFunc(nodes, func(n decide.Node) bool { return n.Name == node }) {
			orphans = append(orphans, &have.Items[i])
		}
	}
	return slices.DeleteFunc(nodes, func(n decide.Node) bool {
		return !slices.Contains(needed, n.Name) && (n.Not != "" || !diskSelectionOf(cluster.Spec.Storage, n.Name, nil).any())
	}), orphans, nil
}

// removeOSDDeployments deletes the Deployments of OSDs that the cluster no longer has.
func (c *clusterReconciler) removeOSDDeployments(ctx context.Context, objects pods.Cluster, seen observe.Observation) error {
	if seen.At.IsZero() && seen.TotalOSDs() == 0 {
		return nil
	}
	var list appsv1.DeploymentList
	if err := c.List(ctx, &list, client.InNamespace(objects.Namespace),
		client.MatchingLabels{pods.LabelCluster: objects.Name, pods.LabelKind: string(config.OSD)}); err != nil {
		return fmt.Errorf("list the OSDs' Deployments: %w", err)
	}
	for i := range list.Items {
		d := &list.Items[i]
		if seen.TotalOSDs() == 0 && d.Spec.Template.Labels[pods.LabelOSDUUID] == "" { // a pod would keep its claim from being deleted
			continue
		}
		if slices.ContainsFunc(seen.OSDMap.OSDs, func(o commands.OSD) bool { return config.OSDRef(o.ID).Name() == d.Labels[pods.LabelDaemon] }) {
			continue
		}
		if err := c.Delete(ctx, d); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("delete Deployment %s: %w", d.Name, err)
		}
	}
	return nil
}

// skippedNodes lists the nodes that get no new OSDs, as entries for status.disksLeft. A node that the placement excludes is listed only if
// it has OSDs or spec.storage.nodes names it: a large cluster may exclude hundreds of nodes.
func (c *clusterReconciler) skippedNodes(
	ctx context.Context, spec v1alpha1.CephClusterSpec, seen observe.Observation,
) (list []v1alpha1.DiskLeft, err error) {
	nodes, err := observe.NodesFor(ctx, c.Client, spec, config.OSD)
	someMatch := slices.ContainsFunc(nodes, func(n decide.Node) bool { return !n.Excluded })
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
		if n.Excluded && someMatch && len(spec.Storage.Nodes) == 0 && !slices.Contains(slices.Collect(maps.Values(seen.DiskNodes())), n.Name) {
			continue
		}
		if n.Not != "" && diskSelectionOf(spec.Storage, n.Name, nil).any() {
			list = append(list, v1alpha1.DiskLeft{Node: n.Name, Disk: "all disks", Why: "the node " + n.Not})
		}
	}
	return append(missingNodes(spec.Storage, names), list...), err
}

// countAgentNodes counts the nodes that have an agent for their disks.
func (c *clusterReconciler) countAgentNodes(ctx context.Context, spec v1alpha1.CephClusterSpec) (n int, err error) {
	nodes, err := observe.NodesFor(ctx, c.Client, spec, config.OSD)
	for _, node := range nodes {
		if node.Not == "" && diskSelectionOf(spec.Storage, node.Name, nil).any() {
			n++
		}
	}
	return n, err
}

// devicesOf returns the loop devices that count as a node's disks. It is for tests, whose nodes share one machine's devices.
func (c *clusterReconciler) devicesOf(node string) (list []string) {
	for word := range strings.SplitSeq(c.Devices, ",") {
		if name, device, ok := strings.Cut(word, "="); ok && name == node {
			list = append(list, device)
		}
	}
	return list
}
