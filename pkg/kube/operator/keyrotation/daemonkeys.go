package keyrotation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// annotationKeyGeneration is set on the pods of daemons whose key was renewed. Raising it restarts the daemon like any other change of its
// pod, so only when Ceph can spare it. A running daemon cannot change its key, so the key is replaced just before that restart.
const annotationKeyGeneration = "holdfast.io/key-generation"

// annotationKeyChange is set on a Deployment before its daemon's key is replaced. If the pod has no such generation, the renewal was
// interrupted, and it is unknown whether the daemon's key still works. Its pod then gets this annotation, which restarts it with the
// monitors' key even if the renewal is paused.
const annotationKeyChange = "holdfast.io/key-change"

// daemonKeyRequest is a renewal of the daemons' keys. The zero value means none.
type daemonKeyRequest struct {
	generation int64
	keyType    config.KeyType
	renewal    Renewal
}

// daemonKeyProgress is the state of a renewal of the daemons' keys.
type daemonKeyProgress struct {
	generation int64    // 0 if no renewal is pending
	upgrade    bool     // daemons are waiting for another image
	entities   []string // the daemons that have a Deployment
	waiting    []string // the Deployments that have not started with a new key
}

func (p daemonKeyProgress) isComplete() bool { return len(p.entities) > 0 && len(p.waiting) == 0 }

// keyOwner returns the daemon of a Deployment, and whether it has a key of its own.
func keyOwner(d *appsv1.Deployment) (config.Ref, bool) {
	r := workloads.RefOf(d)
	return r, config.CapsOf(r) != nil
}

func keyGenerationOf(podAnnotations map[string]string) int64 {
	generation, _ := strconv.ParseInt(podAnnotations[annotationKeyGeneration], 10, 64) // 0 without the annotation
	return generation
}

func (k Renewal) daemonProgress(
	ctx context.Context, cluster *v1alpha1.CephCluster, image string, seen observe.Observation,
) (p daemonKeyProgress, err error) {
	wanted := wantedGeneration(SpecOf(cluster).Daemon.KeyRenewal)
	if wanted <= k.id.Renewed.DaemonGeneration {
		return p, nil
	}
	var list appsv1.DeploymentList
	ours := client.MatchingLabels{pods.LabelCluster: k.cluster.Name}
	if err := k.List(ctx, &list, client.InNamespace(k.cluster.Namespace), ours); err != nil {
		return p, fmt.Errorf("list the daemons: %w", err)
	}
	for i := range list.Items { // the user may have lowered the number during a renewal, and a later one would then skip daemons
		wanted = max(wanted, keyGenerationOf(list.Items[i].Spec.Template.Annotations))
	}
	p.generation = wanted
	for i := range list.Items {
		d := &list.Items[i]
		r, hasKey := keyOwner(d)
		if !hasKey {
			continue
		}
		p.entities = append(p.entities, r.Entity())
		p.upgrade = p.upgrade || workloads.ImageOf(d) != cmp.Or(cluster.Spec.CephVersion.Image, image)
		isDead := r.Kind == config.OSD && seen.IsUnused(r.ID)
		if keyGenerationOf(d.Spec.Template.Annotations) < wanted || workloads.IsRollingOut(d) && !isDead {
			p.waiting = append(p.waiting, d.Name)
		}
	}
	slices.Sort(p.waiting)
	return p, nil
}

// admit decides whether daemons get new keys now, and returns the task for the status. An upgrade comes first, because it may bring a newer
// key type. Without a quorum no key can change, and that must not block other changes of the daemons.
func (k Renewal) admit(p daemonKeyProgress, seen observe.Observation) (task string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.admitted = daemonKeyRequest{}
	checked := k.checked
	switch {
	case p.generation == 0:
		return ""
	case !seen.HasQuorum():
		return "the daemons get new keys when the monitors have a quorum"
	case p.upgrade || checked.generation != p.generation || checked.renewal.id.FSID != k.id.FSID:
		return "the daemons get new keys when no upgrade is in progress"
	}
	k.admitted = checked
	task = fmt.Sprintf("%d of %d daemons have started with new keys", len(p.entities)-len(p.waiting), len(p.entities))
	if len(p.waiting) > 0 {
		task += ": waiting for " + plural.List(p.waiting, maxAwaitedNames)
	}
	return task
}

// advanceDaemonKeys checks whether the monitors are ready for a renewal. Once all daemons run with new keys, it renews the keys of those
// that no longer exist, such as a second manager or the metadata servers of a deleted file system, and records the end.
func (k Renewal) advanceDaemonKeys(
	ctx context.Context, c ceph.Cluster, p daemonKeyProgress, seen observe.Observation,
) error {
	if p.generation == 0 {
		return nil
	}
	keyTypes, err := admin.ReadKeyTypes(ctx, c)
	if err != nil {
		return err
	}
	var request daemonKeyRequest
	if !p.upgrade && seen.Versions != "" && !keyTypes.CanRaiseTo(observe.NewestIn(seen.Versions).KeyType()) {
		request = daemonKeyRequest{generation: p.generation, keyType: keyTypes.OfDaemons(), renewal: k}
	}
	k.mu.Lock()
	k.checked = request
	k.mu.Unlock()
	if request.generation == 0 || !p.isComplete() {
		return nil
	}
	if err := admin.ReplaceKeysOfStoppedDaemons(ctx, c, request.keyType, p.entities); err != nil {
		return err
	}
	_, err = k.copyKeys(ctx, c, p.generation)
	return err
}

func (c *Controller) request() daemonKeyRequest {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.admitted
}

