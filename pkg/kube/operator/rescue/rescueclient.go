package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// rescueClient is the API of a node's rescue pod.
type rescueClient interface {
	Report(ctx context.Context) (rescue.Report, error)
	Identity(ctx context.Context) (map[string][]byte, error)
	Collect(ctx context.Context, what rescue.Collection) (rescue.Collected, error)
	Rebuild(ctx context.Context, what rescue.Rebuild) (daemon.Store, error)
	Forget(ctx context.Context) error
	Settle(ctx context.Context) error
	Unlock(ctx context.Context, keys map[string][]byte) error
}

// readyNodes returns the names of the ready nodes, including unschedulable ones.
func (r *rescuer) readyNodes(ctx context.Context) (names []string, err error) {
	var list corev1.NodeList
	if err := r.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("list the nodes: %w", err)
	}
	for _, n := range list.Items {
		if slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		}) {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return nil, fault.New(fault.Precondition, "no node is ready")
	}
	slices.Sort(names)
	return names, nil
}

// stopDaemons stops the daemons whose pods' labels match. It returns fault.Busy while one still runs on the given nodes.
func (r *rescuer) stopDaemons(ctx context.Context, nodes []string, matches func(labels map[string]string) bool) error {
	ours := []client.ListOption{client.InNamespace(r.objects.Namespace), client.MatchingLabels{pods.LabelCluster: r.objects.Name}}
	var deployments appsv1.DeploymentList
	if err := r.List(ctx, &deployments, ours...); err != nil {
		return fmt.Errorf("list the daemons: %w", err)
	}
	for _, d := range deployments.Items {
		if !matches(d.Spec.Template.Labels) {
			continue
		}
		if err := r.Delete(ctx, &d); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("stop %s: %w", d.Name, err)
		}
	}
	var list corev1.PodList
	if err := r.List(ctx, &list, ours...); err != nil {
		return fmt.Errorf("list the daemons' pods: %w", err)
	}
	for _, p := range list.Items {
		if matches(p.Labels) && slices.Contains(nodes, p.Spec.NodeName) {
			return fault.New(fault.Busy, "the pod of %s on %s is still terminating", p.Labels[pods.LabelDaemon], p.Spec.NodeName)
		}
	}
	return nil
}

// removeOutdatedPods removes the rescue pods if the image has changed. Recreating their Deployments also restarts the timeout for the nodes
// to respond.
func (r *rescuer) removeOutdatedPods(ctx context.Context) error {
	var list appsv1.DeploymentList
	ours := client.MatchingLabels{pods.LabelCluster: r.objects.Name, pods.LabelKind: pods.RescueKind}
	if err := r.List(ctx, &list, client.InNamespace(r.objects.Namespace), ours); err != nil {
		return fmt.Errorf("list the rescue's Deployments: %w", err)
	}
	if !slices.ContainsFunc(list.Items, func(d appsv1.Deployment) bool {
		return cmp.Or(d.Annotations[pods.AnnotationImage], r.objects.Image) != r.objects.Image
	}) {
		return nil
	}
	return cmp.Or(r.RemoveRescuePods(ctx, client.ObjectKeyFromObject(r.cluster)),
		fault.New(fault.Busy, "the rescue pods are restarting with the image %s", r.objects.Image))
}

