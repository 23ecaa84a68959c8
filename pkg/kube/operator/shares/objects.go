package shares

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// annotationClaim is on a server's Service. Its value is NAMESPACE/NAME.
const annotationClaim = "holdfast.io/shared-claim"

// key names the server's Service and Deployment.
func (p *pass) key() client.ObjectKey {
	return client.ObjectKey{Namespace: p.Namespace, Name: p.server.Qualify("share")}
}

// getOwn reports whether the server has an object of this kind.
func (p *pass) getOwn(ctx context.Context, object client.Object) (bool, error) {
	if err := p.API.Get(ctx, p.key(), object); client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("read %s: %w", p.key(), err)
	}
	return object.GetLabels()[pods.LabelShare] == string(p.server), nil
}

func (p *pass) deleteOwn(ctx context.Context, object client.Object) error {
	if exists, err := p.getOwn(ctx, object); !exists {
		return err
	}
	if err := p.API.Delete(ctx, object); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete %s: %w", p.key(), err)
	}
	return nil
}

func (p *pass) readService(ctx context.Context) error {
	var service corev1.Service
	exists, err := p.getOwn(ctx, &service)
	if exists {
		p.service = &service
	}
	return err
}

// ensureService returns an error only if the server has no Service.
func (p *pass) ensureService(ctx context.Context, s share.Share, spec v1alpha1.ShareService) error {
	err := p.Apply(ctx, p.buildService(s, spec))
	if apierrors.IsInvalid(err) {
		err = newProblem(v1alpha1.ReasonInvalidSpec, "spec.service: %v", err)
	}
	err = cmp.Or(err, p.readService(ctx))
	if p.service == nil {
		return cmp.Or(err, errStopping)
	}
	p.flaw = cmp.Or(p.flaw, err)
	return nil
}

// buildService returns a Service without an owner, so that it keeps its address while the CephCluster is recreated.
func (p *pass) buildService(s share.Share, spec v1alpha1.ShareService) *corev1.Service {
	service := &corev1.Service{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: p.Namespace, Name: p.key().Name, Annotations: maps.Clone(spec.Annotations),
			Labels: map[string]string{pods.LabelCluster: p.cluster.Objects.Name, pods.LabelShare: string(p.server)},
		},
		Spec: corev1.ServiceSpec{
			Type: cmp.Or(spec.Type, corev1.ServiceTypeLoadBalancer), Selector: map[string]string{pods.LabelShare: string(p.server)},
		},
	}
	metav1.SetMetaDataAnnotation(&service.ObjectMeta, annotationClaim, p.claim.String())
	for _, protocol := range s.Protocols() {
		service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{
			Name: strings.ToLower(string(protocol)), Port: int32(protocol.Port()), Protocol: corev1.ProtocolTCP,
		})
	}
	if service.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return service
	}
	service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal // NFS must see the client's address and port
	service.Spec.AllocateLoadBalancerNodePorts = &spec.AllocateLoadBalancerNodePorts
	if spec.LoadBalancerClass != "" {
		service.Spec.LoadBalancerClass = &spec.LoadBalancerClass
	}
	service.Spec.LoadBalancerSourceRanges = spec.LoadBalancerSourceRanges
	if len(spec.LoadBalancerSourceRanges) == 0 {
		service.Spec.LoadBalancerSourceRanges = defaultSources(s, p.cluster.IsIPv6)
	}
	return service
}

// defaultSources keeps a share off the internet, where a cloud's load balancer would put it.
func defaultSources(s share.Share, isIPv6 bool) (list []string) {
	switch {
	case s.SMB != nil && isIPv6: // some clouds refuse the ranges of the other family
		list = []string{"fc00::/7"}
	case s.SMB != nil:
		list = []string{"10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16"}
	}
	for _, network := range cmp.Or(s.NFS, &share.NFSAccess{}).Allow {
		list = append(list, network.String())
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// ensureDeployment lets the Service own the other objects, because the operator may not delete Secrets.
func (p *pass) ensureDeployment(ctx context.Context, resources *corev1.ResourceRequirements, avoid string) error {
	objects := p.cluster.Objects
	objects.Owner = metav1.OwnerReference{APIVersion: "v1", Kind: "Service", Name: p.service.Name, UID: p.service.UID}
	if err := p.cluster.EnsureCertificate(ctx, objects, p.identity()); err != nil {
		return err
	}
	deployment := objects.ShareDeployment(p.key().Name, string(p.server))
	pod := &deployment.Spec.Template.Spec
	if resources != nil {
		pod.Containers[0].Resources, pod.PriorityClassName = *resources, "" // a tenant's large request must not evict other pods
		pods.AddDefaultRequests(pod)
	}
	avoidNode(pod, avoid)
	err := p.Apply(ctx, deployment)
	if apierrors.IsInvalid(err) && resources != nil { // a failover must not wait for a correction
		return cmp.Or(p.ensureDeployment(ctx, nil, avoid), newProblem(v1alpha1.ReasonInvalidSpec, "spec.resources: %v", err))
	}
	return err
}

func (p *pass) listPods(ctx context.Context) ([]corev1.Pod, error) {
	var list corev1.PodList
	if err := p.API.List(ctx, &list, client.InNamespace(p.Namespace), client.MatchingLabels{pods.LabelShare: string(p.server)}); err != nil {
		return nil, fmt.Errorf("list the server's pods: %w", err)
	}
	return list.Items, nil
}

// choosePod keeps the holder until Kubernetes has given it up. A deposed pod is thus never chosen again.
func (p *pass) choosePod(ctx context.Context, holder string) (*corev1.Pod, error) {
	list, err := p.listPods(ctx)
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(pod corev1.Pod) bool {
		return !pod.DeletionTimestamp.IsZero() || pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
	})
	if len(list) == 0 {
		return nil, newProblem(v1alpha1.ReasonDaemonsStarting,
			"the server has no pod yet: if this lasts, run `kubectl -n %s describe replicaset %s`",
			shell.Quote(p.Namespace), shell.Quote(p.key().Name))
	}
	pod := &list[max(0, slices.IndexFunc(list, func(pod corev1.Pod) bool { return string(pod.UID) == holder }))]
	if cause := whyNotRunning(pod); cause != "" {
		return nil, newProblem(v1alpha1.ReasonDaemonsStarting, "the server's pod %s/%s is not running: %s", pod.Namespace, pod.Name, cause)
	}
	return pod, nil
}

func whyNotRunning(pod *corev1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return "it needs an amd64 node with free resources: " + c.Message
		}
	}
	for _, c := range pod.Status.ContainerStatuses {
		if w := c.State.Waiting; w != nil {
			return strings.TrimSuffix(w.Reason+": "+w.Message, ": ")
		}
	}
	if pod.Status.PodIP == "" {
		return "it is starting"
	}
	return ""
}
