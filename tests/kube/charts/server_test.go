package charts

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	csiobjects "github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/apiserver"
)

const asOperator = "--as=system:serviceaccount:storage:holdfast-operator"

const snapshotClass = "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {name: holdfast-rbd}, " +
	"deletionPolicy: Delete, driver: %s}"

type server struct{ *apiserver.Server }

// TestOnAnAPIServer runs dependent cases: each continues from the state that the previous one left.
func TestOnAnAPIServer(t *testing.T) {
	tier.System(t)
	s := server{must(apiserver.Start(t.Context(), t.TempDir(), slog.New(slog.NewTextHandler(t.Output(), nil))))(t)}
	defer s.Stop()
	for _, c := range []struct {
		name string
		run  func(*testing.T, server)
	}{
		{"kubectl delete -k keeps the passphrase", testPassphraseSurvives},
		{"Kustomize installs into another namespace", testKustomize},
		{"the policies refuse there", testPolicies},
		{"converted files are accepted", testConverted},
		{"Helm takes the objects over and changes no spec", testTakeOver},
		{"the policies still refuse", testPolicies},
		{"helm uninstall keeps what data depends on", testUninstall},
		{"a takeover with default values leaves further disks to an approval", testTakeOverWithDefaults},
	} {
		if !t.Run(c.name, func(t *testing.T) { c.run(t, s) }) {
			return
		}
	}
}

func (s server) kubectl(t *testing.T, stdin string, arguments ...string) string {
	t.Helper()
	return must(s.Kubectl(t.Context(), stdin, arguments...))(t)
}

func (s server) helm(t *testing.T, values string, arguments ...string) {
	t.Helper()
	must(runHelm(t, values, append(arguments, "--namespace=storage", "--kubeconfig", s.Kubeconfig)...))(t)
}

// kustomize builds files of deploy/ for the namespace storage, as docs/guides/helm.md describes.
func (s server) kustomize(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "deploy"), os.DirFS(repo+"/deploy")); err != nil {
		t.Fatal(err)
	}
	text := "namespace: storage\ncomponents: [deploy/any-namespace]\nresources: [deploy/" + strings.Join(files, ", deploy/") + "]\n"
	if err := os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	built := s.kubectl(t, "", "kustomize", dir)
	for line := range strings.Lines(built) {
		if strings.Contains(line, deploy.Namespace) {
			t.Errorf("Kustomize has left %q", line)
		}
	}
	return built
}

func testPassphraseSurvives(t *testing.T, s server) {
	const secret = "holdfast-csi-rbd-provisioner"
	own, remove := "--namespace="+deploy.Namespace, []string{"delete", "namespace", deploy.Namespace}
	s.kubectl(t, "", "apply", "--filename", repo+"/deploy/snapshots/crd")
	s.kubectl(t, "", "wait", "--for=condition=Established", "--timeout=60s", "customresourcedefinitions", "--all")
	s.kubectl(t, "", "apply", "--kustomize", repo+"/deploy")
	s.kubectl(t, "", own, "create", "secret", "generic", secret, "--from-literal=encryptionPassphrase=own")
	s.expect(t, "has the passphrase", "", remove...)
	s.kubectl(t, "", "annotate", "namespace", deploy.Namespace, "holdfast.io/delete=yes")
	s.expect(t, "", "", remove...)
	s.kubectl(t, "", "annotate", "namespace", deploy.Namespace, "holdfast.io/delete-")
	s.kubectl(t, "", own, "patch", "secret", secret, `--patch={"data": {"encryptionPassphrase": null}}`)
	s.expect(t, "", "", remove...)
	s.kubectl(t, "", own, "patch", "secret", secret, `--patch={"stringData": {"encryptionPassphrase": "own"}}`)
	s.expect(t, "has the passphrase", "", remove...)

	withSecrets := string(must(csiobjects.Manifest(nil))(t))
	s.kubectl(t, withSecrets, "apply", "--filename=-")
	for range 2 {
		_, err := s.Kubectl(t.Context(), "", "delete", "--kustomize", repo+"/deploy", "--wait=false")
		if !strings.Contains(fmt.Sprint(err), "has the passphrase") {
			t.Errorf("kubectl does not report that it kept the namespace: %v", err)
		}
		s.expect(t, "holdfast-keep-passphrase-with-secrets", "", remove...)
	}
	s.kubectl(t, withSecrets, "delete", "--filename=-")
	if phase := s.kubectl(t, "", "get", "namespace", deploy.Namespace, "--output=jsonpath={.status.phase}"); phase != "Active" {
		t.Errorf("the namespace is %s", phase)
	}
	if left := s.kubectl(t, "", own, "get", "deployments,daemonsets,csidrivers", "--output=name"); left != "" {
		t.Errorf("kubectl has left %s", left)
	}
}

