package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

// uiKubectl simulates a page that is published at a URL. tests/kube/operator forwards a port with the real kubectl.
const uiKubectl = `#!/bin/sh
case "$*" in
*" --all-namespaces "*) echo holdfast-system;;
"--namespace=off get cephclusters"*) echo '{"items": [{"metadata": {"name": "ceph"}}]}';;
*" get cephclusters"*) echo '{"items": [{"metadata": {"name": "ceph"}, "spec": {"dashboard": {"enabled": true}}}]}';;
*" get deployment ceph-ui "*) echo '{"metadata": {"annotations": {"holdfast.io/url": "https://example.org/storage/"}},
  "status": {"replicas": 1, "updatedReplicas": 1, "readyReplicas": 1}}';;
"--namespace=forbidden get secret"*) echo Forbidden >&2; exit 1;;
*" get secret ceph-ui-session "*) echo '{"data": {"session.key": "a2tra2tra2tra2tra2tra2tra2tra2tra2tra2tra2tra2tr"}}';;
*" patch secret ceph-ui-session "*) grep -q session.key;;
*" rollout restart deployment/ceph-ui") ;;
*" port-forward "*) echo address already in use >&2; exit 1;;
*) exit 1;;
esac
`

func TestWebPageOnKubernetes(t *testing.T) {
	dir := t.TempDir()
	if err := executable.Write(filepath.Join(dir, "kubectl"), []byte(uiKubectl)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv(console.DataDirVariable, "")
	for _, c := range []struct {
		line, want string
		fails      bool
	}{
		{"ui", "https://example.org/storage/login#", false},
		{"-n other ui logout --all", "all users are logged out", false},
		{"ui stop -n off", "already disabled", false},
		{"ui stop", `-n holdfast-system patch cephclusters.holdfast.io ceph --type=merge -p '{"spec":{"dashboard":{"enabled":false}}}'`, true},
		{"ui -n off", `-n off patch cephclusters.holdfast.io ceph --type=merge -p '{"spec":{"dashboard":{"enabled":true}}}'`, true},
		{"ui -n forbidden", "needs permission to get the Secret ceph-ui-session", true},
		{"ui --listen 127.0.0.1:8470", "address already in use", true},
		{"ui --listen 0.0.0.0:8470", "want a loopback address", true},
		{"ui --url https://example.org/", "set spec.ui.url", true},
	} {
		if output, code := runPlugin(t, strings.Fields(c.line)...); !strings.Contains(output, c.want) || (code != 0) != c.fails {
			t.Errorf("%s: status %d, %s", c.line, code, output)
		}
	}
}
