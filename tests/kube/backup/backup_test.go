// Package backup backs up and restores claims on a real Kubernetes of three nodes, whose Ceph the operator runs. It needs root, and the
// packages that cluster.Preflight names.
//
//	make test-long PARTS=kube-backup
//
// HOLDFAST_KUBE_KEEP=1 leaves the cluster running afterwards, for inspection.
package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

const (
	rbdClass    = "holdfast-rbd"
	cephfsClass = "holdfast-cephfs"
	sealedClass = "sealed" // encrypts and retains its volumes, and uses ext4
)

// bed is a cluster with a server for restic's REST protocol.
type bed struct {
	*cluster.Cluster

	system namespace
	server string // the prefix of RESTIC_REPOSITORY
}

func TestBackupsOfClaims(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	for _, c := range []struct {
		name string
		run  func(*testing.T, bed)
	}{
		{"claims are backed up, deleted and restored", testRoundTrip},
		{"a machine's backup is restored into a claim", testMachineBackup},
		{"a wrong password is reported as a failure", testWrongPassword},
		{"a restricted namespace works with a named user", testRestricted},
		{"only changed files are read", testChangedFiles},
		{"nothing is left behind", testNothingIsLeft},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(t, b) })
	}
}

func newBed(t *testing.T) bed {
	c, err := cluster.Open(cluster.Config{NoCeph: true, Nodes: 3, Log: slog.New(slog.NewTextHandler(os.Stderr, nil))})
	must(t, err)
	must(t, c.Preflight())
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 3*time.Minute)
		defer cancel()
		if t.Failed() {
			c.Dump(ctx, t.Name())
		}
		if os.Getenv("HOLDFAST_KUBE_KEEP") == "" {
			unmounted := unmountAll(ctx, c)
			must(t, errors.Join(unmounted, c.Down(context.WithoutCancel(ctx))))
		}
	})
	must(t, c.Up(t.Context()))
	b := bed{Cluster: c, system: namespace{c, cluster.SystemNamespace}}
	_, err = c.Kubectl(t.Context(), "apply", "--kustomize", filepath.Join(c.Repo, "deploy", "snapshots"))
	must(t, err)
	must(t, c.Tutorial(t.Context(), c.NodeNames(), t.Logf))
	for _, file := range []string{"blockpool.yaml", "csi/rbd/storageclass.yaml"} {
		must(t, c.ApplyFile(t.Context(), file))
	}
	for _, class := range []string{"holdfast-rbd", "holdfast-cephfs"} { // the operator creates them
		_, err = c.Kubectl(t.Context(), "wait", "--for=create", "volumesnapshotclass/"+class, "--timeout=110s")
		must(t, err)
	}
	class, err := os.ReadFile(filepath.Join(c.Repo, "deploy", "csi", "rbd", "storageclass.yaml"))
	must(t, err)
	b.system.apply(t, "%s", strings.NewReplacer("{name: "+rbdClass+"}", "{name: "+sealedClass+"}", "fstype: xfs", "fstype: ext4",
		"holdfast-csi-rbd-node", "holdfast-csi-rbd-node-encrypted",
		"reclaimPolicy: Delete", "reclaimPolicy: Retain", "parameters:\n", "parameters:\n  encrypted: \"true\"\n").Replace(string(class)))
	b.server = startServer(t, c)
	b.system.kubectl(t, "wait", "cephblockpools", "--all", "--for=condition=Ready", "--timeout=9m")
	return b
}

// unmountAll deletes the tests' namespaces. Ceph runs on the nodes, so a node could not stop with a mounted volume.
func unmountAll(ctx context.Context, c *cluster.Cluster) error {
	if _, err := c.Kubectl(ctx, "delete", "namespaces", "--selector="+testLabel); err != nil {
		return err
	}
	return wait.Until(ctx, time.Second, func() (bool, error) {
		out, err := c.Kubectl(ctx, "get", "volumeattachments", "--output=name")
		return len(out) == 0, err
	})
}

func startServer(t *testing.T, c *cluster.Cluster) string {
	n := newNamespace(t, c, "offsite", "privileged")
	n.apply(t, `{apiVersion: v1, kind: Pod, metadata: {name: server}, spec: {terminationGracePeriodSeconds: 1,
volumes: [{name: rclone, hostPath: {path: /usr/bin/rclone, type: File}}, {name: data, emptyDir: {}}],
containers: [{name: server, image: "holdfast:dev", command: [rclone, serve, restic, "--addr=:8000", /data],
  readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 1},
  volumeMounts: [{name: rclone, mountPath: /usr/bin/rclone, readOnly: true}, {name: data, mountPath: /data}]}]}}`)
	n.kubectl(t, "wait", "pod/server", "--for=condition=Ready", "--timeout=9m")
	return "rest:http://" + net.JoinHostPort(n.kubectl(t, "get", "pod/server", "--output=jsonpath={.status.podIP}"), "8000") + "/"
}

