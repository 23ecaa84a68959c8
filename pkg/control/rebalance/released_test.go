package rebalance

import (
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// The released version has stored this hash in its plans for this map.
func TestThePlaceOfDataHasTheNameThatStoredPlansHave(t *testing.T) {
	data, err := os.ReadFile("../../placement/testdata/clusters/three-hosts/crush.bin")
	if err != nil {
		t.Fatal(err)
	}
	m, err := crush.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	if name, err := placesHash(m); err != nil || name != "cb3dfd471ff4706d1f6d3ef024b4889a5919ddc7bd426dc1186f84e7022aafbb" {
		t.Errorf("%s, %v", name, err)
	}
}
