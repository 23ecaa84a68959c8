package volumecmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestWhichVolumeIsTakenFromWhichNode(t *testing.T) {
	nodes := []volumeapi.Node{{ID: "hf1:a"}, {ID: "hf1:b"}}
	records := []volumeapi.Record{
		{Kind: "volume", Driver: storage.RBD, Name: "pvc-1", ID: "one", Nodes: nodes, Claim: &volumeapi.Claim{
			Namespace: "web", Name: "data", Volume: "pvc-1",
		}},
		{Kind: "snapshot", Driver: storage.RBD, Name: "pvc-1", ID: "two"},
		{Kind: "volume", Driver: storage.CephFS, Name: "pvc-1", ID: "three"},
	}
	for _, c := range []struct {
		driver       storage.Driver
		volume, node string
		class        error
		says         string
	}{
		{"", "web/data", "b", nil, ""},
		{storage.RBD, "pvc-1", "hf1:b", nil, ""},
		{"", "pvc-1", "b", fault.Invalid, "2 volumes are named pvc-1"},
		{"", "one", "c", fault.NotFound, "it is published to: hf1:a, hf1:b"},
		{"", "three", "a", fault.NotFound, "it is published to: -"},
		{"", "other", "a", fault.NotFound, "volume other was not found"},
	} {
		r, n, err := findPublication(records, c.driver, c.volume, c.node)
		if c.class == nil {
			if err != nil || r.ID != "one" || n.ID != "hf1:b" {
				t.Errorf("%s on %s: %+v %+v %v", c.volume, c.node, r, n, err)
			}
		} else if !errors.Is(err, c.class) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s on %s: %v", c.volume, c.node, err)
		}
	}
}
