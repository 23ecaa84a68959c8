package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestThreeNodes checks that nodes and pods reach the pods of all nodes through a Service, before and after each node loses power.
func TestThreeNodes(t *testing.T) {
	if os.Getenv("HOLDFAST_THREE_NODES") == "" {
		t.Skip("a third node costs minutes: `make test-long PARTS=nodes` runs it")
	}
	c, err := Open(Config{NoCeph: true, Nodes: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
		defer cancel()
		if t.Failed() {
			c.Dump(ctx, t.Name())
		}
		if err := c.Down(ctx); err != nil {
			t.Error(err)
		}
		if left, _ := filepath.Glob("/run/netns/hfk-*"); len(left) > 0 {
			t.Errorf("network namespaces are left: %v", left)
		}
	})
	if err := c.Up(t.Context()); err != nil {
		t.Fatal(err)
	}
	kubectl := func(arguments ...string) string {
		t.Helper()
		out, err := c.Kubectl(t.Context(), arguments...)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(out))
	}
	manifest := "apiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec: {selector: {app: web}, ports: [{port: 80}]}\n"
	for _, name := range c.NodeNames() {
		manifest += fmt.Sprintf(`---
apiVersion: v1
kind: Pod
metadata: {name: %[1]s, labels: {app: web}}
spec:
  nodeName: %[1]s
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: %[2]q, command: [sh, -c, "echo %[1]s > /tmp/index.html; exec /bin/busybox httpd -f -h /tmp"]}]
`, name, BusyboxImage)
	}
	if _, err := c.KubectlInput(t.Context(), strings.NewReader(manifest), "apply", "--filename", "-"); err != nil {
		t.Fatal(err)
	}
	kubectl("wait", "pod", "--all", "--for=condition=Ready", "--timeout=110s")
	assertAllReach(t, c, kubectl("get", "service", "web", "--output", "jsonpath={.spec.clusterIP}"))

	for _, name := range c.NodeNames() {
		boot := kubectl("exec", name, "--", "cat", "/proc/sys/kernel/random/boot_id")
		if err := c.KillNode(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		if _, err := c.NodeProcess(name); err == nil {
			t.Errorf("%s has no power and runs", name)
		}
		if err := c.StartNode(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		kubectl("wait", "pod/"+name, "--for=jsonpath={.status.containerStatuses[0].restartCount}=1", "--timeout=110s")
		kubectl("wait", "pod/"+name, "--for=condition=Ready", "--timeout=110s")
		if again := kubectl("exec", name, "--", "cat", "/proc/sys/kernel/random/boot_id"); again == boot {
			t.Errorf("%s has the boot ID %s as before", name, again)
		}
	}
	assertAllReach(t, c, kubectl("get", "service", "web", "--output", "jsonpath={.spec.clusterIP}"))
}

// assertAllReach queries the Service from each node and from its pod until the pods of all nodes have responded.
func assertAllReach(t *testing.T, c *Cluster, service string) {
	t.Helper()
	for _, n := range c.nodes() {
		query := []string{"busybox", "wget", "-qO-", "http://" + service}
		for from, get := range map[string]func(context.Context) ([]byte, error){
			n.name: func(ctx context.Context) ([]byte, error) {
				result, err := c.inNamespace(ctx, n.namespace, query...)
				return result.Stdout, err
			},
			"the pod on " + n.name: func(ctx context.Context) ([]byte, error) {
				return c.Kubectl(ctx, append([]string{"exec", n.name, "--"}, query...)...)
			},
		} {
			answered := map[string]bool{}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err := poll(ctx, "all pods to answer "+from, 50*time.Millisecond, func(ctx context.Context) (bool, error) {
				if by, err := get(ctx); err == nil {
					answered[strings.TrimSpace(string(by))] = true
				}
				return len(answered) == len(c.nodes()), nil
			})
			cancel()
			if err != nil {
				t.Errorf("%v; answers came from %v", err, answered)
			}
		}
	}
}
