package calccmd

import (
	"strings"
	"testing"
)

func TestWeightForAnUnknownOSDIsReported(t *testing.T) {
	var stderr strings.Builder
	_, err := crushMapOptions{file: "../../placement/crush/testdata/small.bin", weights: []string{"0=0.5", "999=0"}}.mapper(&stderr)
	if got := stderr.String(); err != nil || strings.Count(got, "warning") != 1 || !strings.Contains(got, "osd.999") {
		t.Errorf("%v: %s", err, got)
	}
}
