package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// alsoOnKubernetes gives the verbs for the coordinators' plans the flag --namespace. With the flag, kubectl runs the verb beside a coordinator of the
// operator's cluster: the pods' addresses are not reachable from outside, and the certificate stays in the pod.
func alsoOnKubernetes(plans *cobra.Command) *cobra.Command {
	for _, verb := range plans.Commands() {
		if !slices.Contains([]string{"list", "show", "approve", "pause", "resume", "cancel", "abandon", "watch"}, verb.Name()) {
			continue
		}
		namespace := verb.Flags().StringP("namespace", "n", "", "work on the CephCluster in this namespace of Kubernetes, through kubectl and its current context")
		here := verb.RunE
		verb.RunE = func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("namespace") {
				return here(cmd, args)
			}
			return besideCoordinator(cmd, *namespace, args)
		}
	}
	return plans
}

// besideCoordinator runs a verb in a pod, and ends with the verb's exit status.
func besideCoordinator(cmd *cobra.Command, namespace string, args []string) error {
	if namespace == "" {
		return fault.New(fault.Invalid, "--namespace is empty: want the namespace of the CephCluster, such as holdfast-system")
	}
	for _, local := range []string{"certs", "endpoints", "data-dir", "root"} {
		if cmd.Flags().Changed(local) {
			return fault.New(fault.Invalid, "--namespace and --%s name different clusters: leave one of them out", local)
		}
	}
	pod, err := coordinatorPod(cmd, namespace)
	if err != nil {
		return err
	}
	line := []string{"--namespace=" + namespace, "exec", pod, "--container=coordinator", "--", "holdfast", "plan", cmd.Name()}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name != "namespace" {
			line = append(line, "--"+f.Name+"="+f.Value.String())
		}
	})
	fmt.Fprintf(cmd.ErrOrStderr(), "pod %s answers: add `-n %s` to the commands that it suggests\n", pod, namespace)
	_, err = command.System{}.Run(cmd.Context(), command.Cmd{Name: "kubectl", Args: append(line, args...), Stdout: cmd.OutOrStdout(), Stderr: cmd.ErrOrStderr()})
	if code := command.ExitCode(err); code > 0 {
		return &ExitCode{Code: code, Err: fmt.Errorf("`plan %s` in pod %s did not succeed: the reason is above", cmd.Name(), pod)}
	}
	return err
}

// coordinatorPod names a monitor's pod: each has a coordinator, and any coordinator finds the leader. A pod that is ready comes first, because a dead node's
// containers still count as running. While Ceph has no quorum no pod is ready, and the coordinators may work all the same.
func coordinatorPod(cmd *cobra.Command, namespace string) (string, error) {
	listed, err := command.System{}.Run(cmd.Context(), command.Cmd{Name: "kubectl", Args: []string{
		"--namespace=" + namespace, "get", "pods", "--selector=holdfast.io/kind=mon",
		`--output=jsonpath={range .items[*]}{.metadata.name}={.status.phase},{.status.conditions[?(@.type=="Ready")].status} {end}`,
	}})
	if err != nil {
		return "", fmt.Errorf("find the coordinators in the namespace %s: %w", namespace, err)
	}
	for _, state := range []string{"=Running,True", "=Running,False"} {
		for pod := range strings.FieldsSeq(string(listed.Stdout)) {
			if name, found := strings.CutSuffix(pod, state); found {
				return name, nil
			}
		}
	}
	return "", fault.New(fault.Unavailable, "no monitor's pod runs in the namespace %s: `kubectl get cephcluster --all-namespaces` says where the cluster is, and what it waits for", namespace)
}
