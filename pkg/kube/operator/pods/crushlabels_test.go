package pods

import (
	"fmt"
	"maps"
	"testing"
)

func TestLabelsBecomeBucketsFromTheNarrowest(t *testing.T) {
	labels := map[string]string{"topology.kubernetes.io/region": "eu", "topology.kubernetes.io/zone": "a", "topology.rook.io/rack": "r1"}
	all := maps.Clone(labels)
	all["topology.rook.io/host"], all["topology.rook.io/zone"], all["topology.rook.io/room"] = "other", "b", ""
	location := NodeLocation(all)
	if got := fmt.Sprint(location); got != "[rack r1 zone a region eu]" {
		t.Errorf("the location is %s", got)
	}
	if got := LabelsOfBuckets(location); !maps.Equal(got, labels) {
		t.Errorf("the labels are %v", got)
	}
}
