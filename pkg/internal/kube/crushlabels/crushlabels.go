// Package crushlabels translates between the topology labels of nodes and CRUSH buckets.
//
// Invariant: the labels are the same as in Rook.
//
// It must not import Kubernetes.
package crushlabels

import (
	cephcluster "github.com/holdfast-storage/holdfast/pkg/internal/admin/cluster"
)

// Key returns the node label for a CRUSH type.
func Key(kind string) string {
	if kind == "zone" || kind == "region" {
		return "topology.kubernetes.io/" + kind
	}
	return "topology.rook.io/" + kind
}

// Location returns the CRUSH buckets that a node's labels name, from the narrowest.
func Location(labels map[string]string) (location []cephcluster.Bucket) {
	for _, kind := range cephcluster.FailureDomains() {
		if name := labels[Key(kind)]; name != "" && cephcluster.Wider(kind, "host") {
			location = append(location, cephcluster.Bucket{Type: kind, Name: name})
		}
	}
	return location
}

// Of returns the labels of the nodes at a location.
func Of(location []cephcluster.Bucket) map[string]string {
	labels := map[string]string{}
	for _, b := range location {
		labels[Key(b.Type)] = b.Name
	}
	return labels
}
