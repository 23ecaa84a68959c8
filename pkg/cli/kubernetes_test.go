package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/cli/clustercmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
	"github.com/holdfast-storage/holdfast/tests/harness/supportarchive"
)

// fakeKubectl simulates a cluster with a dead node, whose pod mon-a still counts as ready. tests/kube/operator uses the real kubectl.
const fakeKubectl = `#!/bin/sh
case "$*" in
*" --all-namespaces "*) echo "$NAMESPACES"; [ "$NAMESPACES" != forbidden ];;
"--namespace=empty get"*) ;;
"--namespace=stopped get lease"*) echo '{"spec": {"renewTime": "2026-01-02T03:04:05.000000Z"}}';;
"--namespace=forbidden get lease"*) echo Forbidden >&2; exit 1;;
*" get lease"*) echo "{\"spec\": {\"holderIdentity\": \"x\", \"renewTime\": \"$(date -u +%FT%TZ)\"}}";;
*" get cephclusters"*) echo "$CLUSTERS";;
*" get pods --selector"*) echo mon-a=Running,True mon-b=Running,True;;
*" get pods --ignore-not-found"*)
  echo '{"items": [{"metadata": {"name": "mon-a"}, "status": {"containerStatuses": [{"name": "mon"}]}},
    {"metadata": {"name": "mon-b"}, "status": {"containerStatuses": [{"name": "mon", "restartCount": 1}]}}]}';;
*" exec mon-a "*|*" logs mon-a "*) echo no route to host >&2; exit 1;;
*" rados put "*) cat;;
*" rbd info "*) exit 2;;
*json*) echo '{}';;
*) echo "$*";;
esac
`

