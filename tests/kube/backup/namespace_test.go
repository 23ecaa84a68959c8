package backup

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// patience is how long a step may take on a slow machine.
const patience = 10 * time.Minute

// testLabel marks the namespaces that the tests create.
const testLabel = "backup-test"

//go:embed testdata/files.py
var filesScript string

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, done func() (bool, string)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var ok bool
	var last string
	if wait.Until(ctx, 2*time.Second, func() (bool, error) { ok, last = done(); return ok, nil }) != nil {
		t.Fatalf("timed out waiting for %s; last seen: %s", what, last)
	}
}

// namespace runs kubectl in a namespace.
type namespace struct {
	*cluster.Cluster

	name string
}

// newNamespace creates a namespace that enforces a level of Pod Security.
func newNamespace(t *testing.T, c *cluster.Cluster, name, level string) namespace {
	t.Helper()
	n := namespace{c, name}
	n.apply(t, `{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {%s: "", pod-security.kubernetes.io/enforce: %s}}}`,
		name, testLabel, level)
	n.kubectl(t, "wait", "--for=create", "serviceaccount/default", "--timeout=5m")
	return n
}

func (n namespace) input(t *testing.T, stdin string, arguments ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := n.KubectlInput(ctx, strings.NewReader(stdin), append([]string{"--namespace", n.name}, arguments...)...)
	must(t, err)
	return strings.TrimSpace(string(out))
}

func (n namespace) kubectl(t *testing.T, arguments ...string) string {
	t.Helper()
	return n.input(t, "", arguments...)
}

func (n namespace) apply(t *testing.T, format string, arguments ...any) {
	t.Helper()
	n.input(t, fmt.Sprintf(format, arguments...), "apply", "--filename=-")
}

func (n namespace) secret(t *testing.T, name, repository, password string) {
	t.Helper()
	n.apply(t, `{apiVersion: v1, kind: Secret, metadata: {name: %s}, stringData: {RESTIC_REPOSITORY: %q, RESTIC_PASSWORD: %q}}`,
		name, repository, password)
}

// claim creates a claim with the label backup=LABEL. A claim whose name starts with "block" is a block device.
func (n namespace) claim(t *testing.T, name, class, label string) {
	t.Helper()
	mode, access, size := "Filesystem", "ReadWriteOnce", "500M" // Ceph rounds this size up
	if strings.HasPrefix(name, "block") {
		mode, size = "Block", "64Mi"
	}
	if class == cephfsClass {
		access = "ReadWriteMany"
	}
	n.apply(t, `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, labels: {backup: %q}},
spec: {storageClassName: %s, volumeMode: %s, accessModes: [%s], resources: {requests: {storage: %s}}}}`,
		name, label, class, mode, access, size)
}

// startPod starts the pod "app" with each claim at /v/NAME. The user 0 is root.
func (n namespace) startPod(t *testing.T, user int, claims ...string) {
	t.Helper()
	var mounts, devices, volumes string
	for _, name := range claims {
		volumes += fmt.Sprintf("{name: %[1]s, persistentVolumeClaim: {claimName: %[1]s}},", name)
		if strings.HasPrefix(name, "block") {
			devices += fmt.Sprintf("{name: %[1]s, devicePath: /v/%[1]s},", name)
		} else {
			mounts += fmt.Sprintf("{name: %[1]s, mountPath: /v/%[1]s},", name)
		}
	}
	pod, container := "{}", "{}"
	if user != 0 {
		pod = fmt.Sprintf("{runAsNonRoot: true, runAsUser: %[1]d, runAsGroup: %[1]d, fsGroup: %[1]d, fsGroupChangePolicy: OnRootMismatch, "+
			"seccompProfile: {type: RuntimeDefault}}", user)
		container = "{allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}"
	}
	n.apply(t, `{apiVersion: v1, kind: Pod, metadata: {name: app}, spec: {terminationGracePeriodSeconds: 1, securityContext: %s, volumes: [%s],
containers: [{name: app, image: "holdfast:dev", command: [sleep, infinity], securityContext: %s, volumeMounts: [%s], volumeDevices: [%s]}]}}`,
		pod, volumes, container, mounts, devices)
	n.kubectl(t, "wait", "pod/app", "--for=condition=Ready", "--timeout=9m")
}

// files runs testdata/files.py on a claim of the pod.
func (n namespace) files(t *testing.T, verb, claim string) string {
	t.Helper()
	return n.input(t, filesScript, "exec", "--stdin", "app", "--", "python3", "-", verb, "/v/"+claim)
}

func (n namespace) protection(t *testing.T, name string) (p v1alpha1.VolumeProtection) {
	t.Helper()
	must(t, json.Unmarshal([]byte(n.kubectl(t, "get", "volumeprotection", name, "--output=json")), &p))
	return p
}

// awaitReason waits until the Ready condition of the current spec has a reason, and returns its message.
func (n namespace) awaitReason(t *testing.T, object, reason string) (message string) {
	t.Helper()
	eventually(t, object+" to be "+reason, func() (bool, string) {
		var o struct {
			Metadata metav1.ObjectMeta
			Status   struct{ Conditions []metav1.Condition }
		}
		must(t, json.Unmarshal([]byte(n.kubectl(t, "get", object, "--output=json")), &o))
		ready := meta.FindStatusCondition(o.Status.Conditions, v1alpha1.Ready)
		if ready == nil || ready.ObservedGeneration != o.Metadata.Generation {
			return false, "no condition"
		}
		message = ready.Message
		if ready.Reason == v1alpha1.ReasonRestoreFailed && reason != ready.Reason {
			t.Fatalf("%s failed: %s", object, message)
		}
		return ready.Reason == reason, ready.Reason + ": " + message
	})
	return message
}

// awaitTested waits until each claim has a tested backup, and no run is in progress.
func (n namespace) awaitTested(t *testing.T, name string) (p v1alpha1.VolumeProtection) {
	t.Helper()
	eventually(t, "tested backups of "+name, func() (bool, string) {
		p = n.protection(t, name)
		done := len(p.Status.Claims) > 0 && p.Status.Run == nil
		for _, c := range p.Status.Claims {
			done = done && c.LastTest != nil && c.BackupFailure == nil && c.BackupRequest == p.Annotations[v1alpha1.BackupNow]
		}
		status, _ := json.Marshal(p.Status)
		return done, string(status)
	})
	return p
}

// restore creates a VolumeRestore that has the name of its claim. more are further fields of the spec.
func (n namespace) restore(t *testing.T, claim, class, more string) {
	t.Helper()
	n.apply(t, `{apiVersion: holdfast.io/v1alpha1, kind: VolumeRestore, metadata: {name: %[1]s},
spec: {claim: {name: %[1]s, storageClassName: %[2]s}, %[3]s}}`, claim, class, more)
}
