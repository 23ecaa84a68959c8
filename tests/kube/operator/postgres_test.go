package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// startPostgres creates a cluster with the pods of testdata/postgres.yaml, the writers and the registry.
func startPostgres(t *testing.T, b bed) {
	must(t, b.AddPostgres(t.Context()))
	must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
	must(t, b.ApplyFile(t.Context(), "blockpool.yaml"))
	must(t, b.ApplyFile(t.Context(), "csi/rbd/storageclass.yaml"))
	b.kubectl(t, "wait", "cephblockpool/rbd", "--for=condition=Ready", "--timeout=10m")
	b.tenant(t, "apply", "--filename", b.Repo+"/tests/kube/operator/testdata/postgres.yaml")
	b.push(t, "before")
	b.startWriters(t)
	b.awaitWhole(t)
	if got := b.status(t, "failover"); got != "Automatic" {
		t.Errorf("status.failover of a new cluster is %q", got)
	}
}

// tenant runs kubectl in the namespace default.
func (b bed) tenant(t *testing.T, arguments ...string) string {
	t.Helper()
	b.namespace = "default"
	return b.kubectl(t, arguments...)
}

// database returns the UID and the node of PostgreSQL's pod. Both are "" while there is none.
func (b bed) database(t *testing.T) (uid, node string) {
	t.Helper()
	uid, node, _ = strings.Cut(b.tenant(t, "get", "pods", "--selector=app=db", "--output",
		"jsonpath={.items[*].metadata.uid} {.items[*].spec.nodeName}"), " ")
	return uid, node
}

// tenantPods lists the UIDs of the pods with PVCs.
func (b bed) tenantPods(t *testing.T) string {
	t.Helper()
	const uids = `--output=jsonpath={range .items[*]}{.metadata.name}={.metadata.uid} {end}`
	return b.tenant(t, "get", "pods", uids) + " " + b.tenant(t, "get", "pods", "--namespace=kube-registry", uids)
}

// successes returns the time and the text of each line of a container's log.
func (b bed) successes(t *testing.T, pod, container string) (times []time.Time, texts []string) {
	t.Helper()
	out, _ := b.Kubectl(t.Context(), "logs", pod, "--container", container, "--timestamps") // the pod may not run yet
	for line := range strings.Lines(string(out)) {
		stamp, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		at, err := time.Parse(time.RFC3339Nano, stamp)
		must(t, err)
		times, texts = append(times, at), append(texts, text)
	}
	return times, texts
}

// longestPause waits for a new success of a client, and returns the longest time without one since the start.
func (b bed) longestPause(t *testing.T, pod, container string, start time.Time) (longest time.Duration) {
	t.Helper()
	var times []time.Time
	now := time.Now()
	eventually(t, "a success of "+pod+"/"+container, func() (bool, string) {
		times, _ = b.successes(t, pod, container)
		return slices.ContainsFunc(times, now.Before), b.status(t, "checks")
	})
	for _, at := range slices.DeleteFunc(times, start.After) {
		longest, start = max(longest, at.Sub(start)), at
	}
	return longest.Round(time.Second / 10)
}

// awaitWhole waits until all nodes take pods, all daemons and mounts work, and all clients succeed.
func (b bed) awaitWhole(t *testing.T) {
	t.Helper()
	eventually(t, "a whole cluster", func() (bool, string) {
		taints := b.kubectl(t, "get", "nodes", "--output=jsonpath={.items[*].spec.taints[*].key}")
		checks, data := b.status(t, "checks[*].code"), b.status(t, "verdict.data")+"; "+b.status(t, "verdict.writes")
		hasProblem := slices.ContainsFunc([]codes.Code{codes.MachineDown, codes.MonDown, codes.MDSDown, codes.VolumeDown, codes.VolumeEvicted},
			func(c codes.Code) bool { return strings.Contains(checks, string(c)) })
		return taints == "" && !hasProblem && strings.HasSuffix(data, "3 copies; work"), fmt.Sprintln(taints, b.status(t, "checks"), data)
	})
	b.longestPause(t, "clients", "commits", time.Now())
	b.writesGoOn(t, b.NodeNames()...)
	b.awaitJobBesideDatabase(t)
}

