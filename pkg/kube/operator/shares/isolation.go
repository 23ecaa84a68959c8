package shares

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

// This file moves a server whose node has lost only Ceph's network. Kubernetes considers such a pod healthy.

// moveIfIsolated replaces a server that has not reached its volume for a while, although the manager's client does.
func (p *pass) moveIfIsolated(ctx context.Context, source *corev1.CSIPersistentVolumeSource, now sharestore.State) error {
	session := p.session(p.claim)
	if p.endpoints == nil || p.space != "" || !p.isCephWorking(ctx, source) {
		session.isolation = shareserver.Streak{}
		return nil
	}
	if !session.isolation.Extend() {
		return nil
	}
	_, err := p.store().Update(ctx, func(stored *sharestore.State) error {
		if stored.Holder != now.Holder {
			return sharestore.ErrUnchanged
		}
		stored.Avoid = p.node
		return nil
	})
	if err == nil {
		err = p.deleteOwn(ctx, &appsv1.Deployment{}) // the next pass creates another pod, and then fences this one
	}
	if err != nil {
		return fmt.Errorf("move the server: %w", err)
	}
	p.forget(p.claim)
	return newProblem(v1alpha1.ReasonServerUnavailable, "the server cannot reach Ceph from %s, and is being replaced", p.node)
}

func (p *pass) isCephWorking(ctx context.Context, source *corev1.CSIPersistentVolumeSource) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_, err := p.locate(ctx, source)
	return err == nil
}

// avoidNode is only a preference, because there may be no other node.
func avoidNode(pod *corev1.PodSpec, node string) {
	if node == "" {
		return
	}
	affinity := pod.Affinity.NodeAffinity.DeepCopy() // it belongs to the CephCluster
	if affinity == nil {
		affinity = &corev1.NodeAffinity{}
	}
	elsewhere := corev1.NodeSelectorRequirement{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{node}}
	preferred := &affinity.PreferredDuringSchedulingIgnoredDuringExecution
	*preferred = append(*preferred, corev1.PreferredSchedulingTerm{
		Weight: 100, Preference: corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{elsewhere}},
	})
	pod.Affinity.NodeAffinity = affinity
}