func testKustomize(t *testing.T, s server) {
	s.kubectl(t, s.kustomize(t, "common.yaml", "operator.yaml"), "apply", "--filename=-")
	s.kubectl(t, "", "apply", "--filename", repo+"/deploy/snapshots/crd")
	s.installGatewayAPI(t)
	s.kubectl(t, "", "wait", "--for=condition=Established", "--timeout=60s", "customresourcedefinitions", "--all")
	s.kustomize(t, ".") // the CSI services alone
	s.kustomize(t, "csi/group-snapshots/classes.yaml", "network-policies.yaml", "monitoring/podmonitor.yaml", "preflight.yaml")
	s.kubectl(t, "{apiVersion: v1, kind: Node, metadata: {name: n1}}", "create", "--filename=-")
	s.expect(t, "", fmt.Sprintf(snapshotClass, "rbd.csi.holdfast.io"), asOperator, "create", "--filename=-")
	for _, verb := range []string{"apply", "delete"} { // the manual's commands to install beside Rook, and to uninstall
		changed := s.kubectl(t, s.kustomize(t, "common.yaml", "operator.yaml"), verb, "--filename=-", "--selector=!holdfast.io/shared",
			"--dry-run=client")
		if strings.Contains(changed, "objectbucketclaims") || !strings.Contains(changed, "cephclusters.holdfast.io") {
			t.Errorf("kubectl %s changes:\n%s", verb, changed)
		}
	}
}

// installGatewayAPI creates the CRDs of the oldest release that has version v1 of BackendTLSPolicy.
func (s server) installGatewayAPI(t *testing.T) {
	t.Helper()
	result := must(command.System{}.Run(t.Context(), command.Cmd{
		Name: "go", Args: []string{"-C", t.TempDir(), "mod", "download", "-json", "sigs.k8s.io/gateway-api@v1.4.1"},
	}))(t)
	var module struct{ Dir string }
	if err := json.Unmarshal(result.Stdout, &module); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"httproutes", "backendtlspolicies"} {
		s.kubectl(t, "", "create", "--filename", module.Dir+"/config/crd/standard/gateway.networking.k8s.io_"+kind+".yaml")
	}
}

// expect waits until a dry run fails with a message that contains want, or succeeds if want is empty. The API server loads policies and
// roles asynchronously.
func (s server) expect(t *testing.T, want, stdin string, arguments ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var last error
	if wait.Until(ctx, 300*time.Millisecond, func() (bool, error) {
		_, last = s.Kubectl(t.Context(), stdin, append(arguments, "--dry-run=server")...)
		return (last == nil) == (want == "") && strings.Contains(fmt.Sprint(last), want), nil
	}) != nil {
		t.Errorf("kubectl %v: want the error %q, got %v", arguments, want, last)
	}
}

