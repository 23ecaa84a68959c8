package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// KubectlCommand is the command line that runs kubectl against this cluster.
func (c *Cluster) KubectlCommand(arguments ...string) []string {
	return append([]string{
		"/usr/bin/nsenter", "--net=/run/netns/" + control.namespace, "--",
		c.program("kubectl"), "--kubeconfig", c.pki("admin.kubeconfig"), "--cache-dir", c.discoveryDir(),
	}, arguments...)
}

// discoveryDir is kubectl's cache. Every test cluster has the same address, so a shared cache would keep an earlier one's kinds.
func (c *Cluster) discoveryDir() string { return filepath.Join(c.Dir, "kubectl-cache") }

// PluginCommand returns a command that runs a kubectl plug-in from dir. kubectl accepts no flags before the plug-in's name, so the
// environment selects the cluster.
func (c *Cluster) PluginCommand(dir string, arguments ...string) command.Cmd {
	return command.Cmd{
		Name: "/usr/bin/nsenter", Args: append([]string{"--net=/run/netns/" + control.namespace, "--", "kubectl"}, arguments...),
		Env: []string{"PATH=" + dir + ":" + c.programDir(), "KUBECONFIG=" + c.pki("admin.kubeconfig"), "KUBECACHEDIR=" + c.discoveryDir()},
	}
}

// Helm runs the given Helm program as the cluster's administrator, with stdin as its input.
func (c *Cluster) Helm(ctx context.Context, program string, stdin io.Reader, arguments ...string) error {
	_, err := c.Runner.Run(ctx, command.Cmd{
		Name: "/usr/bin/nsenter", Args: append([]string{"--net=/run/netns/" + control.namespace, "--", program}, arguments...),
		Env: []string{"KUBECONFIG=" + c.pki("admin.kubeconfig")}, Stdin: stdin,
	})
	return err
}

// Kubectl runs kubectl as the cluster's administrator and returns its output.
func (c *Cluster) Kubectl(ctx context.Context, arguments ...string) ([]byte, error) {
	return c.KubectlInput(ctx, nil, arguments...)
}

// KubectlInput is Kubectl with standard input.
func (c *Cluster) KubectlInput(ctx context.Context, stdin io.Reader, arguments ...string) ([]byte, error) {
	argv := c.KubectlCommand(arguments...)
	result, err := c.Runner.Run(ctx, command.Cmd{Name: argv[0], Args: argv[1:], Stdin: stdin})
	return result.Stdout, err
}

// KubectlJSON runs kubectl and decodes its JSON output.
func (c *Cluster) KubectlJSON(ctx context.Context, into any, arguments ...string) error {
	out, err := c.Kubectl(ctx, append(arguments, "--output", "json")...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("decode answer of kubectl: %w", err)
	}
	return nil
}
