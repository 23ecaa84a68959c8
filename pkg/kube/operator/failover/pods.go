package failover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/storage/ephemeral"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// volume is one of Holdfast's PVCs on a node.
type volume struct {
	claim      corev1.ObjectReference
	driver     storage.Driver
	handle     string
	attributes map[string]string
	isShared   bool // other nodes can have it at the same time
	stays      bool // by its annotation
	pods       []*pod
}

func (v *volume) String() string { return v.claim.Namespace + "/" + v.claim.Name }

// pod is a pod that has not finished, and has at least one such PVC.
type pod struct {
	*corev1.Pod

	volumes []*volume
	foreign string // the name of a volume that no fence covers
}

func (p *pod) String() string { return p.Namespace + "/" + p.Name }

func (p *pod) reference() corev1.ObjectReference {
	return corev1.ObjectReference{APIVersion: "v1", Kind: "Pod", Namespace: p.Namespace, Name: p.Name, UID: p.UID}
}

// whyItStays returns why the pod and its mounts must not be touched, or "".
func (p *pod) whyItStays() string {
	switch {
	case p.Annotations[v1alpha1.Stay] == "true", slices.ContainsFunc(p.volumes, func(v *volume) bool { return v.stays }):
		return "it or its PVC has the annotation " + v1alpha1.Stay
	case p.Labels["kubevirt.io"] != "":
		return "it belongs to KubeVirt"
	}
	return ""
}

// whyNotReplaceable returns why the pod must not be deleted, or "".
func (p *pod) whyNotReplaceable() string {
	if owner := metav1.GetControllerOf(p); owner == nil || owner.Kind == "Node" {
		return cmp.Or(p.whyItStays(), "no controller would replace it")
	}
	return p.whyItStays()
}

// tenants are the pods of one node, and their volumes.
type tenants struct {
	pods    []*pod
	volumes []*volume
}

func (t *tenants) volume(handle string) *volume {
	if i := slices.IndexFunc(t.volumes, func(v *volume) bool { return v.handle == handle }); i >= 0 {
		return t.volumes[i]
	}
	return nil
}

func readTenants(ctx context.Context, api client.Reader, node string) (t tenants, _ error) {
	var list corev1.PodList
	if err := api.List(ctx, &list, client.MatchingFields{"spec.nodeName": node}); err != nil {
		return t, fmt.Errorf("list the pods of node %s: %w", node, err)
	}
	for i := range list.Items {
		p := &pod{Pod: &list.Items[i]}
		if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
			continue
		}
		for _, source := range p.Spec.Volumes {
			if err := t.add(ctx, api, p, source); err != nil {
				return t, err
			}
		}
		if len(p.volumes) > 0 {
			t.pods = append(t.pods, p)
		}
	}
	return t, nil
}

func (t *tenants) add(ctx context.Context, api client.Reader, p *pod, source corev1.Volume) (err error) {
	var v *volume
	switch {
	case source.EmptyDir != nil, source.ConfigMap != nil, source.Secret != nil, source.Projected != nil, source.DownwardAPI != nil:
		return nil
	case source.PersistentVolumeClaim != nil:
		v, err = readVolume(ctx, api, client.ObjectKey{Namespace: p.Namespace, Name: source.PersistentVolumeClaim.ClaimName})
	case source.Ephemeral != nil:
		v, err = readVolume(ctx, api, client.ObjectKey{Namespace: p.Namespace, Name: ephemeral.VolumeClaimName(p.Pod, &source)})
	}
	if v == nil {
		p.foreign = cmp.Or(p.foreign, source.Name)
		return err
	}
	if known := t.volume(v.handle); known != nil { // two PersistentVolumes can have one handle
		known.stays = known.stays || v.stays
		v = known
	} else {
		t.volumes = append(t.volumes, v)
	}
	if !slices.Contains(p.volumes, v) {
		p.volumes, v.pods = append(p.volumes, v), append(v.pods, p)
	}
	return nil
}

// readVolume returns nil for a PVC that is not bound to a volume of Holdfast.
func readVolume(ctx context.Context, api client.Reader, name client.ObjectKey) (*volume, error) {
	var claim corev1.PersistentVolumeClaim
	var pv corev1.PersistentVolume
	err := api.Get(ctx, name, &claim)
	if err == nil && claim.Spec.VolumeName != "" {
		err = api.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &pv)
	}
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read the PVC %s: %w", name, err)
	}
	source := pv.Spec.CSI
	if source == nil || !observe.IsOwnDriver(source.Driver) {
		return nil, nil
	}
	return &volume{
		claim: corev1.ObjectReference{
			APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: name.Namespace, Name: name.Name, UID: claim.UID,
		},
		driver: storage.Driver(source.Driver), handle: source.VolumeHandle, stays: claim.Annotations[v1alpha1.Stay] == "true",
		attributes: source.VolumeAttributes,
		isShared:   slices.Contains(pv.Spec.AccessModes, corev1.ReadWriteMany) || slices.Contains(pv.Spec.AccessModes, corev1.ReadOnlyMany),
	}, nil
}

// volumesInUse returns the handles of Holdfast's volumes that kubelet has last reported, by their names in the node's status.
func volumesInUse(n *corev1.Node) map[corev1.UniqueVolumeName]string {
	handles := map[corev1.UniqueVolumeName]string{}
	for _, name := range n.Status.VolumesInUse {
		if driver, handle, _ := strings.Cut(strings.TrimPrefix(string(name), observe.AttachedPrefix), "^"); observe.IsOwnDriver(driver) {
			handles[name] = handle
		}
	}
	return handles
}

// emit creates an Event on each object. The status has the same facts, so a failure is only logged.
func (w *Watcher) emit(ctx context.Context, e workloads.Event, objects ...corev1.ObjectReference) {
	w.Log.Info("reported an Event", "reason", e.Reason, "text", e.Text)
	for _, o := range objects {
		event := workloads.NewEvent(cmp.Or(o.Namespace, metav1.NamespaceDefault), o, e.Reason, e, time.Now())
		if err := w.API.Create(ctx, event, workloads.FieldOwner); err != nil {
			w.Log.Error("cannot create an Event", "kind", o.Kind, logging.KeyName, o.Name, "reason", e.Reason, logging.KeyError, err)
		}
	}
}

// objects returns the PVC and its pods.
func (v *volume) objects() []corev1.ObjectReference {
	list := []corev1.ObjectReference{v.claim}
	for _, p := range v.pods {
		list = append(list, p.reference())
	}
	return list
}

func warning(reason, format string, args ...any) workloads.Event {
	return workloads.Event{Type: corev1.EventTypeWarning, Reason: reason, Text: fmt.Sprintf(format, args...)}
}
