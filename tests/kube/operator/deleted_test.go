package operator

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// mayDie selects the pods that can be deleted at any time without harming data.
const mayDie = "app.kubernetes.io/name in (holdfast-operator, holdfast-agent, ceph-mon)"

// TestDeletedPods follows the tutorial and adds a disk, while pods are deleted at random.
func TestDeletedPods(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	stop := b.deletePods(t, 15*time.Second)
	defer stop()
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	fsid, starts := b.status(t, "fsid"), b.osdStarts(t)
	b.push(t, "before")
	b.write(t, 300*storage.MiB)

	usable := b.usable(t)
	must(t, b.AddDisk(t.Context(), cluster.NodeB, 100*storage.GiB))
	must(t, b.TellDisks(t.Context()))
	must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())+1))
	eventually(t, "the end of the plan that moves data to the new disk", func() (bool, string) {
		task := b.status(t, "task")
		// Monitors are being deleted, so the command may fail.
		pgs, err := b.Kubectl(t.Context(), "--namespace", cluster.SystemNamespace, "exec", "deployment/ceph-mon-a", "--container=mon", "--",
			"ceph", "--conf=/ceph/ceph.conf", "--name=mon.", "--keyring=/ceph/keys/mon.a.keyring", "--connect-timeout=10", "pg", "ls-by-osd", "3")
		return task == "" && err == nil && strings.Contains(string(pgs), "active+clean"), task
	})
	if now := b.usable(t); now > usable*11/10 { // each node has one of the three copies
		t.Errorf("a disk on one node alone has raised the usable space from %s to %s", usable, now)
	}
	stop()
	must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())+1))
	b.pull(t, "before")
	b.push(t, "after")
	b.pull(t, "after")
	if now := b.status(t, "fsid"); now != fsid {
		t.Errorf("the cluster was %s and is %s", fsid, now)
	}
	now := b.osdStarts(t)
	for osd, start := range starts {
		if now[osd] != start {
			t.Errorf("%s ran since %s, and now since %s", osd, start, now[osd])
		}
	}
}

// deletePods deletes one pod after another until the returned function is called. Every other deletion has no grace period.
func (b bed) deletePods(t *testing.T, every time.Duration) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	group.Go(func() {
		ticker := time.NewTicker(every)
		defer ticker.Stop()
		for i := 0; ; i++ {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			out, err := b.Kubectl(ctx, "--namespace", cluster.SystemNamespace, "get", "pods", "--selector", mayDie, "--output=name")
			pods := strings.Fields(string(out))
			if err != nil || len(pods) == 0 {
				continue // no pods yet
			}
			arguments := []string{"--namespace", cluster.SystemNamespace, "delete", pods[rand.IntN(len(pods))], "--wait=false"}
			if i%2 == 1 {
				arguments = append(arguments, "--grace-period=0", "--force")
			}
			t.Logf("%s: %s", time.Now().Format(time.TimeOnly), strings.Join(arguments[2:], " "))
			_, _ = b.Kubectl(ctx, arguments...) // the pod may already be gone
		}
	})
	return func() { cancel(); group.Wait() }
}
