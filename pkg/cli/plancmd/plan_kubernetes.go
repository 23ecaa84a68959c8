package plancmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
)

// AddPlanNamespaceFlag adds --namespace to the plan commands. On Kubernetes, kubectl runs the command in a coordinator's pod, because
// the pods' addresses are unreachable from outside and the certificate stays in the pod.
func AddPlanNamespaceFlag(plans *cobra.Command) *cobra.Command {
	for _, verb := range plans.Commands() {
		if !slices.Contains([]string{"list", "show", "approve", "pause", "resume", "cancel", "abandon", "watch"}, verb.Name()) {
			continue
		}
		console.AddNamespaceFlag(verb)
		here := verb.RunE
		verb.RunE = func(cmd *cobra.Command, args []string) error {
			namespace, isSelected := console.NamespaceOf(cmd)
			isElsewhere := slices.ContainsFunc([]string{"certs", "endpoints", "root"}, cmd.Flags().Changed)
			if !isSelected || isElsewhere && !cmd.Flags().Changed("namespace") {
				return here(cmd, args)
			}
			return runInCoordinatorPod(cmd, namespace, args)
		}
	}
	return plans
}

// runInCoordinatorPod runs a plan command in a coordinator's pod, and returns its exit status.
func runInCoordinatorPod(cmd *cobra.Command, namespace string, args []string) error {
	client, err := console.KubectlIn(cmd, namespace)
	if err != nil {
		return err
	}
	pod, _, err := client.MonitorPod(cmd.Context(), kubectl.CoordinatorContainer) // any coordinator finds the leader
	if err != nil {
		return err
	}
	line := []string{"holdfast", "plan", cmd.Name()}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name != "namespace" {
			line = append(line, "--"+f.Name+"="+f.Value.String())
		}
	})
	fmt.Fprintf(cmd.ErrOrStderr(), "this output is from pod %s: add `-n %s` to any command suggested below\n",
		pod, shell.Quote(client.Namespace))
	verb := client.Exec(pod, kubectl.CoordinatorContainer, append(line, args...))
	// the command in the pod prompts
	if cmd.Flags().Lookup("token") != nil && planConsentOf(cmd) == (planConsent{}) && console.IsInteractive(cmd) {
		verb = client.Exec(pod, kubectl.CoordinatorContainer, append(line, args...), "--stdin", "--tty")
		verb.Stdin = cmd.InOrStdin()
	}
	verb.Stdout, verb.Stderr = cmd.OutOrStdout(), cmd.ErrOrStderr()
	_, err = client.Runner.Run(cmd.Context(), verb)
	if code := command.ExitCode(err); code > 0 {
		return &console.ExitCode{Code: code, Err: fmt.Errorf("`plan %s` failed in pod %s: see the error above", cmd.Name(), pod)}
	}
	return err
}
