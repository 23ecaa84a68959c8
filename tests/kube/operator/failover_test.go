package operator

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

var postgres = chapter{"PostgreSQL, writers and the registry start", startPostgres}

// TestFailover runs dependent cases, like TestCephOnKubernetes.
func TestFailover(t *testing.T) {
	newBed(t).tell(t, []chapter{
		postgres,
		{"a power cut moves PostgreSQL, and the node's return moves nothing", testPowerCut},
		{"a pod whose cable was pulled writes nothing after the fence", testPulledCable},
		{"a stopped kubelet, a short gap and an outage of the API server move nothing", testNothingMoves},
		{"a killed ceph-fuse is reported and repaired", testKilledFuse},
		{"a full PVC is reported", testFullClaim},
	})
}

// TestFailoverTimes logs the figures of the manual.
func TestFailoverTimes(t *testing.T) {
	tier.Long(t)
	story := []chapter{postgres}
	for range 5 {
		story = append(story, chapter{"a power cut", testPowerCut}, chapter{"a killed ceph-fuse", testKilledFuse})
	}
	newBed(t).tell(t, story)
}

// TestBusyNodesStay keeps all processors busy for 50 minutes, or for HOLDFAST_BUSY_TIME.
func TestBusyNodesStay(t *testing.T) {
	tier.Long(t)
	lasting, err := time.ParseDuration(os.Getenv("HOLDFAST_BUSY_TIME"))
	if err != nil {
		lasting = 50 * time.Minute
	}
	newBed(t).tell(t, []chapter{postgres, {"busy processors move nothing", func(t *testing.T, b bed) {
		b.movesNothing(t, func() {
			ctx, cancel := context.WithTimeout(t.Context(), lasting)
			defer cancel()
			for range 2 * runtime.NumCPU() {
				load := exec.CommandContext(ctx, "sha256sum", "/dev/zero")
				must(t, load.Start())
				defer load.Wait()
			}
		})
	}}})
}

// movesNothing checks that no pod is replaced and no client is fenced by a disturbance.
func (b bed) movesNothing(t *testing.T, disturb func()) {
	t.Helper()
	fences := func() string {
		return b.tenant(t, "get", "events", "--all-namespaces", "--field-selector=reason=Fenced", "--output=name")
	}
	pods, fenced := b.tenantPods(t), fences()
	disturb()
	b.awaitWhole(t)
	if now, fencedNow := b.tenantPods(t), fences(); now != pods || len(fencedNow) > len(fenced) {
		t.Errorf("the pods were %s\nand are %s\nfences: %s", pods, now, fencedNow)
	}
	b.checkDatabase(t)
}

// registryServes pulls the manifest through the registry's replicas on the other nodes.
func (b bed) registryServes(t *testing.T, lost string) {
	t.Helper()
	addresses := strings.Fields(b.tenant(t, "get", "pods", "--namespace=kube-registry", "--field-selector=spec.nodeName!="+lost, "--output",
		`jsonpath={.items[?(@.status.containerStatuses[0].ready==true)].status.podIP}`))
	if len(addresses) < 2 {
		t.Errorf("the registry's ready replicas are %v", addresses)
	}
	for _, address := range addresses {
		out := b.tenant(t, "exec", "clients", "--container=commits", "--", "wget", "-qO-",
			"http://"+net.JoinHostPort(address, "5000")+"/v2/life/before/tags/list")
		if !strings.Contains(out, `"1"`) {
			t.Errorf("the replica %s has the tags %s", address, out)
		}
	}
}

func testPowerCut(t *testing.T, b bed) {
	node := b.loseDatabaseNode(t, func(node string) error { return b.KillNode(t.Context(), node) })
	b.registryServes(t, node)
	b.awaitStatusText(t, "checks", "node "+node+" does not respond; no PVC waits for it")
	if next := b.status(t, "verdict.next"); next != "bring node "+node+" back" {
		t.Errorf("the next step is %q; %s", next, b.status(t, "checks"))
	}
	moved, _ := b.database(t)
	must(t, b.StartNode(t.Context(), node))
	b.awaitWhole(t)
	if uid, _ := b.database(t); uid != moved {
		t.Error("PostgreSQL has moved again")
	}
	b.checkDatabase(t)
	b.pull(t, "before")
}

