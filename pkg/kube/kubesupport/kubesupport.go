// Package kubesupport lists the items of a support archive for the operator's cluster. It reaches the cluster only through kubectl.
package kubesupport

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/support"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
)

// logLines is the number of lines collected from the end of each container's log.
const logLines = 3000

type pod struct {
	Metadata struct {
		Name   string            `json:"name"`
		Labels map[string]string `json:"labels"`
	} `json:"metadata"`
	Spec struct {
		Node string `json:"nodeName"`
	} `json:"spec"`
	Status struct {
		Init       []container `json:"initContainerStatuses"`
		Containers []container `json:"containerStatuses"`
	} `json:"status"`
}

type container struct {
	Name     string `json:"name"`
	Restarts int    `json:"restartCount"`
}

// Collect returns the items to collect from the operator's cluster. Only the API server needs to be reachable.
func Collect(ctx context.Context, client kubectl.Client) (support.Source, error) {
	var pods struct {
		Items []pod `json:"items"`
	}
	if err := client.Get(ctx, &pods, "pods"); err != nil {
		return support.Source{}, fmt.Errorf("list the pods of the namespace %s: %w", client.Namespace, err)
	}
	if len(pods.Items) == 0 {
		var namespace struct {
			Kind string `json:"kind"`
		}
		if err := client.Get(ctx, &namespace, "namespace", client.Namespace); err == nil && namespace.Kind == "" {
			return support.Source{}, fault.New(fault.NotFound, "the namespace %s does not exist: specify the operator's namespace with -n",
				client.Namespace)
		}
	}
	k := cluster{client}
	groups := []support.Group{
		k.objectItems(),
		support.CephItems(k.inMonitorPod(kubectl.MonContainer, kubectl.CephTool("timeout", "40", "ceph"))), // killing kubectl would not stop ceph
		support.CoordinatorItems(k.inMonitorPod(kubectl.CoordinatorContainer, []string{"holdfast"})),
	}
	// Use one group per node, so that a dead node causes only one timeout. Collect the logs first, because a hanging disk can block the
	// inventory.
	logs, programs := map[string]support.Group{}, map[string]support.Group{}
	for _, p := range pods.Items {
		logs[p.Spec.Node] = append(logs[p.Spec.Node], k.logItems(p)...)
		programs[p.Spec.Node] = append(programs[p.Spec.Node], k.programItems(p)...)
	}
	for _, node := range slices.Sorted(maps.Keys(logs)) {
		groups = append(groups, slices.Concat(logs[node], programs[node]))
	}
	return support.Source{Groups: groups}, nil
}

type cluster struct{ client kubectl.Client }

func (k cluster) kubectl(ctx context.Context, w io.Writer, args ...string) error {
	return support.Run(ctx, k.client.Runner, k.client.Command(args...), w)
}

// objectItems collects Kubernetes objects. Objects outside the namespace are only listed as tables, because their details can belong to
// other storage systems.
func (k cluster) objectItems() support.Group {
	p := support.Program(k.kubectl)
	return support.Group{
		p.Item("versions/kubernetes.json", "version --output=json"),
		p.Item("kubernetes/cephclusters.json", "get cephclusters.holdfast.io --output=json"),
		p.Item("kubernetes/ceph-objects.json", "get --output=json cephblockpools.holdfast.io,cephfilesystems.holdfast.io,"+
			"cephfilesystemsubvolumegroups.holdfast.io,cephclients.holdfast.io,cephobjectstores.holdfast.io,cephobjectstoreusers.holdfast.io"),
		p.Item("kubernetes/pods.json", "get pods --output=json"),
		p.Item("kubernetes/workloads.txt", "get pods,deployments,daemonsets,services,poddisruptionbudgets,leases --output=wide"),
		p.Item("kubernetes/monitors.json", "get configmaps --selector=holdfast.io/cluster --output=json"),
		p.Item("kubernetes/claims.json", "get persistentvolumeclaims --selector=holdfast.io/cluster --output=json"),
		p.Item("kubernetes/events.json", "get events --output=json"),
		p.Item("kubernetes/nodes.txt", "get nodes --output=wide"),
		p.Item("kubernetes/shares.txt", "get shares.holdfast.io --all-namespaces --output=wide"),
		p.Item("kubernetes/volumes.txt", "get storageclasses,persistentvolumes,volumeattachments"),
	}
}

func (k cluster) inPod(name, container string, argv ...string) support.Program {
	return func(ctx context.Context, w io.Writer, args ...string) error {
		return support.Run(ctx, k.client.Runner, k.client.Exec(name, container, slices.Concat(argv, args)), w)
	}
}

// inMonitorPod returns a program that runs in a monitor pod, which it chooses on its first call. The program must not be shared between
// groups.
func (k cluster) inMonitorPod(container string, argv []string) support.Program {
	name := ""
	return func(ctx context.Context, w io.Writer, args ...string) (err error) {
		if name == "" {
			if name, _, err = k.client.MonitorPod(ctx, container); err != nil {
				return err
			}
		}
		return k.inPod(name, container, argv...)(ctx, w, args...)
	}
}

func (k cluster) logItems(p pod) (group support.Group) {
	for _, c := range slices.Concat(p.Status.Init, p.Status.Containers) {
		name := "logs/" + p.Metadata.Name + "/" + c.Name
		args := fmt.Sprintf("logs %s --container=%s --tail=%d", p.Metadata.Name, c.Name, logLines)
		group = append(group, support.Program(k.kubectl).Item(name+".log", args))
		if c.Restarts > 0 {
			group = append(group, support.Program(k.kubectl).Item(name+".previous.log", args+" --previous"))
		}
	}
	return group
}

// programItems collects an agent's inventory, and a monitor's own view of the cluster, which is available even without a quorum.
func (k cluster) programItems(p pod) support.Group {
	switch name := p.Metadata.Labels["holdfast.io/daemon"]; p.Metadata.Labels["holdfast.io/kind"] {
	case "agent":
		return support.InventoryItems(k.inPod(p.Metadata.Name, "agent", "holdfast"), "inventory/"+p.Spec.Node, "/host")
	case string(config.Mon):
		socket := config.Paths{Dir: config.PodDir}.AdminSocket(config.Ref{Kind: config.Mon, ID: strings.TrimPrefix(name, "mon.")})
		return support.Group{
			k.inPod(p.Metadata.Name, kubectl.MonContainer, "ceph", "daemon", socket).Item("ceph/"+name+"-status.json", "mon_status"),
		}
	}
	return nil
}
