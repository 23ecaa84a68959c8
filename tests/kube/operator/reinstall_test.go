package operator

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// kept lists the objects that a cluster needs in addition to its disks and monitor directories.
var kept = []string{"secret/ceph-identity", "configmap/ceph-monitors"}

// TestReinstall creates a cluster on nodes that already had one, and then returns to the first cluster.
func TestReinstall(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	var old string
	saved := map[string]string{}
	b.tell(t, []chapter{
		{"a cluster with an image in its registry", func(t *testing.T, b bed) {
			must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
			b.push(t, "old")
			old = b.status(t, "fsid")
			for _, name := range kept {
				saved[name] = b.kubectl(t, "get", name, "--output=yaml")
			}
		}},
		{"a new cluster leaves the old one's disks alone, and says so", func(t *testing.T, b bed) {
			b.forget(t)
			must(t, b.ApplyFile(t.Context(), "cluster.yaml"))
			eventually(t, "a word on every disk with an OSD of the old cluster", func() (bool, string) {
				var now v1alpha1.CephCluster
				must(t, json.Unmarshal([]byte(b.kubectl(t, "get", "cephcluster", "ceph", "--output=json")), &now))
				said := 0
				for _, d := range now.Status.DisksLeft {
					if strings.Contains(d.Why, old) {
						said++
					}
				}
				waits := ""
				if ready := meta.FindStatusCondition(now.Status.Conditions, v1alpha1.Ready); ready != nil {
					waits = ready.Message
				}
				return said == len(b.NodeNames()) && strings.Contains(waits, old), fmt.Sprintf("waits for %q; left %+v", waits, now.Status.DisksLeft)
			})
			if now, osds := b.status(t, "fsid"), b.status(t, "osds"); now == old || osds != "0/0" {
				t.Errorf("the new cluster is %s with %s OSDs, and the old one was %s", now, osds, old)
			}
		}},
		{"the new cluster has a file system on a new disk", func(t *testing.T, b bed) {
			b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready=false", "--timeout=2m")
			must(t, b.AddDisks(t.Context(), []string{cluster.NodeA}))
			must(t, b.TellDisks(t.Context()))
			must(t, b.AwaitOSDs(t.Context(), 1))
			b.kubectl(t, "wait", "cephfilesystem/cephfs", "--for=condition=Ready", "--timeout=4m")
		}},
		{"the saved Secret and ConfigMap bring the old cluster back", func(t *testing.T, b bed) {
			b.forget(t)
			for _, name := range kept {
				_, err := b.KubectlInput(t.Context(), strings.NewReader(saved[name]), "apply", "--filename=-")
				must(t, err)
			}
			must(t, b.ApplyFile(t.Context(), "cluster.yaml"))
			must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())))
			if now := b.status(t, "fsid"); now != old {
				t.Errorf("the cluster is %s and was %s", now, old)
			}
			eventually(t, "the old image, by a registry that has waited for its volume all the time", func() (bool, string) {
				replicas, err := b.RegistryAddresses(t.Context())
				must(t, err)
				_, _, err = replicas[0].Pull(t.Context(), "life/old", "1")
				return err == nil, fmt.Sprint(err)
			})
			b.pull(t, "old")
			b.push(t, "new")
			b.startWriters(t) // on a new volume
		}},
		{"keys that are deleted under their cluster stay, and the status says so", func(t *testing.T, b bed) {
			b.kubectl(t, "annotate", "secret/ceph-identity", "holdfast.io/delete=yes")
			b.kubectl(t, "delete", "secret/ceph-identity", "--wait=false")
			eventually(t, "a warning", func() (bool, string) {
				task := b.status(t, "task")
				return strings.Contains(task, "will be deleted together with this CephCluster"), task
			})
		}},
	})
}

// forget deletes a cluster and all of its Kubernetes objects.
func (b bed) forget(t *testing.T) {
	t.Helper()
	for _, name := range append([]string{"cephcluster/ceph"}, kept...) {
		b.kubectl(t, "annotate", "--overwrite", name, "holdfast.io/delete=yes")
		b.kubectl(t, "delete", name, "--wait=false")
		b.kubectl(t, "wait", name, "--for=delete", "--timeout=60s")
		if name == "cephcluster/ceph" {
			b.kubectl(t, "wait", "pod", "--for=delete", "--selector=holdfast.io/cluster=ceph,holdfast.io/kind!=mds", "--timeout=110s")
		}
	}
}
