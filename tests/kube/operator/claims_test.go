package operator

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestClaims runs OSDs and monitors on local volumes.
func TestClaims(t *testing.T) {
	newBed(t).tell(t, []chapter{
		{"Rook's example gives a cluster with a registry", installOnClaims},
		{"the web page shows the claims", func(t *testing.T, b bed) { b.logIn(t).await(t, "disks", "osd.0", "osd.2", "ceph-main-") }},
		{"a volume with foreign data is not formatted, and gets data once it is erased", testForeignVolume},
		{"the claims survive the CephCluster", testClaimsSurvive},
	})
}

const localClass = `
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
`

const localVolume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec:
  storageClassName: local
  capacity: {storage: %d}
  accessModes: [ReadWriteOnce]
  volumeMode: %s
  local: {path: %s}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%s]}]}]}}
`

const localSize = 10 * storage.GiB

// addVolume gives a node a disk with a PersistentVolume, and returns its device.
func (b bed) addVolume(t *testing.T, node, mode string, size storage.Bytes) string {
	t.Helper()
	must(t, b.AddDisk(t.Context(), node, size))
	devices := b.DevicesOf(node)
	device := devices[len(devices)-1]
	b.apply(t, fmt.Sprintf(localVolume, filepath.Base(device), int64(size), mode, device, node))
	return device
}

func run(t *testing.T, name string, arguments ...string) string {
	t.Helper()
	result, err := command.System{}.Run(t.Context(), command.Cmd{Name: name, Args: arguments})
	must(t, err)
	return string(result.Stdout)
}

func (b bed) clusterOnClaims(t *testing.T) string {
	t.Helper()
	sample := filepath.Join(b.Repo, "pkg/kube/rook/convert/testdata/10-claims.yaml")
	converted := run(t, filepath.Join(b.Bin, "holdfast"), "convert", "-f", sample)
	return strings.Replace(converted, "\nspec:\n", "\nspec:\n  toolbox: {enabled: true}\n", 1)
}

// claims returns a field of each OSD's claims.
func (b bed) claims(t *testing.T, field string) []string {
	t.Helper()
	return strings.Fields(b.kubectl(t, "get", "pvc", "--selector=holdfast.io/device-set", "--output=jsonpath={.items[*]."+field+"}"))
}

func (b bed) killOperator(t *testing.T) {
	t.Helper()
	b.kubectl(t, "delete", "pod", "--selector=app.kubernetes.io/name=holdfast-operator", "--grace-period=0", "--force")
}

// patchSet replaces a field of the first device set.
func (b bed) patchSet(t *testing.T, path, value string) {
	t.Helper()
	b.kubectl(t, "patch", "cephcluster/ceph", "--type=json",
		`--patch=[{"op": "replace", "path": "/spec/storage/storageClassDeviceSets/0/`+path+`", "value": `+value+`}]`)
}

func (b bed) awaitIdle(t *testing.T) {
	t.Helper()
	eventually(t, "a healthy cluster without a task", func() (bool, string) {
		shown := b.status(t, "health") + b.status(t, "task")
		return shown == "HEALTH_OK", shown + b.status(t, "checks")
	})
}

// awaitBoundOSDs logs how long three OSDs take to start after their claims are bound.
func (b bed) awaitBoundOSDs(t *testing.T) {
	t.Helper()
	eventually(t, "three bound claims", func() (bool, string) {
		phases := strings.Join(b.claims(t, "status.phase"), " ")
		return phases == "Bound Bound Bound", phases + "; " + b.waits(t)
	})
	bound := time.Now()
	must(t, b.AwaitOSDs(t.Context(), 3))
	t.Logf("the OSDs were up %s after their claims were bound", time.Since(bound).Round(time.Second))
}

func installOnClaims(t *testing.T, b bed) {
	b.apply(t, localClass)
	for _, node := range b.NodeNames() {
		b.addVolume(t, node, "Block", localSize)
		b.addVolume(t, node, "Filesystem", localSize)
	}
	must(t, b.StartOperator(t.Context()))
	b.apply(t, b.clusterOnClaims(t))
	b.awaitBoundOSDs(t)
	must(t, b.ApplyFile(t.Context(), "filesystem.yaml"))
	b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=10m")
	must(t, b.ApplyFile(t.Context(), "csi/cephfs/storageclass.yaml"))
	b.push(t, "before")
	b.awaitHealth(t, "HEALTH_OK", "data-safe", "writes-work")
	for _, field := range []string{"spec.volumes[*].hostPath", "spec.containers[*].securityContext.privileged"} {
		if found := b.column(t, "holdfast.io/kind", field); found != "" {
			t.Errorf("the daemons have %s: %s", field, found)
		}
	}
}

func testForeignVolume(t *testing.T, b bed) {
	device := b.addVolume(t, cluster.NodeA, "Block", localSize)
	run(t, "mkfs.ext4", "-q", device)
	before := run(t, "head", "-c", "1M", device)
	b.patchSet(t, "count", "4")
	b.awaitWaits(t, "the volume is not empty")
	if run(t, "head", "-c", "1M", device) != before {
		t.Fatal("the volume has changed")
	}
	run(t, "blkdiscard", "--force", device)
	b.killOperator(t)
	must(t, b.AwaitOSDs(t.Context(), 4))
	b.awaitTools(t, "ceph pg ls-by-osd 3", "active+clean")
	b.awaitIdle(t)
}

func testClaimsSurvive(t *testing.T, b bed) {
	list := func() string {
		return b.kubectl(t, "get", "pvc", "--output=jsonpath={.items[*].metadata['uid', 'deletionTimestamp']}")
	}
	before, name := list(), b.claims(t, "metadata.name")[0]
	for _, object := range []string{"pvc/" + name, "secret/" + name} {
		if _, err := b.Kubectl(t.Context(), "--namespace", b.namespace, "delete", object, "--dry-run=server"); err == nil {
			t.Errorf("%s can be deleted", object)
		}
	}
	b.kubectl(t, "annotate", "cephcluster", "ceph", "holdfast.io/delete=yes")
	b.kubectl(t, "delete", "cephcluster", "ceph", "--timeout=60s")
	b.kubectl(t, "wait", "pod", "--for=delete", "--selector=holdfast.io/kind in (osd, mon)", "--timeout=110s")
	b.apply(t, b.clusterOnClaims(t)) // with the old count
	must(t, b.AwaitOSDs(t.Context(), 4))
	b.pull(t, "before")
	b.awaitStatusText(t, "plans", "shrink-main")
	if now := list(); now != before {
		t.Errorf("the claims were %s, and are %s", before, now)
	}
}
