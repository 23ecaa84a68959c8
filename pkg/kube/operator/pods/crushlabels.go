package pods

import (
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// The topology labels of nodes that name CRUSH buckets are the same as in Rook.

// BucketLabel returns the node label for a CRUSH type.
func BucketLabel(kind string) string {
	if kind == "zone" || kind == "region" {
		return "topology.kubernetes.io/" + kind
	}
	return "topology.rook.io/" + kind
}

// NodeLocation returns the CRUSH buckets that a node's labels name, from the narrowest.
func NodeLocation(labels map[string]string) (location []admin.Bucket) {
	for _, kind := range admin.FailureDomains() {
		if name := labels[BucketLabel(kind)]; name != "" && admin.Wider(kind, "host") {
			location = append(location, admin.Bucket{Type: kind, Name: name})
		}
	}
	return location
}

// LabelsOfBuckets returns the labels of the nodes at a location.
func LabelsOfBuckets(location []admin.Bucket) map[string]string {
	labels := map[string]string{}
	for _, b := range location {
		labels[BucketLabel(b.Type)] = b.Name
	}
	return labels
}
