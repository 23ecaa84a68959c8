package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// SystemNamespace is where deploy/ puts Holdfast.
const SystemNamespace = "holdfast-system"

// Deploy installs Kubernetes' snapshot components and then Holdfast: the namespace, the cluster map and keys that `holdfast up` wrote, and
// all of deploy/ with its optional components. It returns when every pod is ready.
func (c *Cluster) Deploy(ctx context.Context) error {
	return c.deployWith(ctx, filepath.Join(c.cephDir(), "csi", "kubernetes.yaml"))
}

// DeployAsClient is like Deploy, but uses the cluster map and keys of `holdfast client import --kubernetes`.
func (c *Cluster) DeployAsClient(ctx context.Context, name string) error {
	dir, err := os.MkdirTemp("", "client")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file, objects := filepath.Join(dir, "client.json"), filepath.Join(dir, "objects.yaml")
	if _, err := c.Client(ctx, "export", name, "--file", file); err != nil {
		return err
	}
	manifest, err := c.Holdfast(ctx, "client", "import", file, "--kubernetes")
	if err != nil {
		return err
	}
	if err := os.WriteFile(objects, manifest, 0o600); err != nil {
		return err
	}
	return c.deployWith(ctx, objects)
}

// deployWith takes the cluster map and the keys from a manifest.
func (c *Cluster) deployWith(ctx context.Context, manifest string) error {
	if err := c.install(ctx, [][]string{
		{"apply", "--kustomize", filepath.Join(c.Repo, "deploy", "group-snapshots")},
		{"apply", "--filename", filepath.Join(c.Repo, "deploy", "snapshots", "crd", "cbt.storage.k8s.io_snapshotmetadataservices.yaml")},
		{"wait", "--for=condition=Established", "--timeout=60s", "customresourcedefinitions", "--all"},
		{"apply", "--filename", filepath.Join(c.Repo, "deploy", "common.yaml")},
		{"apply", "--filename", manifest},
	}); err != nil {
		return err
	}
	everything, err := c.withComponents(ctx)
	if err != nil {
		return err
	}
	if err := c.install(ctx, [][]string{{"apply", "--kustomize", everything}}); err != nil {
		return err
	}
	return c.AwaitCSI(ctx)
}

// DeployOther installs the CSI services of another version. dir contains that version's deploy/, and tag selects its image.
func (c *Cluster) DeployOther(ctx context.Context, dir, tag string) error {
	text := fmt.Sprintf("resources: [deploy]\nimages: [{name: holdfast, newTag: %s}]\n", tag)
	if err := os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte(text), 0o644); err != nil {
		return fmt.Errorf("write manifests: %w", err)
	}
	if err := c.install(ctx, [][]string{
		{"apply", "--kustomize", filepath.Join(dir, "deploy", "snapshots")},
		{"wait", "--for=condition=Established", "--timeout=60s", "customresourcedefinitions", "--all"},
		{"apply", "--filename", filepath.Join(dir, "deploy", "common.yaml")},
		{"apply", "--filename", filepath.Join(c.cephDir(), "csi", "kubernetes.yaml")},
		{"apply", "--kustomize", dir},
	}); err != nil {
		return err
	}
	return c.AwaitCSI(ctx)
}

// AwaitCSI waits until the CSI services and the snapshot controller are rolled out.
func (c *Cluster) AwaitCSI(ctx context.Context) error {
	steps := [][]string{
		// kubectl has no rollout status for the OnDelete update strategy.
		{"--namespace", SystemNamespace, "wait", "daemonset/holdfast-csi-attach", fmt.Sprintf("--for=jsonpath={.status.numberReady}=%d",
			len(c.nodes())), "--timeout=" + tutorialWait.String()},
	}
	for _, workload := range []string{"daemonset/holdfast-csi-node", "deployment/holdfast-csi-rbd", "deployment/holdfast-csi-cephfs"} {
		steps = append(steps, []string{"--namespace", SystemNamespace, "rollout", "status", "--timeout=" + tutorialWait.String(), workload})
	}
	steps = append(steps, []string{
		"--namespace", "kube-system", "rollout", "status", "--timeout=" + tutorialWait.String(), "deployment/snapshot-controller",
	})
	if err := c.install(ctx, steps); err != nil {
		return err
	}
	c.Log.Info("holdfast is installed")
	return nil
}

func (c *Cluster) install(ctx context.Context, steps [][]string) error {
	for _, arguments := range steps {
		if _, err := c.Kubectl(ctx, arguments...); err != nil {
			return fmt.Errorf("install Holdfast: %w", err)
		}
	}
	return nil
}
