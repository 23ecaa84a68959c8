package node

import (
	"maps"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

// topologyKey and topologyValue form a segment that all nodes share, because all nodes reach Ceph over the network. The volumes of a
// StorageClass without topologyConstrainedPools have no topology at all. CSI treats such volumes as accessible from every node (CSI
// specification, Volume.accessible_topology).
const (
	topologyKey   = "topology.csi.holdfast.io/network"
	topologyValue = "default"
)

// accessibleTopology returns the shared segment, and the segments configured for this node, such as its zone.
func (s *Server) accessibleTopology() *csi.Topology {
	segments := map[string]string{topologyKey: topologyValue}
	maps.Copy(segments, s.cfg.Topology)
	return &csi.Topology{Segments: segments}
}