func testRoundTrip(t *testing.T, b bed) {
	n := newNamespace(t, b.Cluster, "shop", "baseline")
	names := []string{"rbd", "cephfs", "sealed", "block"}
	classes := map[string]string{"rbd": rbdClass, "cephfs": cephfsClass, "sealed": sealedClass, "block": rbdClass}
	for _, name := range names {
		n.claim(t, name, classes[name], "yes")
	}
	n.startPod(t, 0, names...)
	want := map[string]string{}
	for _, name := range names {
		t.Log(name, n.files(t, "fill", name))
		want[name] = n.files(t, "describe", name)
	}
	n.secret(t, "restic", b.server+"shop", "correct")
	n.apply(t, `{apiVersion: holdfast.io/v1alpha1, kind: VolumeProtection, metadata: {name: all}, spec: {
selector: {matchLabels: {backup: "yes"}}, snapshots: {yearly: 2}, backups: {yearly: 2}, repository: {secretName: restic}}}`)

	eventually(t, "the first Job", func() (bool, string) { return n.kubectl(t, "get", "jobs", "--output=name") != "", "" })
	n.kubectl(t, "delete", "jobs", "--all")
	b.system.kubectl(t, "delete", "pods", "--selector=app.kubernetes.io/name=holdfast-operator")
	n.awaitReason(t, "volumeprotection/all", v1alpha1.ReasonBackupFailed)
	for _, c := range n.awaitTested(t, "all").Status.Claims {
		if c.Snapshots != 1 {
			t.Errorf("the claim %s has %d snapshots, want 1", c.Name, c.Snapshots)
		}
	}
	t.Log(n.kubectl(t, "get", "events", "--field-selector=involvedObject.kind=VolumeProtection"))

	n.kubectl(t, "delete", "volumeprotection/all", "pod/app")
	eventually(t, "only the scheduled snapshot of each claim", func() (bool, string) {
		kept := n.kubectl(t, "get", "volumesnapshots", "--output=name")
		return len(strings.Fields(kept)) == len(names) && !strings.Contains(kept, "holdfast-run-"), kept
	})
	n.kubectl(t, "delete", "volumesnapshots,persistentvolumeclaims", "--all")
	for _, name := range names {
		n.restore(t, name, classes[name], "repository: {secretName: restic}")
	}
	for _, name := range names {
		n.awaitReason(t, "volumerestore/"+name, v1alpha1.ReasonRestored)
	}
	n.kubectl(t, "delete", "volumerestores", "--all") // the claims must stay
	for _, name := range names {
		n.claim(t, name, classes[name], "yes") // the application's manifest must fit
	}
	n.startPod(t, 0, names...)
	for _, name := range names {
		if diff := cmp.Diff(want[name], n.files(t, "describe", name)); diff != "" {
			t.Errorf("the restored claim %s differs (-want +got):\n%s", name, diff)
		}
	}
	n.kubectl(t, "delete", "pod/app")
}

// receiveMachineBackup fills the claim "repository" with a repository that has the backup of a machine's volume "photos", and returns the
// volume's description. The user 0 is root.
func (n namespace) receiveMachineBackup(t *testing.T, user int) string {
	t.Helper()
	run := func(c command.Cmd) string {
		result, err := command.System{}.Run(t.Context(), c)
		must(t, err)
		return string(result.Stdout)
	}
	volume, repository := t.TempDir(), t.TempDir()
	data := filepath.Join(volume, "data")
	must(t, os.Mkdir(data, 0o755))
	run(command.Cmd{Name: "python3", Args: []string{"testdata/files.py", "fill", data}})
	run(command.Cmd{
		Name: "go", Args: []string{"run", "./pkg/kube/backupjob/machinetest", "photos", volume}, Dir: n.Repo,
		Env: []string{"RESTIC_REPOSITORY=" + repository, "RESTIC_PASSWORD=machine"},
	})
	n.claim(t, "repository", cephfsClass, "no")
	n.startPod(t, user, "repository")
	n.kubectl(t, "exec", "app", "--", "mkdir", "/v/repository/nas")
	n.input(t, run(command.Cmd{Name: "tar", Args: []string{"-cC", repository, "."}}),
		"exec", "--stdin", "app", "--", "tar", "-xC", "/v/repository/nas")
	n.kubectl(t, "delete", "pod/app")
	n.secret(t, "nas", "/repository/nas", "machine")
	return strings.TrimSpace(run(command.Cmd{Name: "python3", Args: []string{"testdata/files.py", "describe", data}}))
}

