package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/kube/node"
)

// The private registry runs on the control host. The nodes know it by its name.
const (
	PrivateRegistry  = "registry.test"
	RegistryUser     = "holdfast"
	RegistryPassword = "test-password"

	registryPort = "5000"
	registryHash = "$2a$04$mrsSkuv2pCiqSSmpFMxTpep2/FBhfTQ8qUZqNY5mkd/Y.XoDavMvW" // bcrypt of RegistryPassword
)

const registryFile = `version: 0.1
storage: {filesystem: {rootdirectory: %[1]s/data}}
http: {addr: ":` + registryPort + `"}
auth: {htpasswd: {realm: test, path: %[1]s/passwords}}
`

// StartPrivateRegistry starts a registry that requires a password, pushes Holdfast's image to it, and returns the image's name there.
func (c *Cluster) StartPrivateRegistry(ctx context.Context) (string, error) {
	dir := filepath.Join(c.imageDir(), "registry")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("create the registry's directory: %w", err)
	}
	for name, text := range map[string]string{"passwords": RegistryUser + ":" + registryHash, "config.yaml": fmt.Sprintf(registryFile, dir)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return "", fmt.Errorf("configure the registry: %w", err)
		}
	}
	if err := c.startControl("registry", "serve", filepath.Join(dir, "config.yaml")); err != nil {
		return "", err
	}
	pid, err := c.NodeProcess(NodeA)
	if err != nil {
		return "", err
	}
	if err := poll(ctx, "the registry", 200*time.Millisecond, func(ctx context.Context) (bool, error) {
		sockets, err := c.inNamespace(ctx, control.namespace, "ss", "--listening", "--tcp", "--no-header", "sport", registryPort)
		return len(sockets.Stdout) > 0, err
	}); err != nil {
		return "", err
	}
	// ctr reads the image from a node, and uploads it from its own network namespace.
	if _, err := c.Runner.Run(ctx, command.Cmd{Name: "nsenter", Args: []string{
		"--net=/run/netns/" + control.namespace, "--target", strconv.Itoa(pid), "--mount", "--", "ctr", "--address", node.Socket,
		"--namespace", "k8s.io", "images", "push", "--plain-http", "--user", RegistryUser + ":" + RegistryPassword,
		"127.0.0.1:" + registryPort + "/holdfast:private", HoldfastImage,
	}}); err != nil {
		return "", fmt.Errorf("push the image: %w", err)
	}
	return PrivateRegistry + "/holdfast:private", nil
}
