package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// withComponents enables group snapshots and the snapshot metadata service as an administrator would. It creates and installs the service's
// certificate, writes a kustomization with both components, and returns the directory to apply.
func (c *Cluster) withComponents(ctx context.Context) (string, error) {
	dir := c.manifestDir()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("create directory of manifests: %w", err)
	}
	script := filepath.Join(c.Repo, "deploy", "csi", "rbd", "snapshot-metadata", "certificate.sh")
	objects, err := c.Runner.Run(ctx, command.Cmd{Name: script, Args: []string{dir}})
	if err != nil {
		return "", fmt.Errorf("make the certificate of the service that compares snapshots: %w", err)
	}
	if _, err := c.KubectlInput(ctx, bytes.NewReader(objects.Stdout), "apply", "--filename", "-"); err != nil {
		return "", fmt.Errorf("install the certificate of the service that compares snapshots: %w", err)
	}
	base, err := filepath.Rel(dir, filepath.Join(c.Repo, "deploy")) // kustomize rejects absolute paths
	if err != nil {
		return "", fmt.Errorf("name deploy/ from %s: %w", dir, err)
	}
	text := fmt.Sprintf("resources: [%[1]s]\ncomponents: [%[1]s/csi/rbd/snapshot-metadata, %[1]s/csi/group-snapshots]\n", base)
	if err := os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte(text), 0o644); err != nil {
		return "", fmt.Errorf("write manifests: %w", err)
	}
	return dir, nil
}

func (c *Cluster) manifestDir() string { return filepath.Join(c.Dir, "deploy") }
