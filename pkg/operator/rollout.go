package operator

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/progress"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// annotationTemplate is the hash of a Deployment's pod template. It detects changes that restart the daemon.
const annotationTemplate = "holdfast.io/template"

// restartGap is the minimum time between two restarts. It gives the API server and the monitors time to report the first restart.
const restartGap = 15 * time.Second

// mustPostpone reports whether a change to a daemon's Deployment must wait, because it would restart the daemon. Daemons restart one at a
// time, or one host's OSDs at a time, and only while all other daemons work and no data is degraded. A daemon that is already down may be
// changed at any time, so a broken image can always be fixed. The same applies to a daemon that cannot reach the monitors anyway, because
// the cluster was recreated or its monitors were rebuilt.
func (c *clusterReconciler) mustPostpone(ctx context.Context, d *appsv1.Deployment) (bool, error) {
	cluster := types.NamespacedName{Namespace: d.Namespace, Name: d.Labels[pods.LabelCluster]}
	seen, _ := c.observer.Last(cluster)
	now, err := c.restartedBy(ctx, seen, d)
	if err != nil {
		return false, err
	}
	reason := ""
	if now != nil {
		if reason, err = c.claimRestart(ctx, cluster, seen, now, d); err != nil {
			return false, err
		}
	}
	if rejected := c.applied.whyRejected(d); reason != "" && rejected != "" { // the rejected attempt counted as a restart
		reason = rejected
	}
	c.applied.recordWait(d.Name, reason)
	return reason != "", nil
}

// rejection is the API server's refusal of the pod template with the given hash.
type rejection struct{ template, reason string }

// recordRejection records whether the API server found a Deployment invalid, so that the status keeps showing the cause until the next
// attempt.
func (a *applyCache) recordRejection(d *appsv1.Deployment, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.rejections, d.Name)
	if apierrors.IsInvalid(err) {
		a.rejections = withEntry(a.rejections, d.Name, rejection{d.Annotations[annotationTemplate], err.Error()})
	}
}

// whyRejected returns why the API server rejected a Deployment's pod template, or "".
func (a *applyCache) whyRejected(d *appsv1.Deployment) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if last, ok := a.rejections[d.Name]; ok && last.template == d.Annotations[annotationTemplate] {
		return "Kubernetes rejects its new settings: " + last.reason
	}
	return ""
}

// recordWait records why a Deployment's change is postponed; "" clears it.
func (a *applyCache) recordWait(name, reason string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if reason == "" {
		delete(a.waitReasons, name)
		return
	}
	a.waitReasons = withEntry(a.waitReasons, name, reason)
}

// isRestarting reports whether a daemon is about to restart, or has just restarted.
func (a *applyCache) isRestarting() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.waitReasons) > 0 || time.Since(a.restartedAt) < restartGap
}

// whyWaiting returns why a Deployment's change is postponed, or "".
func (a *applyCache) whyWaiting(name string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.waitReasons[name]
}

// restartedBy returns the existing Deployment if applying d would restart a working daemon, and otherwise nil. It adds the key generation
// and the template hash to d.
func (c *clusterReconciler) restartedBy(ctx context.Context, seen observe.Observation, d *appsv1.Deployment) (*appsv1.Deployment, error) {
	var now appsv1.Deployment
	if err := c.Get(ctx, client.ObjectKeyFromObject(d), &now); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read %s: %w", d.Name, err)
	}
	c.keys.markPod(d, &now)
	hash, err := templateHash(&d.Spec.Template)
	if err != nil {
		return nil, err
	}
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, annotationTemplate, hash)
	if now.Name == "" || now.Annotations[annotationTemplate] == hash || isDown(seen, &now) {
		return nil, nil
	}
	for _, of := range []string{pods.AnnotationID, pods.AnnotationRebuilt} {
		if now.Spec.Template.Annotations[of] != d.Spec.Template.Annotations[of] { // the daemon cannot reach the current monitors anyway
			return nil, nil
		}
	}
	return &now, nil
}

func templateHash(pod *corev1.PodTemplateSpec) (string, error) {
	text, err := json.Marshal(pod)
	if err != nil {
		return "", fmt.Errorf("encode a pod: %w", err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))[:16], nil
}

// isDown reports whether Ceph already considers a daemon down.
func isDown(s observe.Observation, d *appsv1.Deployment) bool {
	switch r := refOf(d); {
	case !s.Attempted():
		return false
	case r.Kind == daemon.Mon && s.HasQuorum():
		return !slices.Contains(s.Status.Quorum, r.ID)
	case r.Kind == daemon.OSD:
		return slices.ContainsFunc(s.DownOSDs(), func(down int) bool { return strconv.Itoa(down) == r.ID })
	default:
		return d.Status.AvailableReplicas == 0
	}
}

// claimRestart returns why a daemon may not restart now, or "" if it may. For a while, that blocks the restart of all daemons outside the
// same batch.
func (c *clusterReconciler) claimRestart(
	ctx context.Context, cluster types.NamespacedName, seen observe.Observation, now, next *appsv1.Deployment,
) (string, error) {
	if reason := c.applied.whyHeld(imageOf(next)); reason != "" && now.Labels[pods.LabelKind] != "" {
		return reason, nil
	}
	if now.Labels[pods.LabelKind] == string(daemon.OSD) {
		if reason, decided := c.applied.whyNotInBatch(now.Name); decided {
			return reason, nil
		}
	}
	r, err := c.rolloutOf(ctx, cluster, seen, imageOf(next))
	if err != nil {
		return "", err
	}
	r.Pending = []fleet.Daemon{daemonOf(seen, now)}
	step := c.nextRestart(cluster, r)
	if step.Kind != reconcile.Restart {
		return step.Reason, nil
	}
	return c.applied.claim(step), nil
}

