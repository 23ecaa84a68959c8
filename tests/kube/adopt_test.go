package kube

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/tests/harness/manual"
)

// legacy is a volume created by ceph-csi that contains a file.
type legacy struct {
	uuid, name, image string
	handle            volumeid.Foreign
}

// testAdopt moves a ceph-csi volume to Holdfast with the guide's exact commands. The claim must be bound before and after, a pod must find
// the data, and deleting the claim must remove the image and the journal.
func testAdopt(t *testing.T, s *suite) {
	// Create the volume first, so that its image is removed after the namespace whose pods may use it.
	v := s.newLegacy(t)
	sp := s.space(t, "adopt")
	sp.apply(t, v.manifest(sp.name))
	sp.waitBound(t)
	s.follow(t, manual.Script(t, "docs/guides/moving-from-ceph-csi.md", "Move", "kubectl get pv -o json > old.json"))
	sp.waitBound(t)
	if got := s.mustKubectl(t, "get", "persistentvolume", v.name, "--output",
		"jsonpath={.spec.csi.driver} {.spec.persistentVolumeReclaimPolicy}"); got != "rbd.csi.holdfast.io Retain" {
		t.Fatalf("the volume is of %s", got)
	}
	sp.apply(t, pod{name: "reader", claims: []claim{{name: "old"}}}.String())
	sp.waitReady(t, "reader")
	if got := sp.sh(t, "reader", "cat /old/kept && echo more > /old/more && sync && cat /old/more"); got != legacyText+"\nmore" {
		t.Errorf("the pod reads %q", got)
	}
	sp.deletePod(t, "reader")
	s.mustKubectl(t, "patch", "persistentvolume", v.name, "--patch", `{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}`)
	sp.kubectl(t, "delete", "persistentvolumeclaim", "old", "--timeout=110s")
	eventually(t, "the end of the volume", func() (bool, string) {
		left := s.mustKubectl(t, "get", "persistentvolume", v.name, "--ignore-not-found", "--output", "name")
		return left == "", left
	})
	for object := range strings.FieldsSeq(s.ceph(t, "rados", "--pool", "rbd", "ls")) {
		if strings.Contains(object, v.uuid) {
			t.Errorf("object %s is left", object)
		}
	}
	if keys := s.ceph(t, "rados", "--pool", "rbd", "listomapkeys", journal); keys != "" {
		t.Errorf("the journal has %s still", keys)
	}
}

// journal is the object in which ceph-csi lists its volumes.
const journal = "csi.volumes.default"

// legacyText is what the volume holds.
const legacyText = "written before Holdfast came"

// newLegacy creates an image with a file system, and its journal, as ceph-csi v3 does (internal/journal/voljournal.go,
// internal/rbd/rbd_journal.go).
func (s *suite) newLegacy(t *testing.T) legacy {
	t.Helper()
	const uuid = "4c0f9a86-5d3b-4f0e-9a58-2f6f1f0c7a11"
	v := legacy{uuid: uuid, name: "pvc-4c0f9a86", image: "csi-vol-" + uuid}
	v.handle = volumeid.Foreign{Cluster: s.ceph(t, "ceph", "fsid"), Location: s.poolID(t, "rbd"), UUID: uuid}
	own := "csi.volume." + uuid
	// This cleanup is for a test that fails halfway. After a successful test, only the journal is left.
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		_, _ = s.cluster.Kubectl(ctx, "delete", "persistentvolume", v.name, "--ignore-not-found", "--wait=false")
		for _, argv := range [][]string{
			{"rbd", "rm", "--no-progress", "rbd/" + v.image}, {"rados", "--pool", "rbd", "rm", own}, {"rados", "--pool", "rbd", "rm", journal},
		} {
			_, _ = s.cluster.Ceph(ctx, argv[0], argv[1:]...)
		}
	})
	dir := t.TempDir()
	disk, files := filepath.Join(dir, "disk"), filepath.Join(dir, "files")
	err := os.Mkdir(files, 0o755)
	if err == nil {
		err = os.WriteFile(filepath.Join(files, "kept"), []byte(legacyText+"\n"), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "mkfs.ext4", "-q", "-d", files, disk, "256M").CombinedOutput(); err != nil {
		t.Fatalf("mkfs.ext4: %v\n%s", err, out)
	}
	s.ceph(t, "rbd", "import", "--no-progress", "--image-feature", "layering", disk, "rbd/"+v.image)
	var info struct{ ID string }
	s.askCeph(t, &info, "rbd", "info", "rbd/"+v.image)
	for _, entry := range [][3]string{
		{journal, "csi.volume." + v.name, uuid}, {own, "csi.volname", v.name}, {own, "csi.imagename", v.image}, {own, "csi.imageid", info.ID},
		{own, "csi.volume.owner", "adopt"},
	} {
		s.ceph(t, "rados", "--pool", "rbd", "setomapval", entry[0], entry[1], entry[2])
	}
	return v
}

