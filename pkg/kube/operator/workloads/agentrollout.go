package workloads

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// AgentRollout rolls out a change that affects all agents. It tries the change on one node first, so that a wrong setting cannot stop every
// agent. Once that agent is running, the others restart together. This is safe because OSDs keep running without their agent.
type AgentRollout struct {
	hash    string          // the hash of the parts of the pod that all agents share
	waiting map[string]bool // working agents that keep their old pod, by name
}

// NewAgentRollout decides which of the nodes' agents must wait. The first use of device classes counts as a change to all agents, because
// an older image does not know the flag for them.
func (c *Controller) NewAgentRollout(
	ctx context.Context, objects pods.Cluster, nodes []decide.Node, classes bool,
) (r AgentRollout, err error) {
	var shared pods.Selection
	if classes {
		shared.Classes = []string{""}
	}
	if r.hash, err = TemplateHash(&objects.Agent("", shared, nil).Spec.Template); err != nil {
		return r, err
	}
	var list appsv1.DaemonSetList
	if err := c.List(ctx, &list, client.InNamespace(objects.Namespace), client.MatchingLabels{pods.LabelCluster: objects.Name}); err != nil {
		return r, fmt.Errorf("list the agents: %w", err)
	}
	var outdated []string
	trying := false
	for _, d := range list.Items {
		i := slices.IndexFunc(nodes, func(n decide.Node) bool { return n.Name == pods.NodeOfPod(&d.Spec.Template) })
		if i < 0 { // this agent is not being updated, so the others must not wait for it
			continue
		}
		switch s := d.Status; {
		case d.Annotations[AnnotationTemplate] != r.hash:
			if s.NumberAvailable > 0 {
				outdated = append(outdated, d.Name)
			}
		case s.ObservedGeneration >= d.Generation && s.UpdatedNumberScheduled > 0 && s.NumberAvailable > 0:
			return r, nil
		default: // an agent on a node that is down cannot test the change, and must not block the others
			trying = trying || nodes[i].Ready
		}
	}
	slices.Sort(outdated)
	for i, name := range outdated {
		r.waiting = WithEntry(r.waiting, name, trying || i > 0)
	}
	return r, nil
}

// Admit reports whether an agent's DaemonSet may be applied now, and marks it as part of this rollout.
func (r AgentRollout) Admit(agent *appsv1.DaemonSet) bool {
	agent.Annotations = WithEntry(agent.Annotations, AnnotationTemplate, r.hash)
	return !r.waiting[agent.Name]
}