// MarkPod gives a daemon's pod the generation of its existing Deployment, or that of a pending renewal. It is idempotent.
func (c *Controller) MarkPod(d, existing *appsv1.Deployment) {
	r, hasKey := keyOwner(d)
	pod := &d.Spec.Template
	generation := max(keyGenerationOf(existing.Spec.Template.Annotations), keyGenerationOf(pod.Annotations), c.request().generation)
	started, _ := strconv.ParseInt(existing.Annotations[annotationKeyChange], 10, 64) // 0 without the annotation
	isSameCluster := existing.Spec.Template.Annotations[pods.AnnotationID] == pod.Annotations[pods.AnnotationID]
	if !hasKey || max(generation, started) == 0 || !isSameCluster {
		return
	}
	pod.Annotations = workloads.WithEntry(pod.Annotations, annotationKeyGeneration, strconv.FormatInt(generation, 10))
	if started > generation {
		pod.Annotations[annotationKeyChange] = existing.Annotations[annotationKeyChange]
	}
	if r.Kind == config.OSD && pods.KeyringSecret(d) == "" {
		pod.Spec.InitContainers = []corev1.Container{keyFetcher(r, pod.Spec.Containers[0])}
	}
}

// fetchKeyScript waits for the monitors, as the OSD itself would.
const fetchKeyScript = `umask 077
until key=$(timeout 30 ceph --conf "$1" --name "$2" --keyring "$3" auth get-key "$4"); do sleep 2; done
printf '[%s]\n\tkey = %s\n' "$4" "$key" > "$5.new"
sync "$5.new"
mv "$5.new" "$5"`

// keyFetcher returns the init container that writes an OSD's current key to the node's directory, as the agent does after a boot. It is a
// script because spec.cephVersion.image may have an older Holdfast.
func keyFetcher(r config.Ref, osd corev1.Container) corev1.Container {
	var node config.Paths
	for _, argument := range osd.Args {
		if dir, ok := strings.CutPrefix(argument, "--dir="); ok {
			node.Dir = dir
		}
	}
	return corev1.Container{
		Name: "key", Image: osd.Image, ImagePullPolicy: osd.ImagePullPolicy,
		Command: []string{
			"sh", "-ec", fetchKeyScript, "sh", node.Conf(), config.Agent, node.Keyring(config.Agent), r.Name(), node.Keyring(r.Name()),
		},
		Resources: osd.Resources, SecurityContext: osd.SecurityContext, VolumeMounts: osd.VolumeMounts,
	}
}

// RenewBeforeRestart replaces the key of a daemon if its Deployment is about to get a higher generation. tryApply must fail if the API
// server would refuse the Deployment, because the daemon would then keep running with a key that no longer works.
func (c *Controller) RenewBeforeRestart(ctx context.Context, api client.Client, d *appsv1.Deployment, tryApply func() error) error {
	wanted := keyGenerationOf(d.Spec.Template.Annotations)
	if wanted == 0 {
		return nil
	}
	existing, err := workloads.GetUncached(ctx, api, d) // the cache may lack the last renewal
	if err != nil {
		return fmt.Errorf("read %s: %w", d.Name, err)
	}
	annotations, _, _ := unstructured.NestedStringMap(existing.Object, "spec", "template", "metadata", "annotations")
	if keyGenerationOf(annotations) >= wanted {
		return nil
	}
	request := c.request()
	if request.generation != wanted {
		return fault.New(fault.Busy, "the renewal of the key of %s was interrupted, and will be repeated", d.Name)
	}
	if err := tryApply(); err != nil {
		return err
	}
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"%d"}}}`, annotationKeyChange, wanted)
	if err := api.Patch(ctx, existing, client.RawPatch(types.MergePatchType, patch), workloads.FieldOwner); err != nil {
		return fmt.Errorf("record the renewal of the key of %s: %w", d.Name, err)
	}
	err = request.renewal.replaceKey(ctx, d, request.keyType)
	if err != nil { // the other OSDs of the batch must not wait for Ceph too, and then restart with an outdated consent
		c.mu.Lock()
		defer c.mu.Unlock()
		c.admitted = daemonKeyRequest{}
	}
	return err
}

// replaceKey gives a daemon a new key, and puts it where the next pod reads it.
func (k Renewal) replaceKey(ctx context.Context, d *appsv1.Deployment, keyType config.KeyType) error {
	ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
	defer cancel()
	c, err := k.Observer.Dial(ctx, k.cluster)
	if err != nil {
		return err
	}
	r, _ := keyOwner(d)
	key, err := admin.ReplaceKey(ctx, c, r.Entity(), keyType)
	switch {
	case errors.Is(err, fault.NotFound): // a destroyed OSD has no key
		return nil
	case err != nil:
		return err
	}
	k.Log.Info("renewed a daemon's key", "daemon", r.Name(), "type", keyType.String())
	secret := client.ObjectKey{Namespace: d.Namespace, Name: pods.KeyringSecret(d)}
	if secret.Name == "" { // see keyFetcher
		return nil
	}
	if r.Kind == config.Mgr {
		if _, err := k.copyKeys(ctx, c, 0); err != nil {
			return err
		}
	}
	keyring := config.EncodeKeyring(config.Entity{Name: r.Entity(), Key: key})
	return workloads.AddToSecret(ctx, k.Client, secret, map[string]string{"keyring": string(keyring)})
}

// IsRenewed reports whether the daemon of an existing Deployment has had its key renewed, or is about to.
func (c *Controller) IsRenewed(d *appsv1.Deployment) bool {
	return keyGenerationOf(d.Spec.Template.Annotations)+c.request().generation > 0
}
