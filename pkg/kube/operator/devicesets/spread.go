package devicesets

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// The scheduler may refuse a node that looks free, for example because of its memory. A move is therefore repeated only after moveRetry,
// or after moveGap if other nodes are involved.
const (
	moveGap   = 10 * time.Minute
	moveRetry = 24 * time.Hour
)

// spread restarts one portable OSD that shares its node with another OSD, if a node without OSDs can run it. The scheduler then prefers
// that node. The restart waits for Ceph's consent, like every change of a pod.
func (p *pass) spread(ctx context.Context) error {
	portable := filter(p.claims.OSDs, func(o *OSD) bool { return o.isPortable() && o.canGrow() })
	if len(portable) == 0 || len(p.Tasks) > 0 || slices.ContainsFunc(portable, func(o *OSD) bool { return !o.isUp() }) {
		return nil
	}
	var all corev1.PodList
	var nodes corev1.NodeList
	err := p.API.List(ctx, &all, client.InNamespace(p.Objects.Namespace), client.MatchingLabels{pods.LabelKind: string(config.OSD)})
	if err == nil {
		err = p.API.List(ctx, &nodes)
	}
	if err != nil {
		return fmt.Errorf("check whether OSDs share a node: %w", err)
	}
	osdsOn := map[string]int{}
	for _, pod := range all.Items {
		osdsOn[pod.Spec.NodeName]++
	}
	slices.SortFunc(nodes.Items, func(a, b corev1.Node) int { return strings.Compare(a.Name, b.Name) })
	for _, o := range portable {
		own := p.podsOf(o)
		if len(own) != 1 || osdsOn[RunningNode(own)] < 2 {
			continue
		}
		i := slices.IndexFunc(nodes.Items, func(n corev1.Node) bool { return osdsOn[n.Name] == 0 && canRun(&own[0], &n) })
		if i < 0 {
			continue
		}
		route := "from " + RunningNode(own) + " to " + nodes.Items[i].Name
		if slices.ContainsFunc(portable, func(other *OSD) bool { return other.postponesMove(route) }) {
			continue
		}
		p.Log.Info("moving an OSD that shares its node", "claim", o.Claim(), "node", RunningNode(own))
		return annotate(ctx, p.API, o.Data, map[string]string{annotationMoved: time.Now().UTC().Format(time.RFC3339) + " " + route})
	}
	return nil
}

// postponesMove reports whether the OSD's last move is too recent for another one.
func (o *OSD) postponesMove(route string) bool {
	text, last, _ := strings.Cut(o.annotation(annotationMoved), " ")
	at, _ := time.Parse(time.RFC3339, text)
	return time.Since(at) < moveGap || last == route && time.Since(at) < moveRetry
}

// canRun reports whether a node is ready, and whether its labels and taints admit a pod.
func canRun(pod *corev1.Pod, n *corev1.Node) bool {
	isReady := slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
	isTainted := slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return t.Effect != corev1.TaintEffectPreferNoSchedule &&
			!scheduling.TolerationsTolerateTaint(logr.Discard(), pod.Spec.Tolerations, &t, true)
	})
	matches, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(n) // the API server has validated the pod
	return isReady && !n.Spec.Unschedulable && !isTainted && matches
}
