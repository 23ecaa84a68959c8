package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

// TestPlansOnKubernetesAreAskedForInAReadyPod uses a kubectl that prints its arguments. tests/kube/operator uses the real one.
func TestPlansOnKubernetesAreAskedForInAReadyPod(t *testing.T) {
	dir := t.TempDir()
	const kubectl = `#!/bin/sh
case "$*" in
"--namespace=ceph get"*) echo mon-a=Running,False mon-b=Running,True;;
"--namespace=no-quorum get"*) echo mon-a=Pending,False mon-c=Running,False;;
*" get "*) ;;
*" watch "*) echo it has failed >&2; exit 3;;
*) echo "$*";;
esac
`
	if err := executable.Write(filepath.Join(dir, "kubectl"), []byte(kubectl)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	for _, c := range []struct {
		line, says string
		code       int
	}{
		{"plan approve 3f9a -n ceph --token A,B -o json",
			"--namespace=ceph exec mon-b --container=coordinator -- holdfast plan approve --output=json --token=A,B 3f9a\n", 0},
		{"-n ceph plan list", "-- holdfast plan list\n", 0},
		{"plan list -n no-quorum", "exec mon-c ", 0},
		{"plan list --namespace=", "--namespace is empty", 1},
		{"plan watch 3f9a -n ceph", "it has failed", 3},
		{"plan list -n empty", "no monitor pod is running in the namespace empty", 1},
		{"plan list -n ceph --data-dir /c", "--namespace and --data-dir refer to different clusters", 1},
	} {
		var out strings.Builder
		root := New(Streams{Out: &out, Err: &out}, "test")
		root.SetArgs(strings.Fields(c.line))
		err := root.ExecuteContext(t.Context())
		if output := fmt.Sprint(out.String(), err); console.CodeOf(err) != c.code || !strings.Contains(output, c.says) {
			t.Errorf("%s: status %d, %q, want %d, %q", c.line, console.CodeOf(err), output, c.code, c.says)
		}
	}
}
