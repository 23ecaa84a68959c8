package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

const (
	mib        = 1 << 20
	objectSize = 4 * mib  // the object size of an RBD image
	blockSize  = 64 << 10 // of one write
	deviceSize = 64 * mib
)

// testChangedBlocks takes two snapshots of a raw block device and queries the blocks that changed between them. Like a backup tool, it uses
// the official sidecar, with TLS and tokens. The sidecar must reject unauthorized callers.
func testChangedBlocks(t *testing.T, s *suite) {
	sp := s.space(t, "metadata")
	tool := sp.backupTool(t)
	volume := claim{name: "device", class: rbdClass, mode: "ReadWriteOnce", size: "64Mi", block: true}
	sp.apply(t, fmt.Sprint(volume, pod{name: "writer", claims: []claim{volume}}))
	sp.waitReady(t, "writer")

	full := []int{0, 5 * mib, 31*mib + 3*blockSize, deviceSize - blockSize}
	sp.writeBlocks(t, full)
	sp.snapshot(t, "first")
	later := []int{5 * mib, 40 * mib}
	sp.writeBlocks(t, later)
	sp.snapshot(t, "second")

	tool.assertBlocks(t, full, "-snapshot=first")
	tool.assertBlocks(t, slices.Concat(full, later), "-snapshot=second")
	tool.assertBlocks(t, later, "-snapshot=second", "-since=first")

	tool.assertRefused(t, "Unauthenticated", "-audience=https://kubernetes.default.svc")
	tool.assertRefused(t, "PermissionDenied", "-account=stranger")
	tool.assertRefused(t, "certificate signed by unknown authority", "-ca=/var/run/secrets/kubernetes.io/serviceaccount/ca.crt")
}

// writeBlocks fills a block of the device at each offset with noise.
func (sp space) writeBlocks(t *testing.T, offsets []int) {
	t.Helper()
	for _, at := range offsets {
		sp.sh(t, "writer", fmt.Sprintf("dd if=/dev/urandom of=/dev/device bs=%d seek=%d count=1 conv=fsync 2>/dev/null", blockSize, at/blockSize))
	}
}

func (sp space) snapshot(t *testing.T, name string) {
	t.Helper()
	sp.apply(t, snapshot{name: name, class: rbdClass, of: "device"}.String())
	sp.kubectl(t, "wait", "volumesnapshot/"+name, "--for=jsonpath={.status.readyToUse}=true", "--timeout=110s")
}

// backupTool is a pod whose service account has the permissions that docs/guides/kubernetes.md lists for a backup tool. It can also get
// tokens for an account that may not read snapshots.
type backupTool struct{ space }

func (sp space) backupTool(t *testing.T) backupTool {
	t.Helper()
	for _, account := range []string{"backup", "stranger"} {
		sp.kubectl(t, "create", "serviceaccount", account)
	}
	owner := "--serviceaccount=" + sp.name + ":backup"
	sp.kubectl(t, "create", "clusterrolebinding", "test-backup", "--clusterrole=holdfast-snapshot-metadata-client", owner)
	t.Cleanup(func() {
		if _, err := sp.cluster.Kubectl(context.WithoutCancel(t.Context()), "delete", "clusterrolebinding", "test-backup"); err != nil {
			t.Error(err)
		}
	})
	sp.kubectl(t, "create", "rolebinding", "backup", "--clusterrole=holdfast-snapshot-metadata-reader", owner)
	sp.kubectl(t, "create", "role", "backup-token", "--verb=create", "--resource=serviceaccounts/token", "--resource-name=backup",
		"--resource-name=stranger")
	sp.kubectl(t, "create", "rolebinding", "backup-token", "--role=backup-token", owner)

	const service = "holdfast-csi-rbd-snapshot-metadata"
	address := sp.mustKubectl(t, "--namespace", cluster.SystemNamespace, "get", "service", service, "--output", "jsonpath={.spec.clusterIP}")
	sp.apply(t, pod{
		name: "backup", account: "backup", hosts: map[string]string{service + "." + cluster.SystemNamespace + ".svc": address},
	}.String())
	sp.waitReady(t, "backup")
	return backupTool{sp}
}

// ask runs the client with default arguments, which the given arguments override. It returns the output, including the reason for a
// refusal.
func (tool backupTool) ask(t *testing.T, arguments ...string) string {
	t.Helper()
	line := append([]string{"changed-blocks", "-namespace=" + tool.name, "-account=backup", "-snapshot=second"}, arguments...)
	return tool.sh(t, "backup", strings.Join(line, " ")+" 2>&1 || true")
}

// assertBlocks fails the test unless the response covers the blocks at all offsets and touches no other object. The granularity within an
// object is up to Ceph.
func (tool backupTool) assertBlocks(t *testing.T, offsets []int, arguments ...string) {
	t.Helper()
	response := tool.ask(t, arguments...)
	var records []struct {
		Capacity int    `json:"volume_capacity_bytes"`
		Blocks   []told `json:"block_metadata"`
	}
	if err := json.Unmarshal([]byte(response), &records); err != nil {
		t.Errorf("%s: %s", arguments, response)
		return
	}
	var blocks []told
	for _, r := range records {
		if r.Capacity != deviceSize {
			t.Errorf("%s: a volume of %d bytes, want %d", arguments, r.Capacity, deviceSize)
		}
		blocks = append(blocks, r.Blocks...)
	}
	touched, want := map[int]bool{}, map[int]bool{}
	for _, b := range blocks {
		for at := b.Offset / objectSize; at*objectSize < b.Offset+b.Size; at++ {
			touched[at] = true
		}
	}
	for _, at := range offsets {
		want[at/objectSize] = true
		covered := 0
		for _, b := range blocks {
			covered += max(0, min(b.Offset+b.Size, at+blockSize)-max(b.Offset, at))
		}
		if covered != blockSize {
			t.Errorf("%s: %d bytes of the block at %d are told: %s", arguments, covered, at, response)
		}
	}
	if !maps.Equal(touched, want) {
		t.Errorf("%s: blocks of objects %v are told, written were %v",
			arguments, slices.Sorted(maps.Keys(touched)), slices.Sorted(maps.Keys(want)))
	}
}

// told is one block that the sidecar reports.
type told struct {
	Offset int `json:"byte_offset"`
	Size   int `json:"size_bytes"`
}

func (tool backupTool) assertRefused(t *testing.T, reason string, arguments ...string) {
	t.Helper()
	if response := tool.ask(t, arguments...); strings.HasPrefix(response, "[") || !strings.Contains(response, reason) {
		t.Errorf("%s: answered %q, want a refusal: %s", arguments, response, reason)
	}
}