// claim records a restart, or returns why it must wait. Several controllers restart daemons.
func (a *applyCache) claim(step reconcile.Step) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.restartedAt) < restartGap {
		return restartTooRecent
	}
	a.restartedAt, a.pause = time.Now(), step
	return ""
}

// rolloutOf returns a rollout of an image, without pending daemons.
func (c *clusterReconciler) rolloutOf(
	ctx context.Context, cluster types.NamespacedName, seen observe.Observation, image string,
) (r reconcile.Rollout, err error) {
	r = reconcile.Rollout{
		Image: image, Required: daemon.ReleaseNumber(seen.OSDMap.RequireOSDRelease), Target: observe.NewestIn(seen.Versions), RanksFromSpec: true,
		AllowPause: true, AwaitsMoves: true, // a cluster of one node must upgrade too
	}
	r.All, r.State, err = c.daemons(ctx, cluster, seen)
	return r, err
}

// restartTooRecent is the reason reported while restartGap has not passed yet.
const restartTooRecent = "another daemon has just restarted"

// daemons returns a cluster's daemons and the state that restart decisions depend on.
func (c *clusterReconciler) daemons(
	ctx context.Context, cluster types.NamespacedName, seen observe.Observation,
) ([]fleet.Daemon, fleet.State, error) {
	var list appsv1.DeploymentList
	if err := c.List(ctx, &list, client.InNamespace(cluster.Namespace), client.MatchingLabels{pods.LabelCluster: cluster.Name}); err != nil {
		return nil, fleet.State{}, fmt.Errorf("list the daemons: %w", err)
	}
	nodes, err := observe.Nodes(ctx, c.Client)
	if err != nil {
		return nil, fleet.State{}, err
	}
	all, state := make([]fleet.Daemon, 0, len(list.Items)), seen.State()
	for i := range list.Items {
		one := daemonOf(seen, &list.Items[i])
		if one.Kind == "" {
			continue
		}
		all = append(all, one)
		if slices.ContainsFunc(nodes, func(n fleet.Node) bool { return n.Name == one.Host && n.Cordoned }) {
			state.Cordoned = one.Host
		}
	}
	return all, state, nil
}

func daemonOf(seen observe.Observation, d *appsv1.Deployment) fleet.Daemon {
	node := pods.NodeOf(d)
	if id, err := strconv.Atoi(refOf(d).ID); err == nil && node == "" && refOf(d).Kind == daemon.OSD { // a portable OSD
		node = cmp.Or(seen.Nodes[id], d.Name)
	}
	return fleet.Daemon{
		Kind: fleet.Kind(d.Labels[pods.LabelKind]), Name: d.Name, ID: refOf(d).ID, Image: imageOf(d), Host: node,
		Ready: d.Status.AvailableReplicas > 0 && d.Status.ObservedGeneration >= d.Generation, Missed: isDown(seen, d),
		Domain: seen.Copies.Domains[node],
	}
}

// refOf returns the daemon that a Deployment runs.
func refOf(d *appsv1.Deployment) daemon.Ref {
	kind, id, _ := strings.Cut(d.Labels[pods.LabelDaemon], ".")
	return daemon.Ref{Kind: daemon.Kind(kind), ID: id}
}

func imageOf(d *appsv1.Deployment) string { return d.Spec.Template.Spec.Containers[0].Image }

// progress describes how many daemons have restarted with their new settings, and what the next daemon is waiting for. It returns "" if no
// restart is pending. It also drops the records of deleted daemons.
func (a *applyCache) progress(all []fleet.Daemon) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.waitReasons, func(name, _ string) bool {
		return !slices.ContainsFunc(all, func(d fleet.Daemon) bool { return d.Name == name })
	})
	if len(a.waitReasons) == 0 {
		return a.describePause(all)
	}
	var waiting []fleet.Daemon
	for _, d := range all {
		if a.waitReasons[d.Name] != "" {
			waiting = append(waiting, d)
		}
	}
	next := slices.MinFunc(waiting, func(x, y fleet.Daemon) int {
		return cmp.Or(fleet.Order(x.Kind, y.Kind), a.batch.sortRank(x.Name)-a.batch.sortRank(y.Name), cmp.Compare(x.Name, y.Name))
	})
	return progress.JoinTasks(fmt.Sprintf("%d of %d daemons have been updated: %s is waiting, because %s",
		len(all)-len(waiting), len(all), next.Name, a.waitReasons[next.Name]), a.describePause(all))
}

// describePause reports the restart of a daemon that the cluster cannot spare, until the daemon works again. The caller holds mu.
func (a *applyCache) describePause(all []fleet.Daemon) string {
	if a.pause.Need.Reason == "" {
		return ""
	}
	name := a.pause.Daemons[0].Name
	isStarting := slices.ContainsFunc(all, func(d fleet.Daemon) bool { return d.Name == name && (!d.Ready || d.Missed) })
	if !isStarting && time.Since(a.restartedAt) > restartGap {
		a.pause = reconcile.Step{}
		return ""
	}
	return fmt.Sprintf("volumes pause while %s restarts, because %s", name, a.pause.Need.Reason)
}
