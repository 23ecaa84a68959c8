package console

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
)

// PluginAnnotation marks the root command of `kubectl holdfast`.
const PluginAnnotation = "kubectl-plugin"

// WithKubernetes adds the --namespace flag to a command, and a second implementation that works on a cluster managed by the operator.
func WithKubernetes(cmd *cobra.Command, run func(*cobra.Command, kubectl.Client, []string) error) *cobra.Command {
	AddNamespaceFlag(cmd)
	local := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		namespace, selected := NamespaceOf(cmd)
		if !selected {
			return withPodHint(cmd, local(cmd, args))
		}
		client, err := KubectlIn(cmd, namespace)
		if err != nil {
			return err
		}
		return run(cmd, client, args)
	}
	return cmd
}

// AddNamespaceFlag adds the flag that NamespaceOf reads.
func AddNamespaceFlag(cmd *cobra.Command) {
	cmd.Flags().StringP("namespace", "n", "",
		`operate on the CephCluster in this Kubernetes namespace; for "kubectl holdfast" the default is `+kubectl.DefaultNamespace+
			", or else the only namespace with a CephCluster")
}

// NamespaceOf returns the namespace that a command works on. The boolean is false if the command works on this machine.
func NamespaceOf(cmd *cobra.Command) (string, bool) {
	if cmd.Flags().Changed("namespace") {
		namespace, _ := cmd.Flags().GetString("namespace")
		return namespace, true
	}
	local := cmd.Root().Annotations[PluginAnnotation] == "" || cmd.Flags().Changed("data-dir") || os.Getenv(DataDirVariable) != ""
	return kubectl.DefaultNamespace, !local
}

// withPodHint replaces an error's advice to run `holdfast up` when the command runs in a pod of an operator-managed cluster, where that
// advice is wrong.
func withPodHint(cmd *cobra.Command, err error) error {
	if !errors.Is(err, fault.NotFound) || os.Getenv("KUBERNETES_SERVICE_HOST") == "" {
		return err
	}
	return fmt.Errorf("%w\nThis command is running in a pod. To reach the operator's cluster, run `kubectl holdfast %s` on your own machine",
		err, shell.Join(strings.Fields(cmd.CommandPath())[1:]...))
}

// KubectlIn returns the client for a namespace. It refuses flags that name another cluster. Without --namespace, it
// prefers the namespace that has the CephCluster.
func KubectlIn(cmd *cobra.Command, namespace string) (kubectl.Client, error) {
	if namespace == "" {
		return kubectl.Client{}, fault.New(fault.Invalid,
			"--namespace is empty: specify the namespace of the CephCluster, such as %s", kubectl.DefaultNamespace)
	}
	for _, local := range []string{"certs", "endpoints", "data-dir", "root"} {
		if cmd.Flags().Changed(local) {
			return kubectl.Client{}, fault.New(fault.Invalid, "--namespace and --%s refer to different clusters: use only one of them", local)
		}
	}
	client := kubectl.Client{Namespace: namespace, Runner: command.System{}}
	var err error
	if !cmd.Flags().Changed("namespace") {
		client.Namespace, err = client.FindNamespace(cmd.Context())
	}
	return client, err
}

// PluginCommand returns a `kubectl holdfast` command line that runs the given verb on the same CephCluster. It is used in hints.
func PluginCommand(client kubectl.Client, verb string) string {
	if client.Namespace == kubectl.DefaultNamespace {
		return "kubectl holdfast " + shell.Quote(verb)
	}
	return "kubectl holdfast " + shell.Join(verb, "-n", client.Namespace)
}