// startRescuePods starts a rescue pod on each node, and returns the certificate for connecting to them.
func (r *rescuer) startRescuePods(ctx context.Context, nodes []string) (*pki.Store, error) {
	if err := r.removeOutdatedPods(ctx); err != nil {
		return nil, err
	}
	for _, node := range nodes {
		if err := r.Workloads.ApplyObject(ctx, r.podFor(node)); err != nil {
			return nil, err
		}
	}
	var looking appsv1.DeploymentList // one of these Deployments owns the Secret
	ours := client.MatchingLabels{pods.LabelCluster: r.objects.Name, pods.LabelKind: pods.RescueKind}
	if err := r.List(ctx, &looking, client.InNamespace(r.objects.Namespace), ours); err != nil {
		return nil, fmt.Errorf("find the rescue's pods: %w", err)
	}
	if len(looking.Items) == 0 {
		return nil, fault.New(fault.Busy, "the rescue pods are about to start")
	}
	name := client.ObjectKey{Namespace: r.objects.Namespace, Name: pods.RescueSecret(r.objects.Name)}
	var secret corev1.Secret
	err := r.Get(ctx, name, &secret)
	if apierrors.IsNotFound(err) {
		// The Deployment for a claim may be removed before the rescue is finished.
		onNode := slices.IndexFunc(looking.Items, func(d appsv1.Deployment) bool { return pods.NodeOf(&d) != "" })
		created, makeErr := rescueSecret(name, r.objects.FSID, &looking.Items[max(onNode, 0)])
		if makeErr != nil {
			return nil, makeErr
		}
		if err = r.Create(ctx, created, workloads.FieldOwner); err == nil {
			secret = *created
		}
	}
	if err != nil {
		return nil, fmt.Errorf("get or create the certificate for the rescue pods: %w", err)
	}
	if !slices.ContainsFunc(looking.Items, func(d appsv1.Deployment) bool {
		return slices.ContainsFunc(secret.OwnerReferences, func(o metav1.OwnerReference) bool { return o.UID == d.UID })
	}) {
		return nil, fault.New(fault.Busy, "the Secret %s of an earlier monitor rescue is being deleted", name.Name)
	}
	return pki.Read(secret.Data)
}

// rescueSecret returns a Secret with one certificate for both the client and the servers. The CA's key is discarded.
func rescueSecret(name client.ObjectKey, fsid string, owner *appsv1.Deployment) (*corev1.Secret, error) {
	ca, err := pki.NewCA(fsid, time.Now())
	if err != nil {
		return nil, err
	}
	pair, err := ca.Issue(pki.Identity{Role: rescue.Role, Name: pods.RescueKind}, time.Now(), pki.Life)
	if err != nil {
		return nil, err
	}
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name, Labels: owner.Labels, OwnerReferences: []metav1.OwnerReference{
			{APIVersion: "apps/v1", Kind: "Deployment", Name: owner.Name, UID: owner.UID},
		}},
		Immutable: new(true), Data: pki.Files(ca.Cert, pair),
	}, nil
}

// foundStores is the combined report of all nodes.
type foundStores struct {
	stores        []decide.Store
	unresponsive  []string                // the nodes that did not respond
	nodes         map[string]rescueClient // the clients of the nodes that responded
	at            map[string]string       // the addresses of the nodes that responded
	nodesWithKeys []string                // the nodes that have a copy of the cluster's keys
	osds          int                     // the total number of OSDs
	lockedDisks   []string                // disks with encrypted OSDs that are not open
	unlocked      []string                // the UUIDs of the encrypted OSDs that are open
	keyless       int                     // how many of those have no saved key
	labels        map[string]storage.OSD  // the contents of the claims that must be identified, by site
	podNodes      map[string]string       // the node of each site's pod
	// newer and older explain why a node's stores are too new or too old for the Ceph release in the image. See rescue.Report.
	newer, older string
}

// checkRelease rejects an image that cannot open the cluster's stores. A store that is too old only matters if no other store is usable.
func (r foundStores) checkRelease() error {
	reason := r.newer
	if reason == "" && decide.PlanRescue(r.stores, nil).From.ID == "" {
		reason = r.older
	}
	if reason == "" {
		return nil
	}
	return fault.New(fault.Precondition, "set spec.cephVersion.image to an image with the cluster's release of Ceph. On node %s", reason)
}

// add records the parts of a node's report other than its stores.
func (r *foundStores) add(node string, report rescue.Report) {
	r.osds, r.unlocked = r.osds+report.OSDs, append(r.unlocked, report.Unlocked...)
	if report.Label != nil {
		r.labels = workloads.WithEntry(r.labels, node, *report.Label)
	}
	for _, disk := range report.Closed {
		r.lockedDisks = append(r.lockedDisks, disk+" on "+node)
	}
	if report.Identity {
		r.nodesWithKeys = append(r.nodesWithKeys, node)
	}
	if report.NewerRelease != "" {
		r.newer = node + ", " + report.NewerRelease
	}
	if report.OlderRelease != "" {
		r.older = node + ", " + report.OlderRelease
	}
}

func (r foundStores) storeProblems() (list []string) {
	for _, s := range r.stores {
		if s.Wrong != "" {
			list = append(list, fmt.Sprintf("mon.%s on %s: %s", s.ID, s.Node, s.Wrong))
		}
	}
	return list
}

