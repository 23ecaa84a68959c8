package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/tests/kube/registryapi"
)

// Demo starts Kubernetes and follows the tutorial: a Ceph cluster on the nodes' disks, a shared file system, and a registry with three
// replicas on it. It prints the next steps and how to tear it down.
func (c *Cluster) Demo(ctx context.Context, out io.Writer) error {
	start := time.Now()
	report := func(format string, arguments ...any) {
		fmt.Fprintf(out, "%6.1fs  %s\n", time.Since(start).Seconds(), fmt.Sprintf(format, arguments...))
	}
	c.NoCeph, c.Nodes = true, 3
	report("starting a Kubernetes control plane and %d nodes", c.Nodes)
	if err := c.Up(ctx); err != nil {
		return err
	}
	if err := c.Tutorial(ctx, c.NodeNames(), report); err != nil {
		return err
	}
	if err := c.demoRegistry(ctx, report); err != nil {
		return err
	}
	state, err := c.Kubectl(ctx, "--namespace", SystemNamespace, "get", "cephclusters,cephfilesystems")
	if err != nil {
		return fmt.Errorf("list what there is: %w", err)
	}
	kubectl := strings.Join(c.KubectlCommand(), " ")
	fmt.Fprintf(out, `
%s
next: look around, and take it down
  alias k='%s'
  k get pods --all-namespaces -o wide
  k get persistentvolumeclaims --all-namespaces
  %s down
`, state, kubectl, c.program("hfkube"))
	return nil
}

// RegistryAddresses applies kube-registry and returns the address of each replica.
func (c *Cluster) RegistryAddresses(ctx context.Context) ([]registryapi.Registry, error) {
	if _, err := c.Kubectl(ctx, "apply", "--filename", filepath.Join(c.Repo, "deploy/csi/cephfs/kube-registry.yaml")); err != nil {
		return nil, fmt.Errorf("install kube-registry: %w", err)
	}
	if _, err := c.Kubectl(ctx, "--namespace", "kube-registry", "rollout", "status", "--timeout="+tutorialWait.String(),
		"deployment/kube-registry"); err != nil {
		return nil, fmt.Errorf("wait for kube-registry: %w", err)
	}
	addresses, err := c.Kubectl(ctx, "--namespace", "kube-registry", "get", "pods", "--output", "jsonpath={.items[*].status.podIP}")
	if err != nil {
		return nil, fmt.Errorf("list replicas of kube-registry: %w", err)
	}
	var replicas []registryapi.Registry
	for address := range strings.FieldsSeq(string(addresses)) {
		replicas = append(replicas, registryapi.Registry{Client: c.HTTPClient(), Base: "http://" + address + ":5000"})
	}
	return replicas, nil
}

func (c *Cluster) demoRegistry(ctx context.Context, report func(string, ...any)) error {
	report("three registries start on one CephFS volume")
	replicas, err := c.RegistryAddresses(ctx)
	if err != nil {
		return err
	}
	digest, err := replicas[0].Push(ctx, "demo/hello", "1", bytes.Repeat([]byte("Holdfast "), 1<<17))
	if err != nil {
		return err
	}
	report("pushed demo/hello:1 through %s", replicas[0].Base)
	for _, replica := range replicas[1:] {
		pulled, _, err := replica.Pull(ctx, "demo/hello", "1")
		if err != nil {
			return err
		}
		if pulled != digest {
			return fmt.Errorf("pulled %s through %s, pushed %s", pulled, replica.Base, digest)
		}
		report("pulled it through %s", replica.Base)
	}
	return nil
}