func (b bed) awaitJobBesideDatabase(t *testing.T) {
	t.Helper()
	_, node := b.database(t)
	eventually(t, "the Job's pod on "+node, func() (bool, string) {
		out := b.tenant(t, "get", "pods", "--selector=job-name=job", "--output=jsonpath={.items[*].spec.nodeName} {.items[*].status.phase}")
		return out == node+" Running", out
	})
}

// checkDatabase compares the table with the acknowledged commits, and checks all pages and indexes.
func (b bed) checkDatabase(t *testing.T) {
	t.Helper()
	_, acked := b.successes(t, "clients", "commits")
	run := []string{"exec", "clients", "--container=commits", "--"}
	stored := strings.Fields(b.tenant(t, append(run, "psql", "-Atc", "select id from acked")...))
	if lost := slices.DeleteFunc(slices.Clone(acked), func(id string) bool { return slices.Contains(stored, id) }); len(lost) > 0 {
		t.Errorf("of %d commits, these are lost: %v", len(acked), lost)
	}
	b.tenant(t, append(run, "pg_amcheck", "--install-missing", "--heapallindexed", "postgres")...)
	t.Logf("all %d commits are there", len(acked))
}

// eventTime waits for an Event in the namespace default, and returns when the last one with this reason has happened after the start.
func (b bed) eventTime(t *testing.T, object, reason string, start time.Time) (after time.Duration) {
	t.Helper()
	eventually(t, reason+" on "+object, func() (bool, string) {
		out := b.tenant(t, "get", "events.events.k8s.io", "--field-selector=regarding.name="+object+",reason="+reason,
			"--output=jsonpath={.items[*].eventTime} {.items[*].deprecatedLastTimestamp}")
		for stamp := range strings.FieldsSeq(out) {
			at, _ := time.Parse(time.RFC3339Nano, stamp) // each Event has only one of the two
			after = max(after, at.Sub(start))
		}
		return after > 0, out + b.status(t, "checks")
	})
	return after.Round(time.Second / 10)
}

// loseDatabaseNode takes PostgreSQL's node away, waits until another one serves, and logs the times. It returns the lost node.
func (b bed) loseDatabaseNode(t *testing.T, lose func(node string) error) string {
	t.Helper()
	old, node := b.database(t)
	writers, _ := b.writersByNode(t)
	onNode := b.kubectl(t, "get", "pods", "--field-selector=spec.nodeName="+node, "--output=name")
	t.Logf("%s has %s; %s; leaders: %s", node, strings.Fields(onNode), b.ceph(t, b.monitorOn(t, cluster.NodeC), "mds", "stat"),
		b.kubectl(t, "get", "leases", "--output=jsonpath={.items[*].spec.holderIdentity}"))
	start := time.Now()
	must(t, lose(node))
	fenced, deleted := b.eventTime(t, "data-db-0", "Fenced", start), b.eventTime(t, "db-0", "Failover", start)
	if fenced > deleted {
		t.Errorf("the pod was deleted after %s, and its volume fenced after %s", deleted, fenced)
	}
	commits := b.longestPause(t, "clients", "commits", start)
	if uid, now := b.database(t); uid == old || now == node {
		t.Fatalf("PostgreSQL's pod is %s on %s", uid, now)
	}
	t.Logf("dead after %s, fenced %s, deleted %s, attached %s, started %s; pauses: PostgreSQL %s, CephFS %s, RBD %s",
		b.eventTime(t, node, "Failover", start), fenced, deleted, b.eventTime(t, "db-0", "SuccessfulAttachVolume", start),
		b.eventTime(t, "db-0", "Started", start), commits, b.longestPause(t, writers[cluster.NodeC], "writer", start),
		b.longestPause(t, "clients", "rbd", start))
	b.awaitJobBesideDatabase(t)
	return node
}
