package shares

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

func (b *bed) edit(change func(*v1alpha1.ShareSpec)) {
	s := b.share()
	change(&s.Spec)
	b.must(b.api.Update(b.Context(), s))
}

func (b *bed) serverKey() client.ObjectKey {
	return client.ObjectKey{Namespace: "system", Name: serverOf(b.key).Qualify("share")}
}

func (b *bed) podSpec() corev1.PodSpec {
	var d appsv1.Deployment
	b.must(b.api.Get(b.Context(), b.serverKey(), &d))
	return d.Spec.Template.Spec
}

func TestTheStatusWarnsOfANodesAddressAndOfAllowedPods(t *testing.T) {
	b := newBed(t, nil)
	b.edit(func(s *v1alpha1.ShareSpec) {
		s.Service.Type, s.NFS = "", &v1alpha1.ShareNFS{Allow: []string{"172.16.0.0/12", "192.168.0.0/16"}, ReadOnly: true}
	})
	allowPods := func(on bool) { b.edit(func(s *v1alpha1.ShareSpec) { s.NFS.AllowPods = on }) }
	find := b.FindCluster
	b.FindCluster = func(ctx context.Context) (Cluster, error) {
		c, err := find(ctx)
		c.Nodes = []corev1.Node{{Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: "192.168.0.2"}}}}}
		return c, err
	}
	for name, address := range map[string]string{"tenant": "172.20.0.7", "on-host": "192.168.0.2"} {
		b.must(b.api.Create(t.Context(), &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "other", Name: name}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: address}}},
		}))
	}
	b.settle()
	if ready := meta.FindStatusCondition(b.share().Status.Conditions, v1alpha1.Ready); ready.Reason != v1alpha1.ReasonInvalidSpec ||
		b.api.Get(t.Context(), b.serverKey(), &corev1.Service{}) == nil {
		t.Fatalf("a new share that all pods could mount is served: %+v", ready)
	}
	allowPods(true)
	b.addPod("10.0.0.1")
	b.settle()
	if got := b.share().Status.Warnings; len(got) > 0 {
		t.Errorf("with allowPods: %q", got)
	}
	allowPods(false) // a network that is served already only causes a warning
	for address, want := range map[string]int{"192.168.0.50": 1, "192.168.0.2": 2} {
		var service corev1.Service
		b.must(b.api.Get(t.Context(), b.serverKey(), &service))
		service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: address}}
		b.must(b.api.Status().Update(t.Context(), &service))
		b.settle()
		if got := b.share().Status.Warnings; len(got) != want || !strings.Contains(got[want-1], "172.16.0.0/12") {
			t.Errorf("with the address %s: %q", address, got)
		}
	}
}

func TestALoadBalancerIsRefusedWhileTheNetworkHasPods(t *testing.T) {
	b := newBed(t, nil)
	b.edit(func(s *v1alpha1.ShareSpec) {
		s.Service.Type, s.NFS = corev1.ServiceTypeClusterIP, &v1alpha1.ShareNFS{Allow: []string{"172.16.0.0/12"}, ReadOnly: true}
	})
	b.must(b.api.Create(t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "other", Name: "tenant"}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "172.20.0.7"}}},
	}))
	b.addPod("10.0.0.1")
	b.settle()
	for _, k := range []struct{ allowPods, deletesService bool }{{false, false}, {false, true}, {true, false}} {
		allowPods := k.allowPods
		b.edit(func(s *v1alpha1.ShareSpec) {
			s.Service.Type, s.NFS.AllowPods = corev1.ServiceTypeLoadBalancer, allowPods
		})
		b.settle()
		var service corev1.Service
		b.must(b.api.Get(t.Context(), b.serverKey(), &service))
		if k.deletesService {
			b.must(b.api.Delete(t.Context(), &service))
			b.settle()
			b.must(b.api.Get(t.Context(), b.serverKey(), &service))
		}
		ready := meta.FindStatusCondition(b.share().Status.Conditions, v1alpha1.Ready)
		if (service.Spec.Type == corev1.ServiceTypeLoadBalancer) != allowPods || (ready.Reason == v1alpha1.ReasonInvalidSpec) == allowPods {
			t.Errorf("allowPods is %t; the Service has the type %s; %+v", allowPods, service.Spec.Type, ready)
		}
	}
}

func TestAFullShareRaisesAHealthCheck(t *testing.T) {
	b := newBed(t, nil)
	b.addPod("10.0.0.1")
	b.space.Free = 0
	b.settle()
	checks, err := b.Checks(t.Context())
	if status := b.share().Status; err != nil || len(checks) != 1 || checks[0].Code != string(codes.VolumeFull) || len(status.Warnings) != 1 {
		t.Errorf("%+v, %v, %+v", checks, err, status)
	}
}

func TestTheServerGetsTheSharesResources(t *testing.T) {
	b := newBed(t, nil)
	b.edit(func(s *v1alpha1.ShareSpec) {
		s.Resources = &corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("300Mi")}}
	})
	b.settle()
	if got := b.podSpec().Containers[0].Resources; got.Limits.Memory().String() != "300Mi" || !got.Requests.Memory().IsZero() {
		t.Errorf("got %v", got)
	}
}

func TestAServerThatCannotReachAWorkingCephMoves(t *testing.T) {
	for _, isCephDown := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := newBed(t, nil)
			b.addPod("10.0.0.1")
			b.expect(v1alpha1.ReasonWorks, share.Available)
			b.space, b.isCephFSDown = nil, isCephDown
			for range 15 {
				b.settle()
				time.Sleep(idleInterval)
			}
			if affinity := b.podSpec().Affinity.NodeAffinity; (affinity == nil) != isCephDown {
				t.Errorf("CephFS is down: %t; the pod has the affinity %v", isCephDown, affinity)
			}
		})
	}
}

func TestAClaimThatCannotBeReleasedGetsOneEvent(t *testing.T) {
	b := newBed(t, nil)
	b.addPod("10.0.0.1")
	b.settle()
	b.must(b.api.Delete(t.Context(), b.share()))
	b.must(b.api.DeleteAllOf(t.Context(), &corev1.Pod{}, client.InNamespace("system")))
	var events []string
	b.Warn = func(_ context.Context, claim *corev1.PersistentVolumeClaim, _, _ string) {
		events = append(events, claim.Name)
	}
	b.FindCluster = func(context.Context) (Cluster, error) { return Cluster{}, context.DeadlineExceeded }
	b.settle()
	if len(events) != 1 || events[0] != b.key.Name || !b.isProtected() {
		t.Errorf("the events are about %q", events)
	}
}
