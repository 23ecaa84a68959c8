package operator

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestLostMonitors deletes monitor stores and has the operator restore them with one command.
func TestLostMonitors(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	b.tell(t, []chapter{
		{"a cluster with an image in its registry", func(t *testing.T, b bed) {
			must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
			b.push(t, "before")
			b.startWriters(t)
		}},
		{"two of three monitors lose their stores", func(t *testing.T, b bed) {
			before := b.synced(t)
			b.loseStores(t, cluster.NodeA, cluster.NodeC)
			b.restoreMonitors(t, "continues as the only monitor")
			b.isBack(t)
			b.nothingIsLost(t, before)
		}},
		{"all monitors lose their stores", func(t *testing.T, b bed) {
			before := b.synced(t)
			b.loseStores(t, b.NodeNames()...)
			b.restoreMonitors(t, "rebuilt from the OSDs")
			b.mountAnew(t)
			b.isBack(t)
			b.nothingIsLost(t, before)
		}},
	})
}

// TestLostKubernetes moves the nodes to a new, empty Kubernetes twice: first with the files that the old Kubernetes cluster left in the
// nodes' directories, then without those files.
func TestLostKubernetes(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	var fsid string
	b.tell(t, []chapter{
		{"a cluster with an image in its registry", func(t *testing.T, b bed) {
			must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
			b.push(t, "before")
			b.startWriters(t)
			fsid = b.status(t, "fsid")
		}},
		{"Kubernetes is lost", func(t *testing.T, b bed) {
			before := b.synced(t)
			must(t, b.ReplaceKubernetes(t.Context()))
			b.adopt(t, fsid)
			b.volumesAreBack(t, before)
		}},
		{"Kubernetes is lost, and the nodes are installed anew", func(t *testing.T, b bed) {
			before := b.synced(t)
			for _, node := range b.NodeNames() {
				b.kubectl(t, "exec", "daemonset/ceph-agent-"+node, "--", "sh", "-c", "rm -rf /var/lib/holdfast/"+fsid)
			}
			must(t, b.ReplaceKubernetes(t.Context()))
			b.adopt(t, fsid, "rebuilt from the OSDs")
			b.volumesAreBack(t, before)
		}},
	})
}

// adopt repeats the first installation of Holdfast, but sets spec.adopt to the given fsid. The messages are the texts expected in the
// approval requests, if any.
func (b bed) adopt(t *testing.T, fsid string, messages ...string) {
	t.Helper()
	must(t, b.StartOperator(t.Context()))
	file, err := os.ReadFile(filepath.Join(b.Repo, "deploy", "cluster.yaml"))
	must(t, err)
	_, err = b.KubectlInput(t.Context(), strings.NewReader(strings.Replace(string(file), "\nspec:\n", "\nspec:\n  adopt: "+fsid+"\n", 1)),
		"apply", "--filename=-")
	must(t, err)
	for _, part := range messages {
		b.consent(t, part)
	}
	must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())))
	if now := b.status(t, "fsid"); now != fsid {
		t.Errorf("the cluster is %s and was %s", now, fsid)
	}
}

// volumesAreBack registers the volumes with Kubernetes and checks their content.
func (b bed) volumesAreBack(t *testing.T, before map[string]int) {
	t.Helper()
	must(t, b.ApplyFile(t.Context(), "filesystem.yaml"))
	b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=10m")
	must(t, b.ApplyFile(t.Context(), "csi/cephfs/storageclass.yaml"))
	b.kubectl(t, "rollout", "status", "deployment/holdfast-csi-cephfs", "--timeout=110s")
	manifest := b.kubectl(t, "exec", "deployment/holdfast-csi-cephfs", "--container=csi", "--", "holdfast", "volume", "manifest",
		"--admin-socket=/csi/admin.sock")
	_, err := b.KubectlInput(t.Context(), strings.NewReader(manifest), "apply", "--filename=-")
	must(t, err)
	b.pull(t, "before")
	b.startWriters(t)
	b.nothingIsLost(t, before)
}

