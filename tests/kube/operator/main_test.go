// Package operator creates a Ceph cluster from the files in deploy/, on a real Kubernetes of three
// nodes with disks of their own. It needs root, and the packages that cluster.Preflight names.
//
//	go test -timeout 30m ./tests/kube/operator
//
// HOLDFAST_KUBE_KEEP=1 leaves the cluster running afterwards, for inspection.
package operator

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// Timeouts that suffice on a slow machine.
const (
	bringUp  = 20 * time.Minute // the first time, Kubernetes is built from source
	takeDown = 3 * time.Minute
	patience = 12 * time.Minute
)

// bed is a Kubernetes cluster without Ceph.
type bed struct {
	*cluster.Cluster
	namespace string // the operator's
}

func newBed(t *testing.T) bed {
	t.Helper()
	return newBedOf(t, 0)
}

// newBedOf uses the given Ceph release in the image; 0 selects the default.
func newBedOf(t *testing.T, release int) bed {
	t.Helper()
	return start(t, cluster.Config{NoCeph: true, Nodes: 3, Release: release})
}

func start(t *testing.T, config cluster.Config) bed {
	t.Helper()
	if testing.Short() {
		t.Skip("-short leaves out what needs a cluster")
	}
	config.Log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	c, err := cluster.Open(config)
	if err == nil {
		err = c.Preflight()
	}
	if err != nil {
		tier.Missing(t, err.Error())
	}
	ctx, cancel := context.WithTimeout(t.Context(), bringUp)
	defer cancel()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), takeDown)
		defer cancel()
		if t.Failed() {
			c.Dump(ctx, t.Name())
		}
		if os.Getenv("HOLDFAST_KUBE_KEEP") != "" {
			return
		}
		if err := c.Down(ctx); err != nil {
			t.Error(err)
		}
	})
	if err := c.Up(ctx); err != nil {
		t.Fatal(err)
	}
	return bed{c, cluster.SystemNamespace}
}

// kubectl runs kubectl in the operator's namespace.
func (b bed) kubectl(t *testing.T, arguments ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := b.Kubectl(ctx, append([]string{"--namespace", b.namespace}, arguments...)...)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// status is a field of the CephCluster's status.
func (b bed) status(t *testing.T, field string) string {
	t.Helper()
	return b.kubectl(t, "get", "cephcluster", "ceph", "--output", "jsonpath={.status."+field+"}")
}

// eventually waits until done returns true.
func eventually(t *testing.T, what string, done func() (bool, string)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		ok, last := done()
		if ok {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s has not come; last seen: %s", what, last)
		case <-time.After(time.Second):
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