const fromMachine = "repository: {secretName: nas, claimName: repository}, backup: {volume: photos}"

func testMachineBackup(t *testing.T, b bed) {
	n := newNamespace(t, b.Cluster, "family", "baseline")
	want := n.receiveMachineBackup(t, 0)
	n.restore(t, "album", rbdClass, fromMachine)
	n.awaitReason(t, "volumerestore/album", v1alpha1.ReasonRestored)
	n.startPod(t, 0, "album")
	if diff := cmp.Diff(want, n.files(t, "describe", "album")); diff != "" {
		t.Errorf("the restored claim differs (-want +got):\n%s", diff)
	}
	n.kubectl(t, "delete", "pod/app")
}

func testWrongPassword(t *testing.T, b bed) {
	n := namespace{b.Cluster, "shop"}
	n.secret(t, "wrong", b.server+"shop", "wrong")
	n.restore(t, "never", rbdClass, "repository: {secretName: wrong}, backup: {volume: rbd}")
	n.kubectl(t, "label", "--overwrite", "persistentvolumeclaim/cephfs", "backup=again")
	n.apply(t, `{apiVersion: holdfast.io/v1alpha1, kind: VolumeProtection, metadata: {name: wrong}, spec: {
selector: {matchLabels: {backup: again}}, backups: {yearly: 2}, repository: {secretName: wrong}}}`)
	for object, reason := range map[string]string{
		"volumerestore/never": v1alpha1.ReasonRestoreFailed, "volumeprotection/wrong": v1alpha1.ReasonBackupFailed,
	} {
		if message := n.awaitReason(t, object, reason); !strings.Contains(message, "the password does not open the repository") {
			t.Errorf("%s reports %q", object, message)
		}
	}
	if claim := n.kubectl(t, "get", "persistentvolumeclaim/never", "--ignore-not-found"); claim != "" {
		t.Errorf("a failed restore has created a claim: %s", claim)
	}
	eventually(t, "the health code", func() (bool, string) {
		checks := b.system.kubectl(t, "get", "cephcluster/ceph", "--output=jsonpath={.status.checks}")
		return strings.Contains(checks, "HF-BACKUP-FAILED") && strings.Contains(checks, "shop/cephfs"), checks
	})
	const labels = `{target="wrong",type="cephfs",volume="shop/cephfs"}`
	eventually(t, "the metrics", func() (bool, string) {
		page, err := b.scrapeOperators(t)
		return err == nil && strings.Count(page, "holdfast_backup_failed"+labels+" 1") == 1 &&
			strings.Contains(page, `code="HF-BACKUP-FAILED"`) &&
			strings.Contains(page, "holdfast_backup_last_success_timestamp_seconds"+labels+" 0"), fmt.Sprint(page, err)
	})

	n.secret(t, "wrong", b.server+"shop", "correct")
	for _, request := range []string{"1", "2"} {
		n.kubectl(t, "annotate", "--overwrite", "volumeprotection/wrong", v1alpha1.BackupNow+"="+request)
		n.awaitTested(t, "wrong")
	}
	n.awaitReason(t, "volumeprotection/wrong", v1alpha1.ReasonWorks)
	t.Log(n.kubectl(t, "get", "events", "--field-selector=involvedObject.name=wrong"))
}

// scrapeOperators returns the metrics of both operators, as Prometheus reads them.
func (b bed) scrapeOperators(t *testing.T) (pages string, err error) {
	var secret corev1.Secret
	must(t, json.Unmarshal([]byte(b.system.kubectl(t, "get", "secret/ceph-viewer-prometheus", "--output=json")), &secret))
	viewer, err := pki.Hold(secret.Data["ca.crt"], pki.Pair{Cert: secret.Data["tls.crt"], Key: secret.Data["tls.key"]})
	must(t, err)
	client := b.HTTPClient()
	client.Transport.(*http.Transport).TLSClientConfig = viewer.Client(pki.HTTP, pki.CSI, "")
	for ip := range strings.FieldsSeq(b.system.kubectl(t, "get", "pods", "--selector=app.kubernetes.io/name=holdfast-operator",
		"--output=jsonpath={.items[*].status.podIP}")) {
		response, err := client.Get("https://" + net.JoinHostPort(ip, "9286") + "/metrics")
		if err != nil {
			return pages, err
		}
		page, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil {
			return pages, err
		}
		pages += string(page)
	}
	return pages, nil
}

