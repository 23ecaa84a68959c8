package osd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
)

func TestDescribeCancelledSaysWhatIsInEffect(t *testing.T) {
	p := plan.Plan{ID: "p1", Steps: []plan.Step{{Kind: "osd-register"}, {Kind: kindMkfs}, {Kind: "osd-start"}}}
	for done, want := range []string{"nothing was changed", "cannot take data", "takes data", "holdfast osd remove"} {
		if got := DescribeCancelled(p, done); !strings.Contains(got, want) {
			t.Errorf("after %d steps: %s", done, got)
		}
	}
}

func TestNewDiskSizeIsNotTheClustersCapacity(t *testing.T) {
	p := plan.Plan{
		After: 9000, Disks: []plan.Disk{{ID: "db", Size: 10}, {ID: "data", Size: 1000}},
		Steps: []plan.Step{{Args: encode(t, Args{Prepare: &Request{Disk: "data"}})}},
	}
	if got := NewDiskSize(p); got != 1000 {
		t.Errorf("got %d", got)
	}
}

func encode(t *testing.T, a Args) json.RawMessage {
	data, err := json.Marshal(a)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
