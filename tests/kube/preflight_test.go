package kube

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// testPreflight runs the Job that checks nodes, and reads its results by following the instructions at the top of the manifest.
func testPreflight(t *testing.T, s *suite) {
	system := space{suite: s, name: cluster.SystemNamespace}
	manifest, err := os.ReadFile(filepath.Join(s.cluster.Repo, "deploy", "preflight.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	system.apply(t, strings.NewReplacer("completions: 3", "completions: 2", "parallelism: 3", "parallelism: 2").Replace(string(manifest)))
	defer system.kubectl(t, "delete", "job", "holdfast-preflight", "--timeout=110s")
	const selector = "app.kubernetes.io/name=holdfast-preflight"
	var logs string
	eventually(t, "the answers of both nodes", func() (bool, string) {
		phases := system.kubectl(t, "get", "pods", "--selector", selector, "--output", "jsonpath={.items[*].status.phase}")
		if phases != "Succeeded Succeeded" {
			return false, phases
		}
		logs = system.kubectl(t, "logs", "--tail=-1", "--selector", selector)
		return true, ""
	})
	for _, want := range []string{"node " + cluster.NodeA + "\n", "node " + cluster.NodeB + "\n"} {
		if strings.Count(logs, want) != 1 {
			t.Errorf("not one pod on %s:\n%s", want, logs)
		}
	}
	for _, want := range []string{"kubelet (pid ", "No blockers were found."} {
		if strings.Count(logs, want) != 2 {
			t.Errorf("%q is not said by both nodes:\n%s", want, logs)
		}
	}
	if strings.Contains(logs, "unknown  ") {
		t.Errorf("something could not be read:\n%s", logs)
	}
}
