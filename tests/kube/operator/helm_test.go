package operator

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/harness/helm"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// helm runs Helm in the operator's namespace, with values as its input.
func (b bed) helm(t *testing.T, values string, arguments ...string) {
	t.Helper()
	arguments = append(arguments, "--namespace", b.namespace, "--wait", "--timeout", patience.String())
	must(t, b.Helm(t.Context(), helm.Program(t, b.Repo), strings.NewReader(values), arguments...))
}

// helmOperator installs or upgrades the operator's chart.
func (b bed) helmOperator(t *testing.T, verb string, more ...string) {
	t.Helper()
	values, err := json.Marshal(map[string][]string{"extraArgs": {b.DisksFlag()}})
	must(t, err)
	b.helm(t, string(values), append([]string{verb, "holdfast", filepath.Join(b.Repo, "deploy/charts/holdfast"), "--values=-"}, more...)...)
}

// helmCluster installs or upgrades the cluster's chart.
func (b bed) helmCluster(t *testing.T, verb, values string, more ...string) {
	t.Helper()
	b.helm(t, values, append([]string{verb, "ceph", filepath.Join(b.Repo, "deploy/charts/holdfast-cluster"), "--values=-"}, more...)...)
}

// containers lists the running containers of Ceph's daemons and of the agents.
func (b bed) containers(t *testing.T) string {
	t.Helper()
	return b.column(t, "holdfast.io/cluster=ceph,holdfast.io/kind", "status.containerStatuses[*].containerID")
}

// TestHelm converts a Rook installation, and takes it through the life of its releases in another namespace.
func TestHelm(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	b.namespace = "storage"
	converted, err := command.System{}.Run(t.Context(), command.Cmd{
		Name: filepath.Join(b.Bin, "holdfast"), Args: []string{"convert", "--values", "--namespace=storage", "-f", "testdata/rook.yaml"},
	})
	must(t, err)
	values := string(converted.Stdout)
	b.tell(t, []chapter{
		{"helm install --wait returns when volumes work", func(t *testing.T, b bed) { testHelmInstall(t, b, values) }},
		{"helm upgrade restarts the daemons while pods write", func(t *testing.T, b bed) { testHelmUpgrade(t, b, values) }},
		{"helm uninstall and a new installation keep the data", func(t *testing.T, b bed) { testHelmReinstall(t, b, values) }},
		{"the manual's steps move a volume to another class", testMoveVolume},
	})
}

func testHelmInstall(t *testing.T, b bed, values string) {
	must(t, b.AddDisks(t.Context(), b.NodeNames()))
	b.kubectl(t, "create", "namespace", b.namespace)
	b.kubectl(t, "label", "namespace", b.namespace, "pod-security.kubernetes.io/enforce=privileged")
	b.apply(t, writers) // a GitOps tool creates claims before their class and pool exist
	b.helmOperator(t, "install")
	program, installed := helm.Program(t, b.Repo), make(chan error, 1)
	go func() {
		installed <- b.Helm(t.Context(), program, strings.NewReader(values), "install", "ceph",
			filepath.Join(b.Repo, "deploy/charts/holdfast-cluster"), "--values=-", "--namespace", b.namespace, "--wait", "--timeout=20m")
	}()
	b.kubectl(t, "wait", "--for=create", "cephcluster/ceph", "--timeout=110s")
	b.approve(t, "3 blank disks")
	must(t, <-installed)
	const ready = `jsonpath={.items[*].status.conditions[?(@.type=="Ready")].status}`
	if got := b.kubectl(t, "get", "cephcluster,cephblockpool,cephfilesystem", "--output", ready); got != "True True True" {
		t.Fatalf("Helm returned when Ready was %q", got)
	}
	b.use(t, "both", "block")
	b.writesGoOn(t, b.NodeNames()...)
}

func testHelmUpgrade(t *testing.T, b bed, values string) {
	must(t, b.AddImageOf(t.Context(), "next", b.Bin))
	before, starts := b.synced(t), b.osdStarts(t)
	b.helmOperator(t, "upgrade", "--set=image.tag=next")
	b.helmCluster(t, "upgrade", values, "--set=toolbox.enabled=true")
	eventually(t, "the new image in all daemons", func() (bool, string) {
		images := b.column(t, "holdfast.io/cluster=ceph,holdfast.io/kind", "spec.containers[*].image")
		return !strings.Contains(images, "holdfast:dev") && b.status(t, "task") == "" && b.status(t, "osds") == "3/3", images
	})
	if maps.Equal(starts, b.osdStarts(t)) {
		t.Errorf("the OSDs have not restarted: %v", starts)
	}
	b.stillWrites(t, "both")
	b.writesGoOn(t, b.NodeNames()...)
	b.nothingIsLost(t, before)
}

func testHelmReinstall(t *testing.T, b bed, values string) {
	fsid, before, starts := b.status(t, "fsid"), b.synced(t), b.osdStarts(t)
	b.helm(t, "", "uninstall", "ceph", "holdfast")
	b.kubectl(t, "wait", "pod", "--for=delete", "--selector=app.kubernetes.io/name=holdfast-operator", "--timeout=110s")
	b.stillWrites(t, "both")
	if _, err := b.Kubectl(t.Context(), "delete", "namespace", b.namespace, "--dry-run=server"); err == nil {
		t.Error("without the charts, nothing protects the keys")
	}
	b.helmOperator(t, "install", "--set=image.tag=next")
	b.helmCluster(t, "install", values, "--set=toolbox.enabled=true")
	b.kubectl(t, "delete", "pod", "--namespace=default", "--selector=app=writer", "--timeout=110s") // new pods mount the volume again
	b.writesGoOn(t, b.NodeNames()...)
	b.nothingIsLost(t, before)
	b.use(t, "later", "block")
	if now := b.status(t, "fsid"); now != fsid || !maps.Equal(starts, b.osdStarts(t)) {
		t.Errorf("the cluster was %s with the OSDs %v, and is %s with %v", fsid, starts, now, b.osdStarts(t))
	}
}

// TestMoveToHelm follows docs/guides/helm.md from an installation by kubectl to the charts.
func TestMoveToHelm(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	must(t, b.Tutorial(t.Context(), []string{cluster.NodeA, cluster.NodeB}, t.Logf))
	b.startWriters(t)
	before := b.containers(t)
	const values = "{cephClusterSpec: {storage: {match: size=100GB..}}, cephFileSystems: [{name: cephfs, storageClass: {enabled: true}}]}"
	b.helmOperator(t, "install", "--take-ownership", "--server-side=false")
	b.helmCluster(t, "install", values, "--take-ownership", "--server-side=false")
	b.helmCluster(t, "upgrade", values, "--set=toolbox.enabled=true") // once the toolbox runs, the operator has acted on Helm's objects
	b.kubectl(t, "wait", "deployment/ceph-tools", "--for=condition=Available", "--timeout=110s")
	b.writesGoOn(t, b.NodeNames()...)
	now := b.containers(t)
	for container := range strings.FieldsSeq(before) {
		if !strings.Contains(now, container) {
			t.Errorf("the container %s has stopped", container)
		}
	}
}