func testPulledCable(t *testing.T, b bed) {
	marker := []string{"exec", "db-0", "--container=marker", "--"}
	b.tenant(t, append(marker, "sh", "-c", "echo > /dev/shm/repeat")...)
	synced := b.synced(t)
	node := b.loseDatabaseNode(t, func(node string) error { return b.SetCable(t.Context(), node, false) })
	b.registryServes(t, node)
	must(t, b.Signal(node, "postgres", 0)) // the old pod still runs
	moved, _ := b.database(t)
	must(t, b.SetCable(t.Context(), node, true))
	b.awaitWhole(t)
	if err := b.Signal(node, "postgres", 0); err == nil {
		t.Error("the old pod still runs on the node that is back")
	}
	by, _, _ := bytes.Cut([]byte(b.tenant(t, append(marker, "dd", "if=/data/by", "bs=4096", "iflag=direct", "status=none")...)), []byte("\n"))
	if uid, _ := b.database(t); uid != moved || string(by) != moved {
		t.Errorf("the pod is %s after %s, and the block was last written by %s", uid, moved, by)
	}
	b.checkDatabase(t)
	b.nothingIsLost(t, synced)
	eventually(t, "the end of the fences", func() (bool, string) {
		out := b.ceph(t, b.monitorOn(t, cluster.NodeC), "osd", "blocklist", "ls")
		return !strings.Contains(out, fmt.Sprint(" ", time.Now().Year()+1, "-")), out
	})
}

func testNothingMoves(t *testing.T, b bed) {
	_, node := b.database(t)
	stop := func(below, program string) {
		must(t, b.Signal(below, program, syscall.SIGSTOP))
		wait.For(t.Context(), decide.LeaseSilence+decide.CephSilence+decide.MaxGap)
		must(t, b.Signal(below, program, syscall.SIGCONT))
	}
	b.movesNothing(t, func() {
		stop(node, "kubelet")
		must(t, b.SetCable(t.Context(), node, false))
		wait.For(t.Context(), 10*time.Second)
		must(t, b.SetCable(t.Context(), node, true))
		b.awaitWhole(t)
		stop("kube-apiserver", "kube-apiserver")
		eventually(t, "a leading operator that has seen the outage's end", func() (bool, string) {
			renewed := b.kubectl(t, "get", "lease", "holdfast-operator", "--output=jsonpath={.spec.renewTime}")
			at, _ := time.Parse(time.RFC3339Nano, renewed)
			return time.Since(at) < decide.MaxGap, renewed
		})
		wait.For(t.Context(), decide.LeaseSilence)
	})
}

// testKilledFuse breaks two mounts at once: that of the writer, which belongs to a DaemonSet, and that of the registry.
func testKilledFuse(t *testing.T, b bed) {
	old, _ := b.writersByNode(t)
	start := time.Now()
	must(t, b.Signal(cluster.NodeC, "ceph-fuse", syscall.SIGKILL))
	reported := b.eventTime(t, "numbers", "MountBroken", start)
	b.awaitStatusText(t, "checks", string(codes.VolumeDown))
	evicted := b.eventTime(t, old[cluster.NodeC], "RepairingMount", start)
	var pods map[string]string
	eventually(t, "a new writer", func() (bool, string) {
		pods, _ = b.writersByNode(t)
		return pods[cluster.NodeC] != "" && pods[cluster.NodeC] != old[cluster.NodeC], b.status(t, "checks")
	})
	t.Logf("reported after %s, evicted %s, works %s", reported, evicted, b.longestPause(t, pods[cluster.NodeC], "writer", start))
	b.awaitWhole(t)
	b.pull(t, "before")
}

func testFullClaim(t *testing.T, b bed) {
	b.tenant(t, "exec", "clients", "--container=rbd", "--", "sh", "-c", "busybox fallocate -l 290M /own/large")
	b.awaitStatusText(t, "checks", "a PVC is nearly full: default/neighbour")
	if list, err := b.pluginOutput(t, "", "plan", "list", "--all", "--output=json"); err != nil {
		t.Errorf("without --namespace, the plugin lists the plans %s: %v", list, err)
	}
}
