package operator

import (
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

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/rescue"
)

// remains are what a node has of a cluster.
type remains interface {
	Report(ctx context.Context) (rescue.Report, error)
	Identity(ctx context.Context) (map[string][]byte, error)
	Collect(ctx context.Context, what rescue.Collection) (rescue.Collected, error)
	Rebuild(ctx context.Context, what rescue.Rebuild) (cephd.Store, error)
	Forget(ctx context.Context) error
	Settle(ctx context.Context) error
}

// readyNodes are the names of the nodes that answer, also of those that get no new daemons.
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

// endMonitors ends those that are left: nobody else may have their stores open. Without a quorum they do nothing.
func (r *rescuer) endMonitors(ctx context.Context, nodes []string) error {
	ours := []client.ListOption{client.InNamespace(r.objects.Namespace), client.MatchingLabels{pods.LabelCluster: r.objects.Name, pods.LabelKind: string(daemon.Mon)}}
	var deployments appsv1.DeploymentList
	if err := r.List(ctx, &deployments, ours...); err != nil {
		return fmt.Errorf("list the monitors: %w", err)
	}
	for i := range deployments.Items {
		if err := r.Delete(ctx, &deployments.Items[i]); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("end %s: %w", deployments.Items[i].Name, err)
		}
	}
	var list corev1.PodList
	if err := r.List(ctx, &list, ours...); err != nil {
		return fmt.Errorf("list the monitors' pods: %w", err)
	}
	for _, p := range list.Items {
		if slices.Contains(nodes, p.Spec.NodeName) {
			return fault.New(fault.Busy, "%s on %s ends", p.Labels[pods.LabelDaemon], p.Spec.NodeName)
		}
	}
	return nil
}

// send has a pod look on each node, and returns the certificate by which it answers.
func (r *rescuer) send(ctx context.Context, nodes []string) (*certs.Store, error) {
	for _, node := range nodes {
		if err := r.apply(ctx, r.objects.Rescue(node, r.devicesOf(node))); err != nil {
			return nil, err
		}
	}
	var looking appsv1.DeploymentList // the Secret goes with one of them
	ours := client.MatchingLabels{pods.LabelCluster: r.objects.Name, pods.LabelKind: pods.RescueKind}
	if err := r.List(ctx, &looking, client.InNamespace(r.objects.Namespace), ours); err != nil {
		return nil, fmt.Errorf("find what looks on the nodes: %w", err)
	}
	if len(looking.Items) == 0 {
		return nil, fault.New(fault.Busy, "the nodes are about to be looked at")
	}
	name := client.ObjectKey{Namespace: r.objects.Namespace, Name: pods.RescueSecret(r.objects.Name)}
	var secret corev1.Secret
	err := r.Get(ctx, name, &secret)
	if apierrors.IsNotFound(err) {
		made, makeErr := rescueSecret(name, r.objects.FSID, &looking.Items[0])
		if makeErr != nil {
			return nil, makeErr
		}
		if err = r.Create(ctx, made, fieldOwner); err == nil {
			secret = *made
		}
	}
	if err != nil {
		return nil, fmt.Errorf("certificate of what looks on the nodes: %w", err)
	}
	if !slices.ContainsFunc(looking.Items, func(d appsv1.Deployment) bool {
		return slices.ContainsFunc(secret.OwnerReferences, func(o metav1.OwnerReference) bool { return o.UID == d.UID })
	}) {
		return nil, fault.New(fault.Busy, "the Secret %s of an earlier rescue is about to go", name.Name)
	}
	return certs.Read(secret.Data)
}

// rescueSecret has a certificate that is both ends' of the questions. Nobody keeps the key of its CA.
func rescueSecret(name client.ObjectKey, fsid string, owner *appsv1.Deployment) (*corev1.Secret, error) {
	ca, err := certs.NewCA(fsid, time.Now())
	if err != nil {
		return nil, err
	}
	pair, err := ca.Issue(certs.Identity{Role: rescue.Role, Name: pods.RescueKind}, time.Now())
	if err != nil {
		return nil, err
	}
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name, Labels: owner.Labels, OwnerReferences: []metav1.OwnerReference{
			{APIVersion: "apps/v1", Kind: "Deployment", Name: owner.Name, UID: owner.UID},
		}},
		Immutable: new(true), Data: certs.Files(ca.Cert, pair),
	}, nil
}