func testPolicies(t *testing.T, s server) {
	s.expect(t, "holdfast-taints", "", asOperator, "label", "node", "n1", "a=b")
	s.expect(t, "", "", asOperator, "taint", "node", "n1", "node.kubernetes.io/out-of-service=holdfast:NoExecute")
	s.expect(t, "", "", asOperator, "taint", "node", "n1", "holdfast.io/failover:NoSchedule", "holdfast.io/repair:NoSchedule")
	s.expect(t, "holdfast-taints", "", asOperator, "taint", "node", "n1", "holdfast.io/failover:NoExecute")
	const ours, theirs = `"kubernetes.io/csi/rbd.csi.holdfast.io^a"`, `"kubernetes.io/csi/rbd.csi.ceph.com^a"`
	setStatus := func(fields string) []string {
		return []string{"patch", "node", "n1", "--subresource=status", "--type=merge", "--patch", `{"status": {` + fields + `}}`}
	}
	s.kubectl(t, "", setStatus(`"volumesInUse": [`+ours+","+theirs+"]")...)
	s.expect(t, "", "", append(setStatus(`"volumesInUse": [`+theirs+"]"), asOperator)...)
	s.expect(t, "status.volumesInUse", "", append(setStatus(`"volumesInUse": [`+ours+"]"), asOperator)...)
	s.expect(t, "status.volumesInUse", "", append(setStatus(`"addresses": [{"type": "InternalIP", "address": "10.0.0.1"}]`), asOperator)...)
	s.kubectl(t, "{apiVersion: v1, kind: ServiceAccount, metadata: {name: bare}}", "--namespace=default", "create", "--filename=-")
	s.kubectl(t, "{apiVersion: v1, kind: Pod, metadata: {name: bare}, spec: {serviceAccountName: bare, containers: [{name: a, image: a}]}}",
		"--namespace=default", "create", "--filename=-")
	s.expect(t, "holdfast-pods", "", asOperator, "--namespace=default", "delete", "pod", "bare")
	s.expect(t, "holdfast-taints", "", asOperator, "annotate", "node", "n1", "a=b")
	s.expect(t, "", "", asOperator, "annotate", "node", "n1", "karpenter.sh/do-not-repair=true", "holdfast.io/pinned-by=storage/ceph")
	s.expect(t, "holdfast-claims", "", asOperator, "--namespace=default", "create", "secret", "generic", "a")
	s.expect(t, "", "", asOperator, "--namespace=storage", "create", "secret", "generic", "a")
	s.expect(t, "", "", asOperator, "annotate", "namespace", "storage", "a=b")
	s.expect(t, "Forbidden", "", asOperator, "annotate", "namespace", "default", "a=b")
	s.expect(t, "holdfast-backup-objects", fmt.Sprintf(snapshotClass, "rbd.csi.ceph.com"), asOperator, "create", "--filename=-")
	const pool = "{apiVersion: holdfast.io/v1alpha1, kind: CephBlockPool, metadata: {name: a}, spec: {}}"
	s.expect(t, "watches only its own namespace", pool, "--namespace=default", "create", "--filename=-")
	s.expect(t, "", pool, "--namespace=storage", "create", "--filename=-")

	const secret = "{apiVersion: v1, kind: Secret, metadata: {name: holdfast-csi-rbd-node, labels: {holdfast.io/cluster: ceph}}, " +
		"stringData: {encryptionPassphrase: own}}"
	s.kubectl(t, secret, "--namespace=storage", "create", "--filename=-")
	defer s.kubectl(t, secret, "--namespace=storage", "delete", "--filename=-")
	set := func(key string) []string {
		return []string{"--namespace=storage", "patch", "secret", "holdfast-csi-rbd-node", `--patch={"stringData": {"` + key + `": "new"}}`}
	}
	s.expect(t, "holdfast-passphrase", "", set("encryptionPassphrase")...)
	s.expect(t, "", "", set("encryptionPassphraseOld")...)
	s.expect(t, "", "", append(set("encryptionPassphrase"), asOperator)...)
	testRetainedVolumes(t, s)
}

