package operator

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestReleasedOperator upgrades a cluster of the last released version while pods write.
func TestReleasedOperator(t *testing.T) { testOperatorUpgrade(t, released.Latest) }

// TestFirstReleasedOperator upgrades a cluster of the first version that had an operator. Kubernetes has no command that stops a whole
// cluster, so this upgrade is a rolling one too.
func TestFirstReleasedOperator(t *testing.T) { testOperatorUpgrade(t, released.Second) }

// testOperatorUpgrade creates a cluster with the manifests and programs of a commit. Today's operator takes it over while pods write.
func testOperatorUpgrade(t *testing.T, commit string) {
	tier.Long(t)
	b := newBed(t)
	must(t, b.AddReleasedImages(t.Context(), released.ProgramsOf(t, commit)))
	old := t.TempDir()
	released.Files(t, commit, old, "deploy")
	manifest := filepath.Join(old, "deploy", "operator.yaml")
	text, err := os.ReadFile(manifest)
	must(t, err)
	must(t, os.WriteFile(manifest, bytes.ReplaceAll(text, []byte("holdfast:dev"), []byte("holdfast:released")), 0o600))
	today := b.Repo
	// The harness locates Kubernetes' programs through files in the tests directory.
	must(t, os.Symlink(filepath.Join(today, "tests"), filepath.Join(old, "tests")))
	b.Repo = old
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	must(t, b.ApplyFile(t.Context(), "objectstore.yaml"))
	b.Repo = today
	b.push(t, "before")
	b.startWriters(t)
	b.openShop(t, "default")
	identity := func() string { return b.kubectl(t, "get", "secret", "ceph-identity", "--output=jsonpath={.data}") }
	pgs := func() map[string]int {
		var pools []struct {
			Name string `json:"pool_name"`
			PGs  int    `json:"pg_num_target"`
		}
		must(t, json.Unmarshal([]byte(b.ceph(t, "a", "osd", "pool", "ls", "detail", "--format=json")), &pools))
		counts := map[string]int{}
		for _, p := range pools {
			counts[p.Name] = p.PGs
		}
		return counts
	}
	keys, before, pgsBefore := identity(), b.synced(t), pgs()

	must(t, b.StartOperator(t.Context()))
	eventually(t, "today's image in all pods of the cluster", func() (bool, string) {
		images := b.kubectl(t, "get", "pods", "--selector=holdfast.io/cluster=ceph", "--output=jsonpath={.items[*].spec.containers[*].image}")
		task := b.status(t, "task")
		return !strings.Contains(images, "released") && task == "", task + ": " + images
	})
	must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())))
	eventually(t, "today's cluster version", func() (bool, string) {
		version := b.status(t, "clusterVersion")
		return version == fmt.Sprint(clusterversion.Current), version + ": " + b.status(t, "checks")
	})
	pgsAfter := pgs()
	for pool, count := range pgsBefore { // only an approved plan merges PGs
		if pgsAfter[pool] < count {
			t.Errorf("the upgrade has merged the PGs of %s from %d to %d", pool, count, pgsAfter[pool])
		}
	}
	if identity() != keys {
		t.Error("the cluster has other keys")
	}
	b.writesGoOn(t, b.NodeNames()...)
	b.nothingIsLost(t, before)
	b.pull(t, "before")
	b.shopSells(t, "default", 5)
	if mode := b.kubectl(t, "exec", "deployment/ceph-mon-a", "--container=mon", "--", "stat", "--format=%a", "/ceph/mon.a"); mode != "700" {
		t.Errorf("the monitor's store has mode %s", mode)
	}
	if got := b.ceph(t, "a", "auth", "get", "client.hf-csi-provisioner"); !strings.Contains(got, "allow rwp") {
		t.Error("the provisioner has not got the caps to copy CephFS volumes")
	}
}
