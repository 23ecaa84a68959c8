package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/control/notify/notifytest"
	"github.com/holdfast-storage/holdfast/pkg/control/support"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

func TestTargetsAreAddedTestedAndRemovedWhileTheClusterIsDown(t *testing.T) {
	dir := t.TempDir()
	mail, hook := notifytest.MailServer(t, notify.StartTLS, "PLAIN"), notifytest.Receiver(t)
	files := map[string]string{"cluster.json": `{"kind": "` + config.IdentityKind + `"}`, "ca": mail.CA, "url": hook.Address}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addMail := "add admins --type mail --server " + mail.Address + " --from a@example.org --to b@example.org --username nas --ca-file DIR/ca"
	for _, c := range [][2]string{
		{"test", "there are no targets"},
		{addMail + " --dry-run", "would store"},
		{addMail, "stored the notification target admins (mail to b@example.org)"},
		{addMail, "change it with --replace"},
		{addMail + " --url-file DIR/url", "--url-file does not apply"},
		{"add phone --type ntfy --url-file " + hook.Address, "takes the path of a file"},
		{"add " + hook.Address + " --type ntfy", "the name of a target"},
		{"add phone --type ntfy --url-file DIR/url", "stored"},
		{"test", "the test failed for 1 target"},
		{"add phone --type ntfy --url-file DIR/url --ca-file DIR/ca --replace", "stored"},
		{"test phone -o json", `"accepted": true`},
		{"test admins", "no supervisor is running"},
		{"list -o yaml", "destination: 127.0.0.1:"},
		{"remove admins --dry-run", "would remove"},
		{"remove admins", "removed the target admins"},
		{"test admins", "there is no target admins"},
	} {
		var out strings.Builder
		root := New(Streams{In: strings.NewReader(notifytest.Password + "\n"), Out: &out, Err: &out}, "test")
		root.SetArgs(strings.Fields(strings.ReplaceAll("--data-dir DIR notify "+c[0], "DIR", dir)))
		fmt.Fprint(&out, root.ExecuteContext(t.Context()))
		if text := out.String(); !strings.Contains(text, c[1]) || strings.Contains(text, notifytest.Path) || strings.Contains(text, "horse") {
			t.Errorf("%s: want %q, got:\n%s", c[0], c[1], text)
		}
	}
	if len(mail.Deliveries()) != 2 || len(hook.Deliveries()) != 1 {
		t.Errorf("%d mails and %d requests", len(mail.Deliveries()), len(hook.Deliveries()))
	}
	if info, err := os.Stat(filepath.Join(dir, "notify", "phone.target")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	source, err := support.Machine{Dir: dir}.Source()
	if last := source.Secrets[len(source.Secrets)-1]; err != nil || "/"+last.Reveal() != notifytest.Path {
		t.Errorf("`holdfast support` does not know the webhook's secret: %v", err)
	}
}

// notifyKubectl plays an operator that fails the test of one target.
const notifyKubectl = `#!/bin/sh
case "$*" in
*" --all-namespaces "*) echo holdfast-system;;
*" annotate --overwrite cephclusters.holdfast.io ceph ` + v1alpha1.NotifyTest + `="*) echo "${6#*=}" > "$0.request";;
*" get lease"*) echo "{\"spec\": {\"holderIdentity\": \"x\", \"renewTime\": \"$(date -u +%FT%TZ)\"}}";;
*" get cephclusters"*) request=$(cat "$0.request" 2> /dev/null)
  case $request in good/*) good=$request;; *) bad=$request;; esac
  echo '{"items": [{"metadata": {"name": "ceph"}, "status": {"notifications": [
    {"name": "good", "type": "ntfy", "delaySeconds": 60, "testRequest": "'$good'"},
    {"name": "bad", "type": "mail", "queued": 2, "error": "refused", "testRequest": "'$bad'", "testError": "refused"}]}}]}';;
esac
`

func TestPluginAsksTheOperatorForATest(t *testing.T) {
	installFakeKubectl(t)
	dir, _, _ := strings.Cut(os.Getenv("PATH"), ":")
	if err := executable.Write(filepath.Join(dir, "kubectl"), []byte(notifyKubectl)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		line, says string
		code       int
	}{
		{"test good", "the server accepted", 0}, {"test", "bad   failed: refused", 1}, {"test other", "no such target", 1},
		{"list", "1m0s", 0}, {"add phone --type ntfy", "create secret generic", 1}, {"remove phone", "spec.notifications", 1},
	} {
		if out, code := runPlugin(t, strings.Fields("notify "+c.line)...); code != c.code || !strings.Contains(out, c.says) {
			t.Errorf("%s: exit status %d:\n%s", c.line, code, out)
		}
	}
}