// The operator may undo only its own Retain, and only in its namespace.
func testRetainedVolumes(t *testing.T, s server) {
	const (
		volume = "{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s}, spec: {capacity: {storage: 1Gi}, " +
			"accessModes: [ReadWriteOnce], csi: {driver: cloud, volumeHandle: a}, persistentVolumeReclaimPolicy: %s, " +
			"claimRef: {namespace: %s, name: a}}}"
		patch  = `--patch={"metadata": {"labels": {"holdfast.io/retained-for": %s}}, "spec": {"persistentVolumeReclaimPolicy": %q}}`
		denied = "holdfast-backup-volumes"
	)
	retain, release := fmt.Sprintf(patch, `"uuid"`, "Retain"), fmt.Sprintf(patch, "null", "Delete")
	for _, c := range []struct{ name, policy, namespace, refusal string }{
		{"osd", "Delete", "storage", ""}, {"kept", "Retain", "storage", denied}, {"other", "Delete", "default", denied},
	} {
		c.name += "-" + strings.ToLower(rand.Text()) // the policies are tested twice on one server
		s.kubectl(t, fmt.Sprintf(volume, c.name, c.policy, c.namespace), "create", "--filename=-")
		s.expect(t, c.refusal, "", asOperator, "patch", "persistentvolume", c.name, "--type=merge", retain)
		if c.refusal == "" { // expect has only tried it
			s.kubectl(t, "", asOperator, "patch", "persistentvolume", c.name, "--type=merge", retain)
		}
		if c.namespace == "storage" {
			s.expect(t, c.refusal, "", asOperator, "patch", "persistentvolume", c.name, "--type=merge", release)
		}
	}
}

// identities lists the UIDs of the objects that data depends on, and the generations of the custom resources.
func (s server) identities(t *testing.T, more string) string {
	t.Helper()
	return s.kubectl(t, "", "--namespace=storage", "get", "cephclusters,cephblockpools,cephfilesystems,cephobjectstores,crds,csidrivers"+more,
		"--output", `jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.uid} {.metadata.generation}{"\n"}{end}`)
}

const changedSpec = "cephClusterSpec: {mon: {count: 5}, storage: {deviceFilter: ^sdb$}}"

func testTakeOver(t *testing.T, s server) {
	s.kubectl(t, s.kustomize(t, "cluster.yaml", "blockpool.yaml", "filesystem.yaml", "objectstore.yaml", "csi/rbd/storageclass.yaml",
		"csi/cephfs/storageclass.yaml", "csi/rbd/snapshotclass.yaml", "csi/cephfs/snapshotclass.yaml"), "apply", "--filename=-")
	const generation = "--output=jsonpath={.items[*].status.observedGeneration}"
	got := s.kubectl(t, "", "--namespace=storage", "get", "cephclusters,cephblockpools,cephfilesystems,cephobjectstores", generation)
	if got != "-1 -1 -1 -1" { // otherwise `helm --wait` would not wait for the operator
		t.Errorf("new objects have the observedGeneration %q", got)
	}
	podTemplate := func() string {
		return s.kubectl(t, "", "--namespace=storage", "get", "deployment/holdfast-operator", "--output=jsonpath={.spec}")
	}
	before := s.identities(t, ",storageclasses") + podTemplate()
	s.helm(t, "", "install", "holdfast", operatorChart, "--take-ownership", "--server-side=false")
	values := strings.Replace(allOptions, "monitoring:", "#", 1)
	const sameDisks = "cephClusterSpec: {storage: {match: size=100GB..}}"
	s.helm(t, values+sameDisks, "install", "ceph", clusterChart, "--values=-", "--take-ownership", "--server-side=false")
	if now := s.identities(t, ",storageclasses") + podTemplate(); now != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, now)
	}
	// Helm must now own the fields that kubectl has set: it can change one, and remove another.
	s.helm(t, values+changedSpec, "upgrade", "ceph", clusterChart, "--values=-")
	spec := s.kubectl(t, "", "--namespace=storage", "get", "cephcluster/ceph", "--output=jsonpath={.spec}")
	if !strings.Contains(spec, `"count":5`) || strings.Contains(spec, "100GB") {
		t.Errorf("after an upgrade: %s", spec)
	}
}

