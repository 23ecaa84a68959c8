package machinecmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// NetworkCommand returns `holdfast network`.
func NetworkCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "network", Short: "Encrypt Ceph's traffic between machines"}
	cmd.AddCommand(networkEncryptCommand())
	return cmd
}

func networkEncryptCommand() *cobra.Command {
	var request machineapi.EncryptionRequest
	var yes bool
	cmd := &cobra.Command{
		Use:   "encrypt",
		Short: "Make Ceph encrypt and authenticate all traffic between members and clients",
		Long: "The daemons restart one after another in Ceph's secure mode, and volumes that are attached in user space stay mounted. " +
			"Volumes that the kernel has attached must be unmounted first; kernels before Linux 5.11 leave them to user space afterwards. " +
			"All machines must be up. If the command is interrupted, repeat it.",
		Example: "  holdfast network encrypt --dry-run\n  holdfast network encrypt --yes\n  holdfast network encrypt --off --yes",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return encryptNetwork(cmd, request, request.DryRun || !yes)
		},
	}
	cmd.Flags().BoolVar(&request.Off, "off", false, "turn the encryption off again")
	cmd.Flags().BoolVar(&request.DryRun, "dry-run", false, "only list the restarts, and the mounts and clients that would lose access")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, console.YesUsage)
	cmd.Flags().BoolVar(&request.Pause, "allow-pause", false, allowPauseUsage)
	cmd.Flags().BoolVar(&request.Force, "force", false, "continue although mounts would hang")
	console.AddOutputFlag(cmd)
	return cmd
}

func encryptNetwork(cmd *cobra.Command, request machineapi.EncryptionRequest, isPreview bool) error {
	var step machineapi.EncryptionStep
	asked, waited := request, ""
	asked.DryRun = isPreview
	err := wait.Until(cmd.Context(), followMachinesInterval, func() (done bool, err error) {
		if step, err = connect.CallSupervisor(cmd, machineapi.Encrypt, asked); err != nil {
			return false, err
		}
		waited = printRestarts(cmd, step.Restarted, step.Waits, waited)
		return step.Done || isPreview && step.Waits == "", nil
	})
	if errors.Is(err, jsonrpc.ErrNoResponse) && !isPreview {
		return fmt.Errorf("%w; repeat this command, because daemons may still need a restart", err)
	}
	if err == nil {
		err = console.Emit(cmd, step, nil, func(w io.Writer) { printEncryption(w, step, request.Off) })
	}
	if err != nil || step.Done {
		return err
	}
	if (step.Pause == "" || request.Pause) && console.AgreesToPreview(cmd) {
		return encryptNetwork(cmd, request, false)
	}
	next := console.Self(cmd) + " network encrypt --yes"
	if request.Off {
		next += " --off"
	}
	if step.Pause != "" {
		next += " --allow-pause"
	}
	if !request.DryRun {
		return fault.New(fault.Precondition, "nothing was done: to confirm, run `%s`", next)
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "next:", next)
	return nil
}

func printEncryption(w io.Writer, step machineapi.EncryptionStep, off bool) {
	switch {
	case step.Done && off:
		fmt.Fprintln(w, "Ceph's traffic is not encrypted")
	case step.Done:
		fmt.Fprintln(w, "Ceph's traffic is encrypted: all daemons that run use secure mode")
	case off:
		fmt.Fprintln(w, "~ allow unencrypted connections")
	default:
		fmt.Fprintln(w, "~ require encrypted connections")
	}
	for _, name := range step.Pending {
		fmt.Fprintln(w, "~ restart", name)
	}
	for _, what := range step.LoseAccess {
		fmt.Fprintf(w, "! would lose access, so unmount it first: %s\n", what)
	}
	if len(step.Clients) > 0 {
		fmt.Fprintf(w, "! clients keep their files, but need this version of Holdfast for kernel mounts: %s\n",
			strings.Join(step.Clients, ", "))
	}
	if step.Pause != "" {
		fmt.Fprintln(w, "! volumes would pause, which needs --allow-pause:", step.Pause)
	}
}
