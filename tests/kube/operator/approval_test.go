package operator

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// testApprovers tests a user who may change the CephCluster, first without permission to approve plans and then with it.
func testApprovers(t *testing.T, b bed) {
	b.kubectl(t, "create", "role", "editor", "--verb=get,patch", "--resource=cephclusters")
	b.kubectl(t, "create", "rolebinding", "editor", "--role=editor", "--user=editor")
	b.kubectl(t, "annotate", "--overwrite", "cephcluster", "ceph", "holdfast.io/approve=one,two")
	try := func(patch string) error {
		_, err := b.Kubectl(t.Context(), "--namespace", cluster.SystemNamespace, "--as=editor", "patch", "cephcluster", "ceph",
			"--dry-run=server", "--type=merge", "--patch", patch)
		return err
	}
	may := func(patches ...string) {
		for _, patch := range patches {
			eventually(t, "the right to "+patch, func() (bool, string) { err := try(patch); return err == nil, fmt.Sprint(err) })
		}
	}
	may(`{"spec": {"mgr": {"count": 1}}}`, `{"metadata": {"annotations": {"holdfast.io/approve": "two"}}}`,
		`{"metadata": {"annotations": null}}`)
	approvals := []string{
		`{"metadata": {"annotations": {"holdfast.io/approve": "one three"}}}`, `{"spec": {"removeOSDsIfOutAndSafeToRemove": true}}`,
	}
	for _, patch := range approvals {
		if err := try(patch); err == nil || !strings.Contains(err.Error(), "approves plans, and editor lacks the permission") {
			t.Errorf("%s without the right: %v", patch, err)
		}
	}
	b.kubectl(t, "create", "rolebinding", "approver", "--role=holdfast-approver", "--user=editor")
	may(approvals...)
	b.kubectl(t, "annotate", "cephcluster", "ceph", "holdfast.io/approve-")
}

// plugin runs `kubectl holdfast` as on an administrator's machine, and returns all that it prints.
func (b bed) plugin(t *testing.T, arguments ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Symlink(filepath.Join(b.Repo, "bin", "holdfast"), filepath.Join(dir, "kubectl-holdfast")))
	out, err := command.System{}.Run(t.Context(),
		b.PluginCommand(dir, append([]string{"holdfast", "-n", cluster.SystemNamespace}, arguments...)...))
	return string(out.Stdout) + string(out.Stderr), err
}
