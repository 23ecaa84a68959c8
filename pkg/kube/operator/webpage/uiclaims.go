package webpage

import (
	"cmp"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// withClaims adds the claims of OSDs to the disks of the nodes on which they run. Such a node need not have an agent.
func withClaims(nodes []agentapi.Node, claims devicesets.Claims, seen observe.Observation) []agentapi.Node {
	claims.Match(seen.OSDMap.OSDs, seen.Claims)
	for _, o := range claims.OSDs {
		id, exists := o.ID()
		if !exists || seen.Nodes[id] == "" {
			continue
		}
		i := slices.IndexFunc(nodes, func(n agentapi.Node) bool { return n.Name == seen.Nodes[id] })
		if i < 0 {
			i, nodes = len(nodes), append(nodes, agentapi.Node{Name: seen.Nodes[id]})
		}
		nodes[i].Disks = append(slices.Clone(nodes[i].Disks), agentapi.Disk{
			ID: storage.DiskID("claim-" + o.Claim()), Label: o.Claim(), Model: "PersistentVolumeClaim", Size: devicesets.Capacity(o.Data),
			Missing: o.Data == nil, Health: smart.Unknown, OSDs: []int{id}, Reasons: []string{"a claim of the device set " + o.Set},
		})
	}
	slices.SortFunc(nodes, func(a, b agentapi.Node) int { return cmp.Compare(a.Name, b.Name) })
	return nodes
}
