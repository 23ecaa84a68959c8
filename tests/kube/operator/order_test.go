package operator

import (
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestWrongOrder applies the tutorial's files backwards, and each of them twice.
func TestWrongOrder(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	must(t, b.AddDisks(t.Context(), b.NodeNames()))
	for _, name := range []string{
		"common.yaml", "csi/cephfs/kube-registry.yaml", "csi/cephfs/storageclass.yaml", "filesystem.yaml", "cluster.yaml", "operator.yaml",
	} {
		for range 2 {
			must(t, b.ApplyFile(t.Context(), name))
		}
	}
	must(t, b.TellDisks(t.Context()))
	must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())))
	b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=4m")
	b.push(t, "image")
	b.pull(t, "image")
}

// TestCeph18 follows the tutorial with an older release of Ceph.
func TestCeph18(t *testing.T) {
	tier.Long(t)
	b := newBedOf(t, 18)
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	b.push(t, "image")
	b.pull(t, "image")
}
