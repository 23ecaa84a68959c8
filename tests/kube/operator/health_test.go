package operator

import (
	"strings"
	"testing"
)

// events lists the CephCluster's Events with the given reason.
func (b bed) events(t *testing.T, reason string) []string {
	t.Helper()
	return strings.Fields(b.kubectl(t, "get", "events", "--output=name", "--field-selector=involvedObject.kind=CephCluster,reason="+reason))
}

// awaitHealth waits until the table of `kubectl get cephcluster` and the verdict contain all the texts.
func (b bed) awaitHealth(t *testing.T, texts ...string) {
	t.Helper()
	eventually(t, strings.Join(texts, ", "), func() (bool, string) {
		shown := b.kubectl(t, "get", "cephcluster", "ceph") + "\n" + b.status(t, "verdict") + "\n" + b.status(t, "checks")
		for _, text := range texts {
			if !strings.Contains(shown, text) {
				return false, shown
			}
		}
		return true, shown
	})
}

// testVerdict pauses all reads and writes. Ceph then only warns about a flag, and still reports clean PGs.
func testVerdict(t *testing.T, b bed) {
	b.awaitHealth(t, "writes-work", "data-safe")
	b.ceph(t, "a", "osd", "pause")
	b.awaitHealth(t, "HEALTH_ERR", "HF-WRITES-STALLED,", ",OSDMAP_FLAGS", "writes-stalled", "data-unknown")
	b.ceph(t, "a", "osd", "unpause")
	b.awaitHealth(t, "writes-work", "data-safe")
	eventually(t, "Events for the problem and for its end", func() (bool, string) {
		return len(b.events(t, "WritesStalled")) > 0 && len(b.events(t, "ProblemCleared")) > 0, b.kubectl(t, "get", "events")
	})
	t.Log(b.kubectl(t, "get", "cephcluster", "ceph"), "\n", b.status(t, "checks"))
}
