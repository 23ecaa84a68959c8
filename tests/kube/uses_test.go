package kube

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// user is a pod that uses a volume in ways other than a plain mount. It mounts a single file and a single directory of the volume, runs a
// program from it, uses another group, and has a second, ephemeral volume. The template's arguments are the pod's name, its group and the
// StorageClass.
const user = `
apiVersion: v1
kind: Pod
metadata: {name: %[1]s}
spec:
  terminationGracePeriodSeconds: 1
  securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: %[2]d, fsGroupChangePolicy: OnRootMismatch}
  initContainers:
    - name: fill
      image: %[4]s
      command: [sh, -ec, 'mkdir -p /all/dir; test -e /all/file || echo 파일 > /all/file; echo "echo ran" > /all/tool; touch /all/dir/entry']
      volumeMounts: [{name: kept, mountPath: /all}]
  containers:
    - name: main
      image: %[4]s
      command: [sh, -c, sleep 1000000]
      volumeMounts:
        - {name: kept, mountPath: /all}
        - {name: kept, mountPath: /file, subPath: file}
        - {name: kept, mountPath: /dir, subPath: dir}
        - {name: scratch, mountPath: /scratch}
  volumes:
    - {name: kept, persistentVolumeClaim: {claimName: kept}}
    - name: scratch
      ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], storageClassName: %[3]s, resources: {requests: {storage: 512Mi}}}}}
---`

func testUses(t *testing.T, s *suite) {
	for _, class := range []string{rbdClass, cephfsClass} {
		t.Run(class, func(t *testing.T) {
			if class == cephfsClass {
				tier.Long(t) // apart from the mount, this is kubelet's work and the same as with RBD
			}
			sp := s.space(t, "uses-"+class)
			kept := claim{name: "kept", class: class, mode: "ReadWriteOnce", size: "512Mi"}
			sp.apply(t, kept.String()+fmt.Sprintf(user, "first", 1000, class, cluster.BusyboxImage))
			sp.waitReady(t, "first")
			sp.sh(t, "first", "echo written > /scratch/file && cp /bin/busybox /all/ls")
			if got := sp.sh(t, "first", "cat /file; /all/ls /dir; sh /all/tool"); got != "파일\nentry\nran" {
				t.Errorf("the pod sees %q", got)
			}
			sp.deletePod(t, "first")
			sp.kubectl(t, "wait", "persistentvolumeclaim/first-scratch", "--for=delete", "--timeout=110s")

			sp.apply(t, fmt.Sprintf(user, "second", 2000, class, cluster.BusyboxImage))
			sp.waitReady(t, "second")
			if got := sp.sh(t, "second", "cat /file; stat -c %g /all /all/file"); got != "파일\n2000\n2000" {
				t.Errorf("the pod of another group sees %q", got)
			}
		})
	}
}

// testKnownSnapshot imports a pre-existing snapshot into Kubernetes by its handle.
func testKnownSnapshot(t *testing.T, s *suite) {
	sp := s.space(t, "known")
	source := claim{name: "source", class: rbdClass, mode: "ReadWriteOnce", size: "512Mi"}
	sp.apply(t, source.String()+pod{name: "writer", claims: []claim{source}}.String())
	sp.waitReady(t, "writer")
	sp.sh(t, "writer", "echo known > /source/data && sync")
	sp.apply(t, snapshot{name: "taken", class: rbdClass, of: "source"}.String())
	sp.kubectl(t, "wait", "volumesnapshot/taken", "--for=jsonpath={.status.readyToUse}=true", "--timeout=110s")
	content := sp.kubectl(t, "get", "volumesnapshot", "taken", "--output", "jsonpath={.status.boundVolumeSnapshotContentName}")
	handle := sp.kubectl(t, "get", "volumesnapshotcontent", content, "--output", "jsonpath={.status.snapshotHandle}")
	sp.apply(t, strings.NewReplacer("DRIVER", "rbd.csi.holdfast.io", "HANDLE", handle).Replace(`
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotContent
metadata: {name: known}
spec: {deletionPolicy: Retain, driver: DRIVER, source: {snapshotHandle: HANDLE}, volumeSnapshotRef: {name: known, namespace: known}}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: known}
spec: {source: {volumeSnapshotContentName: known}}
---`))
	sp.kubectl(t, "wait", "volumesnapshot/known", "--for=jsonpath={.status.readyToUse}=true", "--timeout=110s")
	restored := claim{name: "restored", class: rbdClass, mode: "ReadWriteOnce", size: "512Mi", source: "snapshot/known"}
	sp.apply(t, restored.String()+pod{name: "reader", claims: []claim{restored}}.String())
	sp.waitReady(t, "reader")
	if got := sp.sh(t, "reader", "cat /restored/data"); got != "known" {
		t.Errorf("read %q", got)
	}
	sp.kubectl(t, "delete", "volumesnapshot/known", "volumesnapshotcontent/known", "--timeout=110s")
}