// queryNodes collects the reports of all nodes. A node that does not respond in time is skipped.
func (r *rescuer) queryNodes(ctx context.Context, nodes []string, as *pki.Store) (found foundStores, err error) {
	found.nodes, found.at = map[string]rescueClient{}, map[string]string{}
	known, err := observe.MonitorList(ctx, r.Client, client.ObjectKeyFromObject(r.cluster))
	if err != nil {
		return found, err
	}
	var all corev1.NodeList
	if err := r.List(ctx, &all); err != nil {
		return found, fmt.Errorf("list the nodes: %w", err)
	}
	for _, n := range all.Items {
		if !slices.Contains(nodes, n.Name) {
			found.unresponsive = append(found.unresponsive, n.Name)
		}
	}
	var list corev1.PodList
	ours := client.MatchingLabels{pods.LabelCluster: r.objects.Name, pods.LabelKind: pods.RescueKind}
	if err := r.List(ctx, &list, client.InNamespace(r.objects.Namespace), ours); err != nil {
		return found, fmt.Errorf("find the rescue's pods: %w", err)
	}
	var waits, short error
	for _, node := range nodes {
		pod := r.runningPod(node, list.Items)
		at, from, report, err := r.queryNode(ctx, pod, as)
		if err != nil {
			late, lateErr := r.isOverdue(ctx, node)
			if lateErr != nil {
				return found, lateErr
			}
			err = fmt.Errorf("search for monitors' stores on %s: %w", node, err)
			if !late || errors.Is(err, fault.Busy) {
				waits = errors.Join(waits, err)
				continue
			}
			found.unresponsive = append(found.unresponsive, node)
			if errors.Is(err, fault.Exhausted) {
				short = errors.Join(short, fmt.Errorf("%w. To continue without this node, power it off", err))
			}
			continue
		}
		for _, s := range report.Stores {
			if s.Wrong == "" && !r.approved(s.Rebuilt) && known.FSID != "" && !slices.ContainsFunc(known.Monitors, func(m daemon.Monitor) bool {
				return m.ID == s.ID
			}) {
				s.Wrong = "another monitor has replaced it"
			}
			found.stores = append(found.stores, decide.Store{
				ID: s.ID, Node: node, Version: s.Version, Members: s.Members, Rebuilt: s.Rebuilt, OffersV1: s.OffersV1, Wrong: s.Wrong,
			})
		}
		found.nodes[node], found.at[node], found.podNodes = from, at, workloads.WithEntry(found.podNodes, node, pod.Spec.NodeName)
		found.add(node, report)
	}
	slices.Sort(found.unresponsive)
	if !decide.PlanRescue(found.stores, found.unresponsive).Whole { // the newest store may be on a node that ran out of space or memory
		waits = errors.Join(waits, short)
	}
	return found, cmp.Or(waits, found.checkRelease())
}

// runningPod returns the pod that searches a site, or nil.
func (r *rescuer) runningPod(site string, list []corev1.Pod) *corev1.Pod {
	key := r.podFor(site).Spec.Template.Labels[pods.AnnotationNode]
	for _, p := range list {
		if p.Labels[pods.AnnotationNode] == key && p.DeletionTimestamp.IsZero() && p.Status.PodIP != "" && p.Status.Phase == corev1.PodRunning {
			return &p
		}
	}
	return nil
}

func (r *rescuer) queryNode(
	ctx context.Context, pod *corev1.Pod, as *pki.Store,
) (at string, from rescueClient, report rescue.Report, err error) {
	if pod == nil {
		return "", nil, report, fault.New(fault.Unavailable, "the pod is starting")
	}
	at = net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(pods.RescuePort))
	from = r.dial(at, as)
	if report, err = from.Report(ctx); err == nil {
		report, err = osdKeys{r.Client, client.ObjectKeyFromObject(r.cluster)}.unlock(ctx, from, report)
	}
	return at, from, report, err
}

// isOverdue reports whether a node's response timeout has passed.
func (r *rescuer) isOverdue(ctx context.Context, node string) (bool, error) {
	var d appsv1.Deployment
	if err := r.Get(ctx, client.ObjectKeyFromObject(r.podFor(node)), &d); err != nil {
		return false, fmt.Errorf("check how long the rescue has been waiting for node %s: %w", node, err)
	}
	return time.Since(d.CreationTimestamp.Time) > nodeResponseTimeout, nil
}
