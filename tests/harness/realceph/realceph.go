// Package realceph gives tests the real Ceph cluster that the test run started. HOLDFAST_TEST_CLUSTER names its data directory (tests/run
// sets it). Without a cluster a test is skipped, except in CI, where it fails because a skip would hide a gap in coverage.
package realceph

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Cluster is a cluster's location and credentials.
type Cluster struct {
	Dir         string
	Config      string // path of the cluster map
	Entry       clustermap.Cluster
	Credentials ceph.Credentials // the CSI provisioner's
}

// Need returns the cluster or skips the test.
func Need(t testing.TB) Cluster {
	t.Helper()
	dir := os.Getenv("HOLDFAST_TEST_CLUSTER")
	if dir == "" {
		tier.Missing(t, "needs a real Ceph cluster: run `holdfast up` and set HOLDFAST_TEST_CLUSTER to its data directory")
	}
	return Open(t, dir)
}

// Open returns the cluster in a data directory.
func Open(t testing.TB, dir string) Cluster {
	t.Helper()
	config := filepath.Join(dir, "csi", "config.json")
	clusters, err := clustermap.Open(config, filepath.Join(dir, "csi", "credentials"))
	if err != nil {
		t.Fatal(err)
	}
	list, err := clusters.Clusters()
	if err != nil || len(list) != 1 {
		t.Fatalf("cluster map %s: %v, %v", config, list, err)
	}
	credentials, err := clusters.Credentials(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	return Cluster{Dir: dir, Config: config, Entry: list[0], Credentials: credentials}
}

// Binary returns the path of a program of this tree, built by `make build`.
func Binary(t testing.TB, name string) string {
	t.Helper()
	path := filepath.Join(cmp.Or(os.Getenv("HOLDFAST_BIN"), checkout.Path("bin")), name)
	if _, err := os.Stat(path); err != nil {
		tier.Missing(t, "needs bin/"+name+": run `make build`")
	}
	return path
}
