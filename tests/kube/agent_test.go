package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// testAgent runs the agent as a DaemonSet and asks each node's agent for its disks, both before and after the agent's pod is replaced.
func testAgent(t *testing.T, s *suite) {
	system := space{suite: s, name: cluster.SystemNamespace}
	manifest := filepath.Join(s.cluster.Repo, "deploy", "node", "agent.yaml")
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), patience)
		defer cancel()
		if t.Failed() {
			system.explain(ctx, t)
		}
		for _, arguments := range [][]string{
			{"--namespace", system.name, "delete", "--ignore-not-found", "--filename", manifest, "--timeout=110s"},
			{"label", "nodes", "--all", "holdfast.io/disks-"},
		} {
			if _, err := s.cluster.Kubectl(ctx, arguments...); err != nil {
				t.Errorf("%v: %v", arguments, err)
			}
		}
	})
	system.kubectl(t, "apply", "--filename", manifest)
	if n := system.kubectl(t, "get", "daemonset", "holdfast-agent", "--output", "jsonpath={.status.desiredNumberScheduled}"); n != "" &&
		n != "0" {
		t.Errorf("%s agents are to run, and no node has the label", n)
	}
	system.kubectl(t, "label", "nodes", "--all", "holdfast.io/disks=true")
	machine := disksHere(t)
	for _, node := range s.cluster.NodeNames() {
		pod := system.agentOn(t, node, "")
		if got := system.agentsDisks(t, pod, node); !slices.Equal(got, machine) {
			t.Errorf("the agent of %s has the disks %v, the machine has %v", node, got, machine)
		}
		system.kubectl(t, "delete", "pod", pod, "--timeout=110s")
		system.agentsDisks(t, system.agentOn(t, node, pod), node)
	}
}

// agentOn waits for a node's agent pod. The last argument names a deleted pod to ignore.
func (sp space) agentOn(t *testing.T, node, not string) string {
	t.Helper()
	var pod string
	eventually(t, "the agent of "+node, func() (bool, string) {
		pod = sp.kubectl(t, "get", "pods", "--selector", "app.kubernetes.io/name=holdfast-agent", "--field-selector", "spec.nodeName="+node,
			"--output", "jsonpath={.items[*].metadata.name}")
		return pod != "" && pod != not && !strings.Contains(pod, " "), pod
	})
	sp.waitReady(t, pod)
	return pod
}

// agentsDisks waits for an agent's first scan and returns its node's disks.
func (sp space) agentsDisks(t *testing.T, pod, node string) []string {
	t.Helper()
	var status agentapi.Status
	try := func(into any, arguments ...string) error {
		words := []string{"--namespace", sp.name, "exec", pod, "--", "holdfast", "--data-dir", "/var/lib/holdfast", "--output", "json"}
		out, err := sp.cluster.Kubectl(t.Context(), append(words, arguments...)...)
		if err == nil {
			err = json.Unmarshal(out, into)
		}
		return err
	}
	query := func(into any, arguments ...string) {
		t.Helper()
		if err := try(into, arguments...); err != nil {
			t.Fatalf("%v: %v", arguments, err)
		}
	}
	eventually(t, "an inventory of "+node, func() (bool, string) {
		err := try(&status, "agent", "status") // the pod is ready before the agent responds
		return err == nil && status.Generation > 0 && status.Waiting == "", fmt.Sprint(status.Waiting, err)
	})
	if status.Node != node || len(status.Proposed) > 0 {
		t.Errorf("%s says that it is %q, and proposes %v", node, status.Node, status.Proposed)
	}
	var plans []json.RawMessage
	query(&plans, "plan", "--root", "/host", "list")
	if len(plans) > 0 {
		t.Errorf("%s has plans: %s", node, plans)
	}
	var seen disk.Inventory
	query(&seen, "disks", "list", "--root", "/host")
	if status.Disks != len(seen.Disks) {
		t.Errorf("the agent of %s has %d disks in its inventory, the command line finds %v", node, status.Disks, names(seen.Disks))
	}
	return names(seen.Disks)
}

// disksHere returns the disks of the machine that the nodes run on.
func disksHere(t *testing.T) []string {
	t.Helper()
	found, err := disk.NewScanner(disk.Config{}).Scan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return names(slices.DeleteFunc(found.Disks, func(d storage.Disk) bool { return d.Because(storage.ReasonKind) }))
}

func names(disks []storage.Disk) []string {
	list := []string{}
	for _, d := range disks {
		list = append(list, d.Name)
	}
	slices.Sort(list)
	return list
}
