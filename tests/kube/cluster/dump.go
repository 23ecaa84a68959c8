package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// obstacles describes what keeps the CephCluster from being healthy and ready: its health checks, conditions and current task.
func (c *Cluster) obstacles(ctx context.Context) string {
	out, err := c.Kubectl(ctx, "--namespace", SystemNamespace, "get", "cephclusters", "--output", `jsonpath={range .items[*]}`+
		`checks: {.status.checks}; task: {.status.task}; conditions: {range .status.conditions[*]}{.type}={.status} ({.message}) {end}{end}`)
	if err != nil {
		return "unknown: " + err.Error()
	}
	return string(out)
}

// Dump saves diagnostics after the failure of a test: all objects, all events, and the logs of the nodes and of the pods. They are
// outside of the cluster's directory, so that the next test does not remove them. Dump is best effort and reports no errors.
func (c *Cluster) Dump(ctx context.Context, test string) {
	c.Log.Info("the state of the CephCluster", "status", c.obstacles(ctx))
	dir := filepath.Join(c.logDir(), "dump")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return
	}
	save := func(name string, arguments ...string) string {
		out, err := c.Kubectl(ctx, arguments...)
		if err != nil {
			out = append(out, err.Error()...)
		}
		_ = os.WriteFile(filepath.Join(dir, name), out, 0o644)
		return string(out)
	}
	save("pods.txt", "get", "pods", "--all-namespaces", "--output", "wide")
	save("nodes.txt", "describe", "nodes")
	save("volumes.txt", "get", "persistentvolumeclaims,persistentvolumes,volumeattachments,csistoragecapacities,csinodes", "--all-namespaces",
		"--output", "yaml")
	save("ceph.txt", "--namespace", SystemNamespace, "get", "cephclusters,cephfilesystems,configmaps", "--output", "yaml")
	save("events.txt", "get", "events", "--all-namespaces", "--sort-by=.metadata.creationTimestamp")
	pods := save("names.txt", "--namespace", SystemNamespace, "get", "pods", "--output", "name")
	for pod := range strings.FieldsSeq(pods) {
		name := filepath.Base(pod)
		save(name+".txt", "--namespace", SystemNamespace, "describe", pod)
		// Without --ignore-errors, kubectl stops at the first container that has not started, or has not restarted.
		logs := []string{"--namespace", SystemNamespace, "logs", pod, "--all-containers", "--prefix", "--ignore-errors"}
		save(name+".log", append(logs, "--tail=-1")...)
		save(name+".previous.log", append(logs, "--previous")...)
	}
	// The tests' own pods show what an application saw.
	for pod := range strings.FieldsSeq(save("default.names.txt", "--namespace=default", "get", "pods", "--output", "name")) {
		name := "default." + filepath.Base(pod)
		logs := []string{"--namespace=default", "logs", pod, "--all-containers", "--ignore-errors", "--timestamps", "--tail=100"}
		save(name+".log", logs...)
		save(name+".previous.log", append(logs, "--previous")...)
	}
	kept := filepath.Join(filepath.Dir(c.Dir), "failed-"+strings.ReplaceAll(test, "/", "-"))
	err := errors.Join(os.RemoveAll(kept), os.CopyFS(kept, os.DirFS(c.logDir())))
	c.Log.Info("objects, events and logs are saved", "dir", kept, "err", err)
}
