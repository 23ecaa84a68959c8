package workloads

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// AnnotationTemplate is the hash of a Deployment's pod template. It detects changes that restart the daemon.
const AnnotationTemplate = "holdfast.io/template"

// RestartGap is the minimum time between two restarts. It gives the API server and the monitors time to report the first restart.
const RestartGap = 15 * time.Second

// mustPostpone reports whether a change to a daemon's Deployment must wait, because it would restart the daemon. Daemons restart one at a
// time, or one host's OSDs at a time, and only while all other daemons work and no data is degraded. A daemon that is already down may be
// changed at any time, so a broken image can always be fixed. The same applies to a daemon that cannot reach the monitors anyway, because
// the cluster was recreated or its monitors were rebuilt.
func (c *Controller) mustPostpone(ctx context.Context, d *appsv1.Deployment) (bool, error) {
	cluster := types.NamespacedName{Namespace: d.Namespace, Name: d.Labels[pods.LabelCluster]}
	seen, _ := c.Observer.Last(cluster)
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
	if rejected := c.Restarts.whyRejected(d); reason != "" && rejected != "" { // the rejected attempt counted as a restart
		reason = rejected
	}
	c.Restarts.RecordWait(d.Name, reason)
	return reason != "", nil
}

// restartedBy returns the existing Deployment if applying d would restart a working daemon, and otherwise nil. It adds the key generation
// and the template hash to d.
func (c *Controller) restartedBy(ctx context.Context, seen observe.Observation, d *appsv1.Deployment) (*appsv1.Deployment, error) {
	var now appsv1.Deployment
	if err := c.Get(ctx, client.ObjectKeyFromObject(d), &now); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read %s: %w", d.Name, err)
	}
	c.Keys.MarkPod(d, &now)
	hash, err := TemplateHash(&d.Spec.Template)
	if err != nil {
		return nil, err
	}
	metav1.SetMetaDataAnnotation(&d.ObjectMeta, AnnotationTemplate, hash)
	if now.Name == "" || now.Annotations[AnnotationTemplate] == hash || IsDown(seen, &now) {
		return nil, nil
	}
	for _, of := range []string{pods.AnnotationID, pods.AnnotationRebuilt} {
		if now.Spec.Template.Annotations[of] != d.Spec.Template.Annotations[of] { // the daemon cannot reach the current monitors anyway
			return nil, nil
		}
	}
	return &now, nil
}

// TemplateHash returns the value of AnnotationTemplate for a pod.
func TemplateHash(pod *corev1.PodTemplateSpec) (string, error) {
	text, err := json.Marshal(pod)
	if err != nil {
		return "", fmt.Errorf("encode a pod: %w", err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))[:16], nil
}

// IsDown reports whether Ceph already considers a daemon down.
func IsDown(s observe.Observation, d *appsv1.Deployment) bool {
	switch r := RefOf(d); {
	case !s.Attempted():
		return false
	case r.Kind == config.Mon && s.HasQuorum():
		return !slices.Contains(s.Status.Quorum, r.ID)
	case r.Kind == config.OSD:
		return slices.ContainsFunc(s.DownOSDs(), func(down int) bool { return strconv.Itoa(down) == r.ID })
	default:
		return d.Status.AvailableReplicas == 0
	}
}

// claimRestart returns why a daemon may not restart now, or "" if it may. For a while, that blocks the restart of all daemons outside the
// same batch.
func (c *Controller) claimRestart(
	ctx context.Context, cluster types.NamespacedName, seen observe.Observation, now, next *appsv1.Deployment,
) (string, error) {
	if reason := c.Images.WhyHeld(ImageOf(next)); reason != "" && now.Labels[pods.LabelKind] != "" {
		return reason, nil
	}
	if now.Labels[pods.LabelKind] == string(config.OSD) {
		if reason, decided := c.Restarts.whyNotInBatch(now.Name); decided {
			return reason, nil
		}
	}
	r, err := c.RolloutOf(ctx, cluster, seen, ImageOf(next))
	if err != nil {
		return "", err
	}
	r.Pending = []decide.Daemon{daemonOf(seen, now)}
	step := c.NextRestart(cluster, r)
	if step.Kind != rollout.Restart {
		return step.Reason, nil
	}
	return c.Restarts.Claim(step), nil
}

// RolloutOf returns a rollout of an image, without pending daemons.
func (c *Controller) RolloutOf(
	ctx context.Context, cluster types.NamespacedName, seen observe.Observation, image string,
) (r rollout.Rollout, err error) {
	r = rollout.Rollout{
		Image: image, Required: config.ReleaseNumber(seen.OSDMap.RequireOSDRelease), Target: observe.NewestIn(seen.Versions), RanksFromSpec: true,
		AllowPause: true, AwaitsMoves: true, // a cluster of one node must upgrade too
	}
	r.All, r.State, err = c.Daemons(ctx, cluster, seen)
	return r, err
}

// restartTooRecent is the reason reported while RestartGap has not passed yet.
const restartTooRecent = "another daemon has just restarted"

// Daemons returns a cluster's daemons and the state that restart decisions depend on.
func (c *Controller) Daemons(
	ctx context.Context, cluster types.NamespacedName, seen observe.Observation,
) ([]decide.Daemon, decide.State, error) {
	var list appsv1.DeploymentList
	if err := c.List(ctx, &list, client.InNamespace(cluster.Namespace), client.MatchingLabels{pods.LabelCluster: cluster.Name}); err != nil {
		return nil, decide.State{}, fmt.Errorf("list the daemons: %w", err)
	}
	nodes, err := observe.Nodes(ctx, c.Client)
	if err != nil {
		return nil, decide.State{}, err
	}
	all, state := make([]decide.Daemon, 0, len(list.Items)), seen.State()
	for i := range list.Items {
		one := daemonOf(seen, &list.Items[i])
		if one.Kind == "" {
			continue
		}
		all = append(all, one)
		if slices.ContainsFunc(nodes, func(n decide.Node) bool { return n.Name == one.Host && n.Cordoned }) {
			state.Cordoned = one.Host
		}
	}
	return all, state, nil
}

func daemonOf(seen observe.Observation, d *appsv1.Deployment) decide.Daemon {
	node := pods.NodeOf(d)
	if id, err := strconv.Atoi(RefOf(d).ID); err == nil && node == "" && RefOf(d).Kind == config.OSD { // a portable OSD
		node = cmp.Or(seen.Nodes[id], d.Name)
	}
	return decide.Daemon{
		Kind: decide.Kind(d.Labels[pods.LabelKind]), Name: d.Name, ID: RefOf(d).ID, Image: ImageOf(d), Host: node,
		Ready: d.Status.AvailableReplicas > 0 && d.Status.ObservedGeneration >= d.Generation, Missed: IsDown(seen, d),
		Domain: seen.Copies.Domains[seen.BucketOf(node)],
	}
}

// RefOf returns the daemon that a Deployment runs.
func RefOf(d *appsv1.Deployment) config.Ref {
	kind, id, _ := strings.Cut(d.Labels[pods.LabelDaemon], ".")
	return config.Ref{Kind: config.Kind(kind), ID: id}
}

// ImageOf returns the image of the daemon that a Deployment runs.
func ImageOf(d *appsv1.Deployment) string { return d.Spec.Template.Spec.Containers[0].Image }
