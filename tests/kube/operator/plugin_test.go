package operator

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/harness/supportarchive"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// testPlugin troubleshoots the cluster as docs/guides/troubleshooting.md describes. The buckets of an earlier case supply the S3 keys.
func testPlugin(t *testing.T, b bed) {
	t.Run("status", func(t *testing.T) {
		b.awaitPluginStatus(t, "CephCluster holdfast-system/ceph", "writes:  work", "monitors:  3/3")
	})
	t.Run("ceph, rbd and rados", func(t *testing.T) { testCephTools(t, b) })
	t.Run("version", func(t *testing.T) {
		if out, err := b.pluginOutput(t, "", "version", "-o", "json"); err != nil || !strings.Contains(out, `"ceph_running":`) {
			t.Errorf("%v\n%s", err, out)
		}
	})
	t.Run("support", func(t *testing.T) { testSupport(t, b) })
	t.Run("status without the operator", func(t *testing.T) {
		b.kubectl(t, "scale", "deployment", "holdfast-operator", "--replicas=0")
		defer b.kubectl(t, "scale", "deployment", "holdfast-operator", "--replicas=2")
		b.awaitPluginStatus(t, "HEALTH_UNKNOWN", "the operator is not running", "last report")
		if _, err := b.pluginOutput(t, "", "status", "--exit-code"); command.ExitCode(err) != 4 {
			t.Errorf("--exit-code: %v, want 4", err)
		}
	})
	b.awaitPluginStatus(t, "writes:  work\n", "!last report")
}

// pluginOutput runs `kubectl holdfast` without a namespace, and returns its standard output.
func (b bed) pluginOutput(t *testing.T, input string, arguments ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Symlink(filepath.Join(b.Repo, "bin", "holdfast"), filepath.Join(dir, "kubectl-holdfast")))
	cmd := b.PluginCommand(dir, append([]string{"holdfast"}, arguments...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := command.System{}.Run(t.Context(), cmd)
	return string(out.Stdout), err
}

// awaitPluginStatus waits until the status contains all the given texts. A text that starts with "!" must instead be absent.
func (b bed) awaitPluginStatus(t *testing.T, texts ...string) {
	t.Helper()
	shown := ""
	eventually(t, fmt.Sprintf("a status with %q", texts), func() (ok bool, last string) {
		var err error
		shown, err = b.pluginOutput(t, "", "status")
		ok = err == nil
		for _, text := range texts {
			text, absent := strings.CutPrefix(text, "!")
			ok = ok && strings.Contains(shown, text) != absent
		}
		return ok, fmt.Sprint(shown, err)
	})
	t.Log(shown)
}

func testCephTools(t *testing.T, b bed) {
	fsid := b.status(t, "fsid")
	if out := b.kubectl(t, "exec", "deploy/ceph-mon-a", "-c", "mon", "--", "ceph", "-s"); !strings.Contains(out, fsid) {
		t.Errorf("plain ceph -s: %s", out)
	}
	for _, c := range []struct {
		line, input, want string
		code              int
	}{
		{line: "ceph -- -s", want: fsid},
		{line: "rados -- --pool=.holdfast --namespace=test put object -", input: "some text"},
		{line: "rados -- --pool=.holdfast --namespace=test get object -", want: "some text"},
		{line: "rados -- --pool=.holdfast --namespace=test rm object"},
		{line: "rbd -- info .holdfast/none", code: 2},
	} {
		if out, err := b.pluginOutput(t, c.input, strings.Fields(c.line)...); command.ExitCode(err) != c.code || !strings.Contains(out, c.want) {
			t.Errorf("%s: %q, %v; want %q and status %d", c.line, out, err, c.want, c.code)
		}
	}
}

func testSupport(t *testing.T, b bed) {
	// These OSDs are not encrypted, so the test stores a fake OSD encryption key. Both commands below appear in the monitors' audit log.
	dmCrypt, password := base64.StdEncoding.EncodeToString([]byte(rand.Text()+rand.Text())), strings.ToLower(rand.Text())
	b.ceph(t, "a", "config-key", "set", "dm-crypt/osd/test/luks", dmCrypt)
	b.ceph(t, "a", "config", "set", "client.test", "rgw_keystone_admin_password", password)
	secrets := b.secrets(t)
	secrets[dmCrypt], secrets[password] = "a dm-crypt key", "a password in Ceph's configuration"

	path := filepath.Join(t.TempDir(), "report.tar.gz")
	output, err := b.pluginOutput(t, "", "support", path)
	must(t, err)
	t.Log(output)
	files := supportarchive.Read(t, path)
	monitor := b.kubectl(t, "get", "pod", "--selector=holdfast.io/daemon=mon.a", "--output=jsonpath={.items[0].metadata.name}")
	files.Require(t, map[string]string{
		"versions/kubernetes.json": "serverVersion", "ceph/versions.json": "ceph version", "status.txt": "writes:", "plans.json": "[",
		"kubernetes/cephclusters.json": `"verdict"`, "kubernetes/ceph-objects.json": "CephObjectStore", "kubernetes/pods.json": "ceph-mon-a",
		"ceph/osd-dump.json": `"pools"`, "ceph/osd-crush-dump.json": `"buckets"`, "ceph/pg-dump.json": `"pg_stats"`,
		"ceph/mon.b-status.json": `"quorum"`, "ceph/config-dump.json": "rgw_keystone_admin_password", "coordinators/nodes.json": cluster.NodeA,
		"inventory/" + cluster.NodeA + "/disks.json": `"disks"`, "inventory/" + cluster.NodeA + "/agent.json": "{",
		"logs/" + monitor + "/mon.log": "mon.a",
	})
	files["the terminal"] = output
	files.RequireWithout(t, secrets)
}

// secretField matches the names of Secret fields whose entire value is secret.
var secretField = regexp.MustCompile(`(?i)(userKey|adminKey|ceph\.key|passphrase|SecretKey|AccessKey|_KEY|_KEY_ID|token)$`)

// secrets returns the keys in Ceph and in all Secrets, and the operator's token, with their descriptions.
func (b bed) secrets(t *testing.T) map[string]string {
	t.Helper()
	secrets := map[string]string{}
	for _, key := range supportarchive.KeysIn(b.ceph(t, "a", "auth", "ls")) {
		secrets[key] = "a cephx key"
	}
	var list struct {
		Items []struct {
			Metadata struct{ Name string }
			Data     map[string][]byte
		}
	}
	must(t, json.Unmarshal([]byte(b.kubectl(t, "get", "secrets", "--all-namespaces", "--output=json")), &list))
	fields := map[string]bool{}
	for _, secret := range list.Items {
		for field, value := range secret.Data {
			keys := supportarchive.KeysIn(string(value))
			if secretField.MatchString(field) {
				keys = append(keys, strings.TrimSpace(string(value)))
			}
			for _, key := range keys {
				secrets[key], fields[field] = field+" of the Secret "+secret.Metadata.Name, true
			}
		}
	}
	for _, field := range []string{"keyring", "ca.key", "tls.key", "userKey", "encryptionPassphrase", "AWS_SECRET_ACCESS_KEY"} {
		if !fields[field] {
			t.Errorf("no Secret has a key in the field %s; found %v", field, fields)
		}
	}
	token := b.kubectl(t, "exec", "deployment/holdfast-operator", "--", "cat", "/var/run/secrets/kubernetes.io/serviceaccount/token")
	secrets[token] = "the operator's token"
	return secrets
}