func (s *suite) poolID(t *testing.T, name string) int64 {
	t.Helper()
	var pools []struct {
		Num  int64  `json:"poolnum"`
		Name string `json:"poolname"`
	}
	s.askCeph(t, &pools, "ceph", "osd", "lspools")
	for _, p := range pools {
		if p.Name == name {
			return p.Num
		}
	}
	t.Fatalf("there is no pool %s: %v", name, pools)
	return 0
}

// ceph runs a Ceph tool directly against the cluster.
func (s *suite) ceph(t *testing.T, program string, arguments ...string) string {
	t.Helper()
	out, err := s.cluster.Ceph(t.Context(), program, arguments...)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// manifest returns the PersistentVolume as ceph-csi's provisioner would create it, and its claim. ceph-csi does not run in this cluster, so
// nothing deletes or attaches the volume before the move.
func (v legacy) manifest(namespace string) string {
	return fmt.Sprintf(`
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[1]s, annotations: {pv.kubernetes.io/provisioned-by: rbd.csi.ceph.com}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 256Mi}
  claimRef: {apiVersion: v1, kind: PersistentVolumeClaim, namespace: %[2]s, name: old}
  persistentVolumeReclaimPolicy: Delete
  storageClassName: csi-rbd-sc
  volumeMode: Filesystem
  csi:
    driver: rbd.csi.ceph.com
    fsType: ext4
    volumeHandle: %[3]s
    controllerExpandSecretRef: {name: csi-rbd-secret, namespace: default}
    nodeStageSecretRef: {name: csi-rbd-secret, namespace: default}
    volumeAttributes: {clusterID: %[4]q, pool: rbd, journalPool: rbd, imageFeatures: layering, imageName: %[5]s}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: old}
spec: {accessModes: [ReadWriteOnce], storageClassName: csi-rbd-sc, volumeName: %[1]s, resources: {requests: {storage: 256Mi}}}
`, v.name, namespace, v.handle, v.handle.Cluster, v.image)
}

func (sp space) waitBound(t *testing.T) {
	t.Helper()
	sp.kubectl(t, "wait", "persistentvolumeclaim/old", "--for=jsonpath={.status.phase}=Bound", "--timeout=110s")
}

// follow runs a guide's script in bash, with the cluster's kubectl.
func (s *suite) follow(t *testing.T, script string) {
	t.Helper()
	kubectl := "'" + strings.Join(s.cluster.KubectlCommand(), "' '") + "'"
	shell := exec.CommandContext(t.Context(), "bash", "-c", fmt.Sprintf("kubectl() { %s \"$@\"; }\nholdfast() { '%s' \"$@\"; }\n%s",
		kubectl, filepath.Join(s.cluster.Bin, "holdfast"), script))
	shell.Dir = t.TempDir()
	out, err := shell.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("%v\n%s", err, script)
	}
	for _, bad := range []string{"is still attached", "pods still use it", "cannot list the pods"} {
		if bytes.Contains(out, []byte(bad)) {
			t.Fatalf("the guide stops:\n%s", out)
		}
	}
}
