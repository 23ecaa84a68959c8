package kube

import (
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// testConformance runs Kubernetes' own storage specs against both drivers. HOLDFAST_CONFORMANCE selects the specs: it is either "all" or a
// regular expression that matches their names.
func testConformance(t *testing.T, s *suite) {
	run := cluster.Conformance{Procs: 4}
	switch focus := os.Getenv("HOLDFAST_CONFORMANCE"); focus {
	case "":
		t.Skip("they take an hour: `make test-long PARTS=\"specs-rbd specs-cephfs\"` runs them")
	case "all":
	default:
		run.Focus = []string{focus}
	}
	results, err := s.cluster.Conformance(t.Context(), run)
	if err != nil {
		t.Fatal(err)
	}
	count := map[string]int{}
	for _, spec := range results {
		count[spec.State]++
		t.Logf("%-8s %5.0f s  %s", spec.State, spec.Took.Seconds(), spec.Name)
		if spec.State == "skipped" {
			t.Logf("         because %s", spec.Message)
		}
		if spec.Failed() {
			t.Errorf("%s: %s", spec.Name, spec.Message)
		}
	}
	t.Logf("specs by what became of them: %v", count)
	if count["passed"] == 0 {
		t.Error("no spec passed: the focus selects none")
	}
}
