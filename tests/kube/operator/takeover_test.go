package operator

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// both is a manifest with an RBD claim, a CephFS claim, and a pod that writes to them as long as nothing fails. NAME stands for the pod's
// name, and CLASS for the RBD volume's StorageClass.
const both = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: NAME-rbd}
spec: {accessModes: [ReadWriteOnce], storageClassName: CLASS, resources: {requests: {storage: 512Mi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: NAME-cephfs}
spec: {accessModes: [ReadWriteMany], storageClassName: holdfast-cephfs, resources: {requests: {storage: 512Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: NAME}
spec:
  nodeSelector: {kubernetes.io/hostname: ` + cluster.NodeA + `}
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: ` + cluster.BusyboxImage + `
      command: [sh, -ec]
      args:
        - |
          mounts() { grep -E ' /(rbd|cephfs) ' /proc/self/mountinfo; }
          before=$(mounts)
          n=0
          while true; do
            n=$((n + 1))
            for v in /rbd /cephfs; do
              echo $n > $v/n
              sync $v/n
              test "$(cat $v/n)" = $n
            done
            test "$(mounts)" = "$before"
            echo $n
            usleep 50000
          done
      volumeMounts: [{name: rbd, mountPath: /rbd}, {name: cephfs, mountPath: /cephfs}]
  volumes:
    - {name: rbd, persistentVolumeClaim: {claimName: NAME-rbd}}
    - {name: cephfs, persistentVolumeClaim: {claimName: NAME-cephfs}}
`

// TestTakeover installs the released CSI services, with that version's files and programs, for a Ceph cluster outside Kubernetes. The
// operator then takes over these services while a pod writes.
func TestTakeover(t *testing.T) {
	tier.Long(t)
	b := start(t, cluster.Config{Nodes: 2})
	b.tell(t, []chapter{
		{"the released version serves a pod", testReleased},
		{"today's files can be applied over its own", testAppliedOver},
		{"the operator takes the services over, and the pod's mounts stay", testTakenOver},
		{"a Ceph cluster of the nodes' disks takes the agents' place, and serves claims beside the other one", testBeside},
		{"volumes go", testAfterwards},
	})
}

func testReleased(t *testing.T, b bed) {
	dir, bin := t.TempDir(), t.TempDir()
	released.Files(t, released.Commit, dir, "deploy")
	// The released version had no operator.
	for program, from := range map[string]string{
		"holdfast": released.Programs(t), "holdfastd": released.Programs(t), "holdfast-operator": b.Bin,
	} {
		must(t, os.Symlink(filepath.Join(from, program), filepath.Join(bin, program)))
	}
	must(t, b.AddReleasedImages(t.Context(), bin))
	must(t, b.DeployOther(t.Context(), dir, "released"))
	agents, err := os.ReadFile(filepath.Join(dir, "deploy", "node", "agent.yaml"))
	must(t, err)
	b.apply(t, strings.ReplaceAll(string(agents), "holdfast:dev", "holdfast:released"))
	b.kubectl(t, "label", "nodes", "--all", "holdfast.io/disks=true")
	b.kubectl(t, "rollout", "status", "daemonset/holdfast-agent", "--timeout=110s")
	b.use(t, "writer", "holdfast-rbd")
}

func (b bed) apply(t *testing.T, objects string) {
	t.Helper()
	_, err := b.KubectlInput(t.Context(), strings.NewReader(objects), "apply", "--filename", "-")
	must(t, err)
}

// use creates claims and a pod that writes to them, and waits until the pod has written. class is the StorageClass of its RBD volume.
func (b bed) use(t *testing.T, pod, class string) {
	t.Helper()
	b.apply(t, strings.NewReplacer("NAME", pod, "CLASS", class).Replace(both))
	b.stillWrites(t, pod)
}

// stillWrites fails the test if a pod has had an error or its mounts have changed, and waits for its next write.
func (b bed) stillWrites(t *testing.T, pod string) {
	t.Helper()
	first := ""
	eventually(t, "what "+pod+" writes", func() (bool, string) {
		phase := b.kubectl(t, "get", "pod", pod, "--namespace=default", "--output=jsonpath={.status.phase}")
		if phase == "Failed" {
			t.Fatalf("%s had an error: %s", pod, b.kubectl(t, "logs", pod, "--namespace=default", "--tail=5"))
		}
		if phase != "Running" {
			return false, phase
		}
		now := b.kubectl(t, "logs", pod, "--namespace=default", "--tail=1")
		if first == "" {
			first = now
		}
		return now != first, now
	})
}

// testAppliedOver checks with a server-side dry run that the current manifests can be applied over the existing objects.
func testAppliedOver(t *testing.T, b bed) {
	b.kubectl(t, "apply", "--dry-run=server", "--kustomize", filepath.Join(b.Repo, "deploy"))
}

func testTakenOver(t *testing.T, b bed) {
	attachers := func() string {
		return b.kubectl(t, "get", "pods", "--selector=app.kubernetes.io/name=holdfast-csi-attach", "--output",
			`jsonpath={range .items[*]}{.metadata.uid} {.status.containerStatuses[0].restartCount} {end}`)
	}
	before := attachers()
	for _, name := range []string{"common.yaml", "operator.yaml"} {
		must(t, b.ApplyFile(t.Context(), name))
	}
	eventually(t, "the operator's label on all CSI services", func() (bool, string) {
		all := b.kubectl(t, "get", "deployments,daemonsets", "--selector=app.kubernetes.io/managed-by=holdfast-operator", "--output=name")
		return len(strings.Fields(all)) == 4, all
	})
	must(t, b.AwaitCSI(t.Context()))
	eventually(t, "services of today alone", func() (bool, string) { // the replaced pods may still be terminating
		images := b.kubectl(t, "get", "pods", "--selector=app.kubernetes.io/name in (holdfast-csi-node, holdfast-csi-rbd, holdfast-csi-cephfs)",
			"--output", `jsonpath={.items[*].spec.containers[?(@.name=="csi")].image}`)
		return strings.Contains(images, "holdfast:dev") && !strings.Contains(images, "released"), images
	})
	b.stillWrites(t, "writer")
	if now := attachers(); now != before {
		t.Errorf("what keeps mounts was %s, and is %s", before, now)
	}
}

func testBeside(t *testing.T, b bed) {
	b.use(t, "another", "holdfast-rbd")
	must(t, b.AddDisks(t.Context(), b.NodeNames()))
	must(t, b.TellDisks(t.Context()))
	file := func(name string, changes ...string) {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(b.Repo, "deploy", name))
		must(t, err)
		b.apply(t, strings.NewReplacer(changes...).Replace(string(text)))
	}
	file("cluster.yaml", "count: 3", "count: 1")
	must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())))
	if agents := b.kubectl(t, "get", "daemonsets", "--selector=app.kubernetes.io/name=holdfast-agent",
		"--output=name"); slices.Contains(strings.Fields(agents), "daemonset.apps/holdfast-agent") {
		t.Errorf("a node has two agents: %s", agents)
	}
	file("blockpool.yaml")
	b.kubectl(t, "wait", "cephblockpool/rbd", "--for=condition=Ready", "--timeout=4m")
	file("csi/rbd/storageclass.yaml", "name: holdfast-rbd}", "name: own-rbd}", "pool: rbd", "pool: rbd\n  clusterID: "+b.status(t, "fsid"))
	b.use(t, "beside", "own-rbd")
	for _, pod := range []string{"writer", "another"} {
		b.stillWrites(t, pod)
	}
	b.use(t, "last", "holdfast-rbd")
}

func testAfterwards(t *testing.T, b bed) {
	for _, pod := range []string{"writer", "another", "beside", "last"} {
		b.kubectl(t, "delete", "--namespace=default", "--timeout=110s", "pod/"+pod, "persistentvolumeclaim/"+pod+"-rbd",
			"persistentvolumeclaim/"+pod+"-cephfs")
	}
	eventually(t, "the end of all volumes", func() (bool, string) {
		left := b.kubectl(t, "get", "persistentvolumes,volumeattachments", "--output=name")
		return left == "", left
	})
}
