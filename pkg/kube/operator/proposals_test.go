package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// outlook fakes Ceph's responses about osd.3.
type outlook struct {
	ceph.Cluster

	in   int
	safe bool
}

func (o outlook) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	return fmt.Appendf(nil, `{"osds": [{"osd": 3, "uuid": "u", "up": 0, "in": %d}]}`, o.in), nil
}

func (o outlook) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	if !o.safe {
		return nil, fault.New(fault.Busy, "it has the only copy")
	}
	return []byte(`{"safe_to_destroy": [3]}`), nil
}

func TestAnOSDIsRemovedWithoutAPersonOnlyWhereThatIsWantedAndSafe(t *testing.T) {
	step := func(kind string, args osd.Args) plan.Step {
		data, err := json.Marshal(args)
		if err != nil {
			t.Fatal(err)
		}
		return plan.Step{Kind: plan.Kind(kind), Args: data}
	}
	removal := osd.Args{Remove: &osd.Removal{ID: 3}}
	remove := []plan.Step{step("osd-out", removal), step("osd-purge", removal)}
	for _, c := range []struct {
		name   string
		steps  []plan.Step
		wanted bool
		ceph   outlook
		want   bool
	}{
		{"out and safe", remove, true, outlook{safe: true}, true},
		{"nobody wants it", remove, false, outlook{safe: true}, false},
		{"the disk fails, and still has data", remove, true, outlook{in: 1, safe: true}, false},
		{"not all copies are elsewhere", remove, true, outlook{}, false},
		{"another disk is taken for it", append(remove[:2:2], step("osd-mkfs", osd.Args{Prepare: &osd.Request{}})), true,
			outlook{safe: true}, false},
		{"a plan for something else", []plan.Step{step("osd-expand", osd.Args{Grow: &osd.Growth{ID: 3}})}, true, outlook{safe: true}, false},
	} {
		s := &resources.Connection{Cluster: c.ceph, RemovesOSDs: c.wanted}
		if got, err := isPreapproved(t.Context(), s, plan.Plan{Steps: c.steps}); err != nil || got != c.want {
			t.Errorf("%s: %v, %v", c.name, got, err)
		}
	}
}