func testUninstall(t *testing.T, s server) {
	before := s.identities(t, "")
	s.helm(t, changedSpec, "upgrade", "ceph", clusterChart, "--values=-") // drops the pools from the values
	s.helm(t, "", "uninstall", "ceph", "holdfast")
	if now := s.identities(t, ""); now != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, now)
	}
	left := s.kubectl(t, "", "--namespace=storage", "get", "deployments,serviceaccounts,validatingadmissionpolicybindings", "--output=name")
	has := func(name string) bool { return strings.Contains(left, "/holdfast-"+name) }
	if has("operator") || !has("holds") || !has("csi-rbd") {
		t.Errorf("want the CSI services' accounts and the guard against deletion, but no operator:\n%s", left)
	}
	s.helm(t, "", "install", "holdfast", operatorChart, "--server-side=false")
	s.helm(t, changedSpec, "install", "ceph", clusterChart, "--values=-", "--server-side=false")
}

func testTakeOverWithDefaults(t *testing.T, s server) {
	s.helm(t, "", "uninstall", "ceph")
	s.kubectl(t, "", "--namespace=storage", "delete", "cephcluster/ceph")
	s.kubectl(t, s.kustomize(t, "cluster.yaml"), "apply", "--filename=-")
	s.helm(t, "", "install", "ceph", clusterChart, "--take-ownership", "--server-side=false")
	const selectors = "--output=jsonpath={.spec.storage.match}|{.spec.storage.defaultMatch}|{.spec.storage.useAllDevices}"
	if got := s.kubectl(t, "", "--namespace=storage", "get", "cephcluster/ceph", selectors); got != "|size=100GB..|true" {
		t.Errorf("match, defaultMatch and useAllDevices are %s", got)
	}
}

// testConverted sends the output of `holdfast convert` for each of its test inputs to the API server, as manifests and through the chart.
func testConverted(t *testing.T, s server) {
	files := must(filepath.Glob(repo + "/pkg/kube/rook/convert/testdata/*.manifests.yaml"))(t)
	if len(files) == 0 {
		t.Fatal("there are no converted files")
	}
	read := func(name string) string {
		return strings.ReplaceAll(string(must(os.ReadFile(name))(t)), deploy.Namespace, "storage")
	}
	for _, file := range files {
		values := read(strings.Replace(file, ".manifests.", ".values.", 1))
		rendered := must(runHelm(t, values, "template", "ceph", clusterChart, "--namespace=storage", "--values=-",
			"--set=monitoring.enabled=false,monitoring.createPrometheusRules=false"))(t) // this server lacks prometheus-operator's CRDs
		for form, text := range map[string]string{"manifests": read(file), "values": rendered} {
			if _, err := s.Kubectl(t.Context(), text, "create", "--dry-run=server", "--validate=strict", "--filename=-"); err != nil {
				t.Errorf("%s, as %s: %v", file, form, err)
			}
		}
		// Both forms must mean the same, above all in their selection of disks.
		fromChart := parse(t, rendered)
		for key, o := range parse(t, read(file)) {
			if fromChart[key] == nil {
				t.Errorf("%s: the values lack %s", file, key)
			} else if diff := cmp.Diff(meaning(o), meaning(fromChart[key])); diff != "" {
				t.Errorf("%s: %s differs (- manifests, + values):\n%s", file, key, diff)
			}
		}
	}
}

// meaning returns the parts of an object that decide where data goes.
func meaning(o *unstructured.Unstructured) []any {
	if o.GetKind() == "Ingress" {
		return nil
	}
	return []any{o.Object["spec"], o.Object["provisioner"], o.Object["parameters"], o.Object["reclaimPolicy"], o.Object["deletionPolicy"]}
}