func testRestricted(t *testing.T, b bed) {
	n := newNamespace(t, b.Cluster, "strict", "restricted")
	n.claim(t, "data", rbdClass, "yes")
	n.startPod(t, 1000, "data")
	n.files(t, "fill", "data")
	want := n.files(t, "describe", "data")
	n.secret(t, "restic", b.server+"strict", "correct")
	protect := func(request, job string) {
		n.apply(t, `{apiVersion: holdfast.io/v1alpha1, kind: VolumeProtection, metadata: {name: all, annotations: {%s: %q}}, spec: {
selector: {matchLabels: {backup: "yes"}}, backups: {yearly: 2}, repository: {secretName: restic}, %s}}`, v1alpha1.BackupNow, request, job)
	}
	awaitFailure := func(text string) {
		eventually(t, "a failure with "+text, func() (bool, string) {
			message := n.awaitReason(t, "volumeprotection/all", v1alpha1.ReasonBackupFailed)
			return strings.Contains(message, text), message
		})
	}
	const asOwner = "job: {runAs: {user: 1000, group: 1000}}"
	protect("as root", "")
	awaitFailure("set spec.job.runAs")
	protect("as another user", "job: {runAs: {user: 2000, group: 2000}}")
	awaitFailure("data/private")
	if last := n.protection(t, "all").Status.Claims[0].LastBackup; last != nil {
		t.Errorf("a backup without all files counts as good: %v", last)
	}
	protect("as the owner", asOwner)
	n.awaitTested(t, "all")
	n.kubectl(t, "delete", "pod/app")

	n.receiveMachineBackup(t, 1000)
	n.restore(t, "copy", sealedClass, "repository: {secretName: restic}, backup: {volume: data}, "+asOwner)
	n.restore(t, "album", cephfsClass, fromMachine+", "+asOwner)
	n.awaitReason(t, "volumerestore/copy", v1alpha1.ReasonRestored)
	message := n.awaitReason(t, "volumerestore/album", v1alpha1.ReasonRestoredChanged)
	if !strings.Contains(message, `"private" was 1234:4321`) {
		t.Errorf("the restore does not name the lost owner: %s", message)
	}
	n.startPod(t, 1000, "copy")
	if diff := cmp.Diff(want, n.files(t, "describe", "copy")); diff != "" {
		t.Errorf("the restored claim differs (-want +got):\n%s", diff)
	}
}

func testNothingIsLeft(t *testing.T, b bed) {
	list := func(kinds string) string { return b.system.kubectl(t, "get", kinds, "--all-namespaces") }
	eventually(t, "the deletion of all temporary objects but the kept snapshots", func() (bool, string) {
		kept := b.system.kubectl(t, "get", "volumeprotections", "--all-namespaces", "--output=jsonpath={..keptSnapshot}")
		snapshots := list("volumesnapshots,volumesnapshotcontents")
		for name := range strings.FieldsSeq(kept) {
			snapshots = strings.ReplaceAll(snapshots, name, "kept")
		}
		all := list("jobs,pods,persistentvolumeclaims,persistentvolumes") + "\n" + snapshots
		return !strings.Contains(all, "holdfast-run-"), all
	})
	for name := range strings.FieldsSeq(b.system.kubectl(t, "get", "namespaces", "--output=jsonpath={.items[*].metadata.name}")) {
		namespace{b.Cluster, name}.kubectl(t, "delete", "volumeprotections", "--all")
	}
	eventually(t, "the deletion of the kept snapshots", func() (bool, string) {
		all := list("volumesnapshots,volumesnapshotcontents")
		return !strings.Contains(all, "holdfast-run-"), all
	})
	policies := b.system.kubectl(t, "get", "persistentvolumes", "--output",
		`jsonpath={.items[?(@.spec.storageClassName=="`+sealedClass+`")].spec.persistentVolumeReclaimPolicy}`)
	if policies != strings.TrimSpace(strings.Repeat("Retain ", 5)) {
		t.Errorf("the volumes of a class that retains them have the policies %q; want two originals and three restored ones", policies)
	}
}