func installFakeKubectl(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	if err := executable.Write(filepath.Join(dir, "kubectl"), []byte(fakeKubectl)); err != nil {
		t.Fatal(err)
	}
	clusters, err := json.Marshal(v1alpha1.CephClusterList{Items: []v1alpha1.CephCluster{{
		ObjectMeta: metav1.ObjectMeta{Name: "ceph"},
		Status: v1alpha1.CephClusterStatus{
			Health: "HEALTH_WARN", Mons: "2/3", OSDs: "2/3", Usable: "9 GiB", Used: "1 GiB",
			Verdict:    &v1alpha1.Verdict{Data: "lacks copies", Writes: "work", Findings: []v1alpha1.Finding{{Key: "writes-work"}}},
			Checks:     []v1alpha1.StatusCheck{{Code: "HF-OSD-DOWN", Severity: "HEALTH_WARN", Message: "1 OSD is down", Action: "check n1"}},
			Conditions: []metav1.Condition{{Type: v1alpha1.Ready, Status: metav1.ConditionFalse, Message: "2 of 3 OSDs are up"}},
		},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("CLUSTERS", string(clusters))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv(console.DataDirVariable, "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "set in every pod")
}

func runPlugin(t *testing.T, args ...string) (output string, code int) {
	t.Helper()
	var out, stderr strings.Builder
	root := NewPlugin(Streams{In: strings.NewReader("the input"), Out: &out, Err: &stderr}, "test")
	root.SetArgs(args)
	err := root.ExecuteContext(t.Context())
	return fmt.Sprint(out.String(), stderr.String(), err), console.CodeOf(err)
}

func TestPluginShowsWhatAReadyClusterWaitsFor(t *testing.T) {
	installFakeKubectl(t)
	for reason, shown := range map[string]bool{v1alpha1.ReasonPodsNotRunning: true, v1alpha1.ReasonWorks: false} {
		ready := fmt.Sprintf(`{"type": "Ready", "status": "True", "reason": %q, "message": "a pod"}`, reason)
		t.Setenv("CLUSTERS", `{"items": [{"metadata": {"name": "ceph"}, "status": {"health": "HEALTH_OK", "conditions": [`+ready+`]}}]}`)
		if out, _ := runPlugin(t, "status"); strings.Contains(out, "waits for: a pod") != shown {
			t.Errorf("%s: %s", reason, out)
		}
	}
}

func TestPluginsHelpMarksTheCommandsForThisMachine(t *testing.T) {
	out, _ := runPlugin(t, "--help")
	for name, isLocal := range map[string]bool{"up": true, "volume": true, "status": false, "plan": false, "keys": false, "convert": false} {
		if regexp.MustCompile(`(?m)^ +`+name+` +\[this machine\]`).MatchString(out) != isLocal {
			t.Errorf("%s should be marked: %t\n%s", name, isLocal, out)
		}
	}
}

func TestPluginWorksOnKubernetes(t *testing.T) {
	installFakeKubectl(t)
	for _, c := range []struct {
		line, says string
		code       int
	}{
		{"status", "HEALTH_WARN  CephCluster holdfast-system/ceph\n  data:    lacks copies\n  writes:  work\n", 0},
		{"status", "HEALTH_WARN  HF-OSD-DOWN\n  status: 1 OSD is down\n  action: check n1\n", 0},
		{"status --exit-code", "capacity:  1 GiB of 9 GiB used\nmonitors:  2/3\nOSDs:      2/3\nnot ready: 2 of 3 OSDs are up\n", 2},
		{"status -o json", `"key": "writes-work"`, 0},
		{"status -o yaml", "\nhealth: HEALTH_WARN\n", 0},
		{"status -n stopped --exit-code", "the operator is not running; it last ran at 2026-01-02T03:04:05Z", 4},
		{"status -n stopped", "HEALTH_UNKNOWN  CephCluster stopped/ceph\n  data:    unknown: the status is outdated\n", 0},
		{"status -n stopped -o yaml", "\nhealth: HEALTH_UNKNOWN\nlast_report:\n", 0},
		{"status -n forbidden --exit-code", "cannot check whether the operator is running", 4},
		{"status -n empty", "the namespace empty has no CephCluster", 1},
		{"status --data-dir /no/cluster", "/no/cluster", 1},
		{"status --data-dir /no/cluster", "in a pod. To reach the operator's cluster, run `kubectl holdfast status`", 1},
		{"status -n ceph --data-dir /c", "refer to different clusters", 1},
		{"ceph -- -s -n client.x", "exec mon-b --container=mon --stdin -- env CEPH_CONF=/ceph/ceph.conf " +
			"CEPH_KEYRING=/etc/holdfast/keys/keyring ceph -s -n client.x\n", 0},
		{"ceph -s", "put `--` before the arguments for ceph", 1},
		{"rados -- put object -", "the input", 0},
		{"rbd -- info none", "rbd exited with status 2", 2},
		{"support -n empty", "the namespace empty does not exist", 1},
		{"support --timeout 0s", "such as 2m, not 0s", 1},
		{"support -o xml", "output format", 1},
		{"support --data-dir /no/cluster", "/no/cluster does not exist", 1},
	} {
		if output, code := runPlugin(t, strings.Fields(c.line)...); code != c.code || !strings.Contains(output, c.says) {
			t.Errorf("%s: status %d, want %d and %q:\n%s", c.line, code, c.code, c.says, output)
		}
	}
}

func TestPluginFindsTheNamespaceOfTheCluster(t *testing.T) {
	installFakeKubectl(t)
	for _, c := range []struct{ namespaces, line, says string }{
		{"storage storage", "status", "CephCluster storage/ceph"},
		{"storage", "ceph -- -s", "--namespace=storage exec mon-b"},
		{"storage holdfast-system", "status", "CephCluster holdfast-system/ceph"},
		{"storage ceph", "status", "namespaces ceph, storage: choose one with -n"},
		{"storage ceph", "status -n other", "CephCluster other/ceph"},
		{"forbidden", "status", "CephCluster holdfast-system/ceph"},
		{"", "status", "CephCluster holdfast-system/ceph"},
	} {
		t.Setenv("NAMESPACES", c.namespaces)
		if output, _ := runPlugin(t, strings.Fields(c.line)...); !strings.Contains(output, c.says) {
			t.Errorf("%s with clusters in %q: want %q:\n%s", c.line, c.namespaces, c.says, output)
		}
	}
}

func TestSupportListsWhatADeadNodeWithholds(t *testing.T) {
	installFakeKubectl(t)
	path := filepath.Join(t.TempDir(), "a.tar.gz")
	const missing = "logs/mon-a/mon.log: exit status 1: no route to host"
	if output, code := runPlugin(t, "support", path); code != 0 || !strings.Contains(output, missing) {
		t.Fatalf("status %d: %s", code, output)
	}
	supportarchive.Read(t, path).Require(t, map[string]string{
		"MISSING.txt": missing, "status.txt": "HF-OSD-DOWN", "ceph/osd-dump.json": "{}", "logs/mon-b/mon.previous.log": "--previous",
	})
}

func TestHintsSayWhereCephRuns(t *testing.T) {
	const where = "`kubectl holdfast ceph -- ...` on Kubernetes"
	if output, _ := runPlugin(t, "explain", "HF-DATA-DAMAGED"); !strings.Contains(output, where) {
		t.Error(output)
	}
	if err := clustercmd.WithCephHint(fault.New(fault.Precondition, "run `ceph osd unset norebalance`")); !strings.Contains(err.Error(),
		where) {
		t.Error(err)
	}
	if err := clustercmd.WithCephHint(fault.New(fault.Invalid, "ceph is fine")); err.Error() != "ceph is fine" {
		t.Error(err)
	}
}
