package workloads

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// These annotations on a daemon's Deployment or DaemonSet record earlier decisions about its pod. The decisions must stay stable, because
// changing the pod restarts the daemon.
const (
	annotationRequests  = "holdfast.io/default-requests" // the pod has the default resource requests
	annotationTolerated = "holdfast.io/tolerated"        // keys of the NoSchedule taints that the pod tolerates without spec.placement
)

// workload is a Deployment or a DaemonSet.
type workload struct {
	client.Object

	pod       *corev1.PodTemplateSpec
	available bool
}

func workloadOf(object client.Object) (w workload, is bool) {
	switch o := object.(type) {
	case *appsv1.Deployment:
		return workload{o, &o.Spec.Template, o.Status.AvailableReplicas > 0}, true
	case *appsv1.DaemonSet:
		return workload{o, &o.Spec.Template, o.Status.NumberAvailable > 0}, true
	}
	return w, false
}

// FitToNode completes a daemon's pod with the parts that depend on the state of its node. It is idempotent.
func (c *Controller) FitToNode(ctx context.Context, object client.Object) error {
	wanted, is := workloadOf(object)
	if !is || object.GetLabels()[pods.LabelKind] == "" {
		return nil
	}
	var existing client.Object = &appsv1.Deployment{}
	if _, is := object.(*appsv1.DaemonSet); is {
		existing = &appsv1.DaemonSet{}
	}
	err := c.Get(ctx, client.ObjectKeyFromObject(object), existing)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read %s: %w", object.GetName(), err)
	}
	now, _ := workloadOf(existing)
	if err != nil || existing.GetAnnotations()[annotationRequests] != "" || c.requestsFit(ctx, wanted) {
		pods.AddDefaultRequests(&wanted.pod.Spec)
		object.SetAnnotations(WithEntry(object.GetAnnotations(), annotationRequests, "true"))
	}
	return c.tolerateOwnNode(ctx, wanted, now)
}

// tolerateOwnNode adds tolerations so that a monitor or an OSD can be scheduled on the node that holds its store, even after the node has
// received a NoSchedule taint. A running daemon is not restarted just to add them. Drains and NoExecute taints still keep the daemon off
// the node.
func (c *Controller) tolerateOwnNode(ctx context.Context, wanted, now workload) error {
	keys := strings.Fields(now.GetAnnotations()[annotationTolerated] + " " + wanted.GetAnnotations()[annotationTolerated])
	if name := pods.NodeOfPod(wanted.pod); name != "" && !now.available {
		var node corev1.Node
		if err := c.Get(ctx, client.ObjectKey{Name: name}, &node); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("read node %s: %w", name, err)
		}
		for _, taint := range node.Spec.Taints {
			if taint.Effect == corev1.TaintEffectNoSchedule && !observe.IsLifecycleTaint(taint) &&
				!observe.Tolerates(wanted.pod.Spec.Tolerations, taint) {
				keys = append(keys, taint.Key)
			}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	for _, key := range keys {
		toleration := corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoSchedule}
		if !slices.Contains(wanted.pod.Spec.Tolerations, toleration) {
			wanted.pod.Spec.Tolerations = append(wanted.pod.Spec.Tolerations, toleration)
		}
	}
	wanted.SetAnnotations(WithEntry(wanted.GetAnnotations(), annotationTolerated, strings.Join(keys, " ")))
	return nil
}

// freeResourcesTTL is how long the sum of the resource requests on a node is cached.
const freeResourcesTTL = time.Minute

// requestLedger decides whether to add the default resource requests to daemons that an older operator created without them. On a full
// node, a daemon with new requests would stay Pending after its restart, or would preempt the user's pods.
type requestLedger struct {
	mu      sync.Mutex
	nodes   map[string]*freeResources
	refused map[string]refusedRequests // keyed by workload
}

type freeResources struct {
	at      time.Time
	free    corev1.ResourceList
	granted []string // the workloads whose requests have been subtracted from free since it was computed
}

type refusedRequests struct {
	at     time.Time
	reason string
}

