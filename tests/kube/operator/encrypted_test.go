package operator

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const encrypted = `
apiVersion: holdfast.io/v1alpha1
kind: CephCluster
metadata: {name: ceph, namespace: holdfast-system}
spec: {network: {connections: {encryption: {enabled: true}}}}
`

// TestEncrypted follows the tutorial with a cluster whose connections are encrypted.
func TestEncrypted(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	must(t, b.ApplyFile(t.Context(), "common.yaml"))
	b.kubectl(t, "wait", "--for=condition=Established", "--timeout=60s", "customresourcedefinition/cephclusters.holdfast.io")
	_, err := b.KubectlInput(t.Context(), strings.NewReader(encrypted), "create", "--filename=-")
	must(t, err)
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	b.push(t, "secret")
	b.pull(t, "secret")
	testBuckets(t, b)
	ceph := []string{
		"exec", "deployment/ceph-mon-a", "--container=mon", "--", "ceph", "--conf=/ceph/ceph.conf", "--name=mon.",
		"--keyring=/ceph/keys/mon.a.keyring",
	}
	if monitors := b.kubectl(t, append(ceph, "mon", "dump")...); strings.Contains(monitors, "v1:") || !strings.Contains(monitors, "v2:") {
		t.Errorf("monitors speak the older protocol: %s", monitors)
	}
	for _, option := range []string{"ms_cluster_mode", "ms_service_mode"} {
		if mode := b.kubectl(t, append(ceph, "config", "show", "osd.0", option)...); !strings.Contains(mode, "secure") ||
			strings.Contains(mode, "crc") {
			t.Errorf("%s is %s", option, mode)
		}
	}
}