// remnants are what all nodes have.
type remnants struct {
	stores []fleet.Store
	dark   []string           // nodes that do not answer
	nodes  map[string]remains // those that do
	at     map[string]string  // their addresses
	keep   []string           // those that keep the cluster's keys
	osds   int                // on all of them
	closed []string           // disks with OSDs that are encrypted, and not open
}

func (r remnants) wrong() (list []string) {
	for _, s := range r.stores {
		if s.Wrong != "" {
			list = append(list, fmt.Sprintf("mon.%s on %s: %s", s.ID, s.Node, s.Wrong))
		}
	}
	return list
}

// look asks all nodes what they have. One that does not answer for long is done without.
func (r *rescuer) look(ctx context.Context, nodes []string, as *certs.Store) (found remnants, err error) {
	found.nodes, found.at = map[string]remains{}, map[string]string{}
	known, err := r.where(ctx, client.ObjectKeyFromObject(r.cluster))
	if err != nil {
		return found, err
	}
	var all corev1.NodeList
	if err := r.List(ctx, &all); err != nil {
		return found, fmt.Errorf("list the nodes: %w", err)
	}
	for _, n := range all.Items {
		if !slices.Contains(nodes, n.Name) {
			found.dark = append(found.dark, n.Name)
		}
	}
	var list corev1.PodList
	ours := client.MatchingLabels{pods.LabelCluster: r.objects.Name, pods.LabelKind: pods.RescueKind}
	if err := r.List(ctx, &list, client.InNamespace(r.objects.Namespace), ours); err != nil {
		return found, fmt.Errorf("find what looks on the nodes: %w", err)
	}
	var waits, short error
	for _, node := range nodes {
		at, from, report, err := r.askNode(ctx, node, list.Items, as)
		if err != nil {
			late, lateErr := r.late(ctx, node)
			if lateErr != nil {
				return found, lateErr
			}
			err = fmt.Errorf("look for monitors' stores on %s: %w", node, err)
			if !late || errors.Is(err, fault.Busy) {
				waits = errors.Join(waits, err)
				continue
			}
			found.dark = append(found.dark, node)
			if errors.Is(err, fault.Exhausted) {
				short = errors.Join(short, fmt.Errorf("%w. To go on without this node, turn it off", err))
			}
			continue
		}
		for _, s := range report.Stores {
			if s.Wrong == "" && !r.approved(s.Rebuilt) && known.FSID != "" && !slices.ContainsFunc(known.Monitors, func(m cephd.Monitor) bool { return m.ID == s.ID }) {
				s.Wrong = "another monitor has taken its place"
			}
			found.stores = append(found.stores, fleet.Store{ID: s.ID, Node: node, Version: s.Version, Members: s.Members, Rebuilt: s.Rebuilt, Wrong: s.Wrong})
		}
		found.nodes[node], found.at[node], found.osds = from, at, found.osds+report.OSDs
		for _, disk := range report.Closed {
			found.closed = append(found.closed, disk+" on "+node)
		}
		if report.Identity {
			found.keep = append(found.keep, node)
		}
	}
	slices.Sort(found.dark)
	if !fleet.PlanRescue(found.stores, found.dark).Whole { // a node that lacks space or memory may have the newest store
		waits = errors.Join(waits, short)
	}
	return found, waits
}

func (r *rescuer) askNode(ctx context.Context, node string, list []corev1.Pod, as *certs.Store) (at string, from remains, report rescue.Report, err error) {
	i := slices.IndexFunc(list, func(p corev1.Pod) bool {
		return p.Labels[pods.AnnotationNode] == node && p.DeletionTimestamp.IsZero() && p.Status.PodIP != "" && p.Status.Phase == corev1.PodRunning
	})
	if i < 0 {
		return "", nil, report, fault.New(fault.Unavailable, "the pod starts")
	}
	at = net.JoinHostPort(list[i].Status.PodIP, strconv.Itoa(pods.RescuePort))
	from = r.ask(at, as)
	report, err = from.Report(ctx)
	return at, from, report, err
}

// late reports whether a node has had its time to answer.
func (r *rescuer) late(ctx context.Context, node string) (bool, error) {
	var d appsv1.Deployment
	if err := r.Get(ctx, client.ObjectKeyFromObject(r.objects.Rescue(node, r.devicesOf(node))), &d); err != nil {
		return false, fmt.Errorf("read since when %s is asked: %w", node, err)
	}
	return time.Since(d.CreationTimestamp.Time) > answersWithin, nil
}