// requestsFit reports whether a daemon's node has room for the default resource requests, which the daemon does not have yet. It returns
// false if that cannot be determined.
func (c *Controller) requestsFit(ctx context.Context, w workload) bool {
	l := &c.Requests
	l.mu.Lock()
	defer l.mu.Unlock()
	reason, err := c.whyRequestsDoNotFit(ctx, w)
	if err != nil {
		reason = err.Error()
	}
	delete(l.refused, w.GetName())
	if reason != "" {
		l.refused = WithEntry(l.refused, w.GetName(), refusedRequests{time.Now(), reason})
	}
	return reason == ""
}

func (c *Controller) whyRequestsDoNotFit(ctx context.Context, w workload) (string, error) {
	node, err := c.currentNode(ctx, w)
	if err != nil || node == "" {
		return "", err
	}
	f := c.Requests.nodes[node]
	if f == nil || time.Since(f.at) > freeResourcesTTL {
		if f, err = c.readFreeResources(ctx, node); err != nil {
			return "", err
		}
		c.Requests.nodes = WithEntry(c.Requests.nodes, node, f)
	}
	if slices.Contains(f.granted, w.GetName()) {
		return "", nil
	}
	pod := &corev1.Pod{Spec: *w.pod.Spec.DeepCopy()}
	left := f.free.DeepCopy()
	changeResources(left, pod, 1)
	pods.AddDefaultRequests(&pod.Spec)
	changeResources(left, pod, -1)
	for _, name := range slices.Sorted(maps.Keys(left)) {
		if amount := left[name]; amount.Sign() < 0 && amount.Cmp(f.free[name]) < 0 {
			return fmt.Sprintf("node %s has too little allocatable %s left", node, name), nil
		}
	}
	f.free, f.granted = left, append(f.granted, w.GetName())
	return "", nil
}

// currentNode returns the node that a workload is bound to or runs on, or "".
func (c *Controller) currentNode(ctx context.Context, w workload) (string, error) {
	if node := pods.NodeOfPod(w.pod); node != "" {
		return node, nil
	}
	var list corev1.PodList
	labels := client.MatchingLabels{pods.LabelCluster: w.GetLabels()[pods.LabelCluster], pods.LabelDaemon: w.GetLabels()[pods.LabelDaemon]}
	if err := c.List(ctx, &list, client.InNamespace(w.GetNamespace()), labels); err != nil {
		return "", fmt.Errorf("list the pods of %s: %w", w.GetName(), err)
	}
	for _, pod := range list.Items {
		if pod.Spec.NodeName != "" {
			return pod.Spec.NodeName, nil
		}
	}
	return "", nil
}

func (c *Controller) readFreeResources(ctx context.Context, name string) (*freeResources, error) {
	var node corev1.Node
	if err := c.Get(ctx, client.ObjectKey{Name: name}, &node); err != nil {
		return nil, fmt.Errorf("read node %s: %w", name, err)
	}
	var list corev1.PodList
	if err := c.List(ctx, &list, client.MatchingFields{"spec.nodeName": name}); err != nil {
		return nil, fmt.Errorf("list the pods of node %s: %w", name, err)
	}
	has := node.Status.Allocatable
	free := corev1.ResourceList{corev1.ResourceCPU: *has.Cpu(), corev1.ResourceMemory: *has.Memory()}
	for i := range list.Items {
		if phase := list.Items[i].Status.Phase; phase != corev1.PodSucceeded && phase != corev1.PodFailed {
			changeResources(free, &list.Items[i], -1)
		}
	}
	return &freeResources{at: time.Now(), free: free}, nil
}

// changeResources adds a pod's requests to the resources that total lists, or subtracts them if sign is negative.
func changeResources(total corev1.ResourceList, pod *corev1.Pod, sign int) {
	requests := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
	for name, amount := range total {
		if sign < 0 {
			amount.Sub(requests[name])
		} else {
			amount.Add(requests[name])
		}
		total[name] = amount
	}
}

// Warning names the daemons that run without the default requests, or returns "". It drops the records of daemons that the operator no
// longer applies.
func (l *requestLedger) Warning() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.refused, func(_ string, r refusedRequests) bool { return time.Since(r.at) > 5*observe.ResyncInterval })
	if len(l.refused) == 0 {
		return ""
	}
	first := slices.Min(slices.Collect(maps.Keys(l.refused)))
	return fmt.Sprintf("the default resource requests were omitted for %d of the daemons, such as %s, because %s. Move other pods off the "+
		"node, or set spec.resources",
		len(l.refused), first, l.refused[first].reason)
}