// loseStores removes the monitor directories on some nodes and restarts the monitor pods.
func (b bed) loseStores(t *testing.T, nodes ...string) {
	t.Helper()
	for _, node := range nodes {
		b.kubectl(t, "exec", "daemonset/ceph-agent-"+node, "--", "sh", "-c",
			"rm -r /var/lib/holdfast/*/mon.*/store.db /var/lib/holdfast/*/mon.*/holdfast-made")
	}
	b.kubectl(t, "delete", "pod", "--selector=holdfast.io/kind=mon", "--grace-period=1")
	eventually(t, "the loss of the quorum", func() (bool, string) {
		waits := b.waits(t)
		return strings.Contains(waits, "holdfast.io/restore=monitors"), waits
	})
}

// waits returns the message of the cluster's Ready condition.
func (b bed) waits(t *testing.T) string {
	t.Helper()
	return b.kubectl(t, "get", "cephcluster", "ceph", "--output", `jsonpath={.status.conditions[?(@.type=="Ready")].message}`)
}

// restoreMonitors restores the monitors as the cluster's status instructs.
func (b bed) restoreMonitors(t *testing.T, message string) {
	t.Helper()
	b.kubectl(t, "annotate", "cephcluster", "ceph", "holdfast.io/restore=monitors")
	b.consent(t, message)
}

// consent kills the operator and runs the approval command that the cluster's status shows.
func (b bed) consent(t *testing.T, message string) {
	t.Helper()
	var command string
	eventually(t, "a question", func() (bool, string) {
		waits := b.waits(t)
		_, after, requested := strings.Cut(waits, "your approval: ")
		if i := strings.Index(after, "kubectl "); i >= 0 {
			command = after[i:]
		}
		return requested && strings.Contains(after, message), waits
	})
	t.Log(b.waits(t))
	b.kubectl(t, "delete", "pod", "--selector=app.kubernetes.io/name=holdfast-operator", "--grace-period=0", "--force")
	_, err := b.Kubectl(t.Context(), strings.Fields(command)[1:]...)
	must(t, err)
}

func (b bed) hasMonitors(t *testing.T) {
	t.Helper()
	eventually(t, "a quorum of three monitors", func() (bool, string) {
		seen := b.status(t, "mons") + " monitors; " + b.waits(t)
		return strings.HasPrefix(seen, "3/3"), seen
	})
	must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())))
}

// mountAnew restarts all pods with volumes, as the manual requires after the monitors were rebuilt.
func (b bed) mountAnew(t *testing.T) {
	t.Helper()
	b.hasMonitors(t)
	b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=10m")
	b.kubectl(t, "scale", "--namespace=kube-registry", "deployment/kube-registry", "--replicas=0")
	b.kubectl(t, "delete", "--namespace=default", "daemonset/writer", "--timeout=110s")
	b.kubectl(t, "delete", "pod", "--selector=app.kubernetes.io/name=holdfast-csi-attach", "--timeout=110s")
	b.kubectl(t, "wait", "pod", "--for=delete", "--namespace=default", "--selector=app=writer", "--timeout=110s")
	b.kubectl(t, "wait", "pod", "--for=delete", "--namespace=kube-registry", "--all", "--timeout=110s")
	b.kubectl(t, "scale", "--namespace=kube-registry", "deployment/kube-registry", "--replicas=3")
	b.kubectl(t, "rollout", "status", "--namespace=kube-registry", "deployment/kube-registry", "--timeout=10m")
	b.startWriters(t)
}

// isBack waits until all monitors and OSDs are running, and checks the data.
func (b bed) isBack(t *testing.T) {
	t.Helper()
	b.hasMonitors(t)
	if left := b.kubectl(t, "get", "deployments,secrets", "--selector=holdfast.io/kind=rescue", "--output=name"); left != "" {
		t.Errorf("what looked for stores is still there: %s", left)
	}
	if left := b.kubectl(t, "get", "cephcluster", "ceph", "--output", "jsonpath={.metadata.annotations}"); strings.Contains(left,
		"holdfast.io/restore") {
		t.Errorf("the wish is still there: %s", left)
	}
	b.pull(t, "before")
	b.writesGoOn(t, b.NodeNames()...)
	b.push(t, fmt.Sprintf("after-%d", len(b.synced(t))))
}
