package mirrors

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

const port = 7490

func ownedBy(object *v1alpha1.MirrorPeer, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: object.Namespace, Name: name, OwnerReferences: []metav1.OwnerReference{{
		APIVersion: v1alpha1.Version.String(), Kind: "MirrorPeer", Name: object.Name, UID: object.UID, Controller: new(true),
	}}}
}

func (s *service) apply(ctx context.Context, object client.Object) error {
	data, err := json.Marshal(object)
	if err == nil {
		err = s.API.Patch(ctx, object, client.RawPatch(types.ApplyPatchType, data), client.ForceOwnership)
	}
	if err != nil {
		return fmt.Errorf("apply the Service %s or its endpoints: %w", object.GetName(), err)
	}
	return nil
}

// ensureService returns the address for the token. The Service has no selector, because only the leading operator listens.
func (s *service) ensureService(ctx context.Context, object *v1alpha1.MirrorPeer) (string, error) {
	var own corev1.Pod
	if err := s.API.Get(ctx, client.ObjectKey{Namespace: s.Namespace, Name: s.Pod}, &own); err != nil {
		return "", fmt.Errorf("read the operator's own pod: %w", err)
	}
	name, invite, family := "holdfast-mirror-"+object.Name, object.Spec.Invite, corev1.IPv4Protocol
	if strings.Contains(own.Status.PodIP, ":") {
		family = corev1.IPv6Protocol
	}
	service := &corev1.Service{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}, ObjectMeta: ownedBy(object, name),
		Spec: corev1.ServiceSpec{
			Type: cmp.Or(invite.ServiceType, corev1.ServiceTypeLoadBalancer), IPFamilies: []corev1.IPFamily{family},
			Ports: []corev1.ServicePort{{Name: "mirror", Port: port, NodePort: invite.NodePort}},
		},
	}
	endpoints := &discoveryv1.EndpointSlice{
		TypeMeta: metav1.TypeMeta{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice"}, ObjectMeta: ownedBy(object, name),
		AddressType: discoveryv1.AddressType(family), Ports: []discoveryv1.EndpointPort{{Name: new("mirror"), Port: new(int32(port))}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses: []string{own.Status.PodIP}, NodeName: &own.Spec.NodeName, Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
		}},
	}
	service.Annotations = invite.Annotations
	endpoints.Labels = map[string]string{discoveryv1.LabelServiceName: name, discoveryv1.LabelManagedBy: "holdfast.io"}
	if err := cmp.Or(s.apply(ctx, service), s.apply(ctx, endpoints)); err != nil || object.Spec.Address != "" {
		return object.Spec.Address, err
	}
	if service.Spec.Type == corev1.ServiceTypeClusterIP {
		return net.JoinHostPort(service.Spec.ClusterIP, mirrorapi.DefaultPort), nil
	}
	if balancers := service.Status.LoadBalancer.Ingress; len(balancers) > 0 {
		return net.JoinHostPort(cmp.Or(balancers[0].IP, balancers[0].Hostname), mirrorapi.DefaultPort), nil
	}
	return "", fault.New(fault.Unavailable, "no load balancer has given the Service %s an address: wait, or set spec.address", name)
}
