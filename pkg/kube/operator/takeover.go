package operator

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// bootstrapAgentName is the DaemonSet of deploy/node/agent.yaml.
const bootstrapAgentName = "holdfast-agent"

// replaceEarlierAgents stops the agents that ran before the Ceph cluster existed, because a node must have only one agent. The cluster's
// agents take over their plans and stacks.
func (c *clusterReconciler) replaceEarlierAgents(ctx context.Context, objects pods.Cluster) error {
	earlier := &unstructured.Unstructured{} // the DaemonSet lacks the operator's labels, so it is not in the cache
	earlier.SetAPIVersion("apps/v1")
	earlier.SetKind("DaemonSet")
	err := c.Get(ctx, client.ObjectKey{Namespace: objects.Namespace, Name: bootstrapAgentName}, earlier)
	if err != nil {
		if client.IgnoreNotFound(err) == nil {
			return nil
		}
		return fmt.Errorf("search for earlier agents: %w", err)
	}
	volumes, _, err := unstructured.NestedSlice(earlier.Object, "spec", "template", "spec", "volumes")
	if err != nil {
		return fmt.Errorf("read the DaemonSet %s: %w", bootstrapAgentName, err)
	}
	for _, one := range volumes {
		fields, _ := one.(map[string]any)
		if dir, _, _ := unstructured.NestedString(fields, "hostPath", "path"); fields["name"] == "data" && dir != objects.HostDir {
			return fault.New(fault.Precondition, "the DaemonSet %s already runs an agent on the nodes, and stores its plans in %s instead of %s "+
				"(spec.dataDirHostPath). Delete the DaemonSet, or set spec.dataDirHostPath to its directory",
				bootstrapAgentName, dir, objects.HostDir)
		}
	}
	c.Log.Info("replacing the previously installed node agents with those of this CephCluster", "daemonset", bootstrapAgentName)
	if err := c.Delete(ctx, earlier); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("stop the earlier agents: %w", err)
	}
	return nil
}
