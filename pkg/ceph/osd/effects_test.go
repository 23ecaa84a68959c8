package osd

import (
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
