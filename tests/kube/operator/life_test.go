package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// TestDrains drains a node while a second drain waits.
func TestDrains(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	testDrains(t, b)
}

// TestLostNode runs dependent cases, like TestCephOnKubernetes: a node dies.
func TestLostNode(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	b.tell(t, []chapter{
		{"a cluster with a disk on each node", func(t *testing.T, b bed) {
			must(t, b.AddDisks(t.Context(), b.NodeNames()))
			must(t, b.StartOperator(t.Context()))
			must(t, b.ApplyFile(t.Context(), "cluster.yaml"))
			must(t, b.AwaitOSDs(t.Context(), len(b.NodeNames())))
		}},
		{"the monitor of a dead node is replaced, although operators die after each act", testFailover},
		{"there are as many monitors as are wanted", testMonitorCount},
	})
}

// drain runs `kubectl drain` with the usual flags.
func (b bed) drain(ctx context.Context, node string, timeout time.Duration) error {
	_, err := b.Kubectl(ctx, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout="+timeout.String())
	return err
}

// ceph runs a command in the pod of a monitor.
func (b bed) ceph(t *testing.T, monitor string, arguments ...string) string {
	t.Helper()
	return b.kubectl(t, append([]string{
		"exec", "deployment/ceph-mon-" + monitor, "--container=mon", "--", "ceph", "--conf=/ceph/ceph.conf", "--name=mon.",
		"--keyring=/ceph/keys/mon." + monitor + ".keyring",
	}, arguments...)...)
}

// monitorOn names the monitor of a node.
func (b bed) monitorOn(t *testing.T, node string) string {
	t.Helper()
	out := b.kubectl(t, "get", "services", "--selector=holdfast.io/kind=mon", "--output",
		`jsonpath={range .items[*]}{.metadata.annotations.holdfast\.io/node} {.metadata.labels.holdfast\.io/daemon}{"\n"}{end}`)
	for line := range strings.Lines(out) {
		if at, name, _ := strings.Cut(strings.TrimSpace(line), " "); at == node {
			return strings.TrimPrefix(name, "mon.")
		}
	}
	t.Fatalf("%s has no monitor: %s", node, out)
	return ""
}

// awaitEvent waits for an event on a node.
func (b bed) awaitEvent(t *testing.T, node, reason, message string) {
	t.Helper()
	eventually(t, reason+" on "+node, func() (bool, string) {
		out, err := b.Kubectl(t.Context(), "get", "events", "--namespace=default",
			"--field-selector=involvedObject.kind=Node,involvedObject.name="+node+",reason="+reason, "--output=jsonpath={.items[*].message}")
		must(t, err)
		return strings.Contains(string(out), message), string(out)
	})
}

func testDrains(t *testing.T, b bed) {
	stays := b.monitorOn(t, cluster.NodeC)
	must(t, b.drain(t.Context(), cluster.NodeA, 4*time.Minute))
	eventually(t, "noout for the OSDs of the drained node", func() (bool, string) {
		flags := strings.ReplaceAll(b.ceph(t, stays, "osd", "dump", "--format=json"), " ", "")
		return strings.Contains(flags, `"`+cluster.NodeA+`":["noout"]`), flags[max(0, strings.Index(flags, "crush_node_flags")):]
	})
	second := make(chan error, 1)
	go func() { second <- b.drain(t.Context(), cluster.NodeB, 8*time.Minute) }()
	b.awaitEvent(t, cluster.NodeB, "DrainWaits", cluster.NodeA)
	eventually(t, "a word on the second drain in the cluster's status", func() (bool, string) {
		task := b.status(t, "task")
		return strings.Contains(task, "the drain of "+cluster.NodeB+" is blocked"), task
	})
	select {
	case err := <-second:
		t.Fatalf("the second node was drained beside the first: %v", err)
	default:
	}
	eventually(t, "all OSDs and monitors of the other nodes at work", func() (bool, string) {
		osds, mons := b.status(t, "osds"), b.status(t, "mons")
		return osds == "2/3" && mons == "2/3", fmt.Sprintf("%s OSDs and %s monitors", osds, mons)
	})
	_, err := b.Kubectl(t.Context(), "uncordon", cluster.NodeA)
	must(t, err)
	must(t, <-second)
	_, err = b.Kubectl(t.Context(), "uncordon", cluster.NodeB)
	must(t, err)
	must(t, b.AwaitOSDs(t.Context(), 3))
	eventually(t, "a budget for all daemons again, and the end of noout", func() (bool, string) {
		guarded := b.kubectl(t, "get", "pdb/ceph-storage", "--output=jsonpath={.spec.selector.matchExpressions[0].values[*]}")
		flags := strings.Contains(b.ceph(t, stays, "osd", "dump", "--format=json"), `"noout"`)
		return len(strings.Fields(guarded)) == 6 && !flags, guarded
	})
}

func testFailover(t *testing.T, b bed) {
	b.kubectl(t, "patch", "cephcluster", "ceph", "--type=merge", "--patch",
		`{"spec": {"mon": {"allowMultiplePerNode": true}, "healthCheck": {"daemonHealth": {"mon": {"timeout": "20s"}}}}}`)
	dead := b.monitorOn(t, cluster.NodeC)
	stays, gone := b.monitorOn(t, cluster.NodeA), b.kubectl(t, "get", "service", "ceph-mon-"+dead, "--output=jsonpath={.spec.clusterIP}")
	must(t, b.KillNode(t.Context(), cluster.NodeC))
	last := ""
	eventually(t, "a monitor map with another monitor in place of the dead one", func() (bool, string) {
		names, quorum := b.quorum(t, stays)
		list, err := daemon.ParseCluster([]byte(b.kubectl(t, "get", "configmap", "ceph-monitors", `--output=jsonpath={.data.cluster\.json}`)))
		must(t, err)
		now := fmt.Sprint("the map has ", names, ", and daemons are told of")
		for _, m := range list.Monitors {
			now += " " + m.ID
		}
		if last != "" && now != last {
			t.Logf("%s: %s", time.Now().Format(time.TimeOnly), now)
			b.kubectl(t, "delete", "pod", "--selector=app.kubernetes.io/name=holdfast-operator", "--grace-period=0", "--force", "--wait=false")
		}
		last = now
		return len(names) == 3 && len(quorum) == 3 && !slices.Contains(names, dead), strings.Join(names, " ") + " " + b.status(t, "task")
	})
	b.follows(t, stays, gone)
	must(t, b.StartNode(t.Context(), cluster.NodeC))
	must(t, b.AwaitOSDs(t.Context(), 3))
}

// quorum returns the monitors in the monitor map, and those in the quorum.
func (b bed) quorum(t *testing.T, requested string) (names, quorum []string) {
	t.Helper()
	var status struct {
		Quorum []string `json:"quorum_names"`
		Map    struct {
			Monitors []struct {
				Name string `json:"name"`
			} `json:"mons"`
		} `json:"monmap"`
	}
	must(t, json.Unmarshal([]byte(b.ceph(t, requested, "quorum_status", "--format=json")), &status))
	for _, m := range status.Map.Monitors {
		names = append(names, m.Name)
	}
	return names, status.Quorum
}

// follows waits until every stored list of monitor addresses contains the current addresses and no longer contains the removed monitor's
// address. It also waits until the coordinators match the monitors.
func (b bed) follows(t *testing.T, requested, gone string) {
	t.Helper()
	for what, read := range map[string]func() string{
		"the cluster's ConfigMap": func() string { return b.kubectl(t, "get", "configmap", "ceph-monitors", "--output=jsonpath={.data}") },
		"the CSI services' map": func() string {
			return b.kubectl(t, "get", "configmap", "holdfast-csi-config", "--output=jsonpath={.data}")
		},
		"the configuration beside a monitor": func() string {
			return b.kubectl(t, "exec", "deployment/ceph-mon-"+requested, "--container=mon", "--", "cat", "/ceph/ceph.conf")
		},
		"the configuration of a node's OSDs": func() string {
			return b.kubectl(t, "exec", "daemonset/ceph-agent-"+cluster.NodeA, "--", "sh", "-c", "cat /var/lib/holdfast/*/ceph.conf")
		},
	} {
		eventually(t, what+" without "+gone, func() (bool, string) {
			text := read()
			return text != "" && !strings.Contains(text, gone+":") && !strings.Contains(text, `"`+gone+`"`), text
		})
	}
	b.coordinatorsFollow(t, requested)
}

// coordinatorsFollow waits until the coordinators' member list contains exactly the coordinators that run alongside the monitors.
func (b bed) coordinatorsFollow(t *testing.T, requested string) {
	t.Helper()
	names, _ := b.quorum(t, requested)
	slices.Sort(names)
	eventually(t, "the coordinators beside the monitors "+strings.Join(names, " "), func() (bool, string) {
		var status struct {
			Members []struct {
				Name string `json:"name"`
			} `json:"members"`
		}
		out := b.kubectl(t, "exec", "deployment/ceph-mon-"+requested, "--container=coordinator", "--", "holdfast", "coordinator", "status",
			"--output=json")
		must(t, json.Unmarshal([]byte(out), &status))
		var members []string
		for _, m := range status.Members {
			members = append(members, m.Name)
		}
		slices.Sort(members)
		return slices.Equal(members, names), strings.Join(members, " ")
	})
}

func testMonitorCount(t *testing.T, b bed) {
	had, _ := b.quorum(t, b.monitorOn(t, cluster.NodeA))
	stays := slices.Min(had) // the oldest
	for _, want := range []string{"1", "3"} {
		b.kubectl(t, "patch", "cephcluster", "ceph", "--type=merge", "--patch", `{"spec": {"mon": {"count": `+want+`}}}`)
		eventually(t, want+" monitors", func() (bool, string) {
			mons := b.status(t, "mons")
			return mons == want+"/"+want, mons + " " + b.status(t, "task")
		})
		b.coordinatorsFollow(t, stays)
	}
	if now, _ := b.quorum(t, stays); len(now) != 3 || slices.ContainsFunc(now, func(name string) bool {
		return name != stays && slices.Contains(had, name)
	}) {
		t.Errorf("the names %v come again: %v", had, now)
	}
}
