package machinecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

func keysRotateCommand() *cobra.Command {
	var request machineapi.RotationRequest
	var yes, dismiss bool
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Replace the CA and all of Ceph's keys, for example after a machine was stolen",
		Long: "First remove a stolen machine with `holdfast nodes remove`, and block the thief's network. All other machines must be up. " +
			"Ceph's daemons and clients cannot change their keys while they run, so the volumes are unmounted, and the daemons of all " +
			"machines restart together. That takes about a minute. Clients need a new file afterwards.\n\n" +
			"If the command is interrupted, repeat it. At the end, it lists the secrets that it cannot replace.",
		Example: "  holdfast keys rotate --dry-run\n  holdfast keys rotate --remount --yes\n  holdfast keys rotate --dismiss",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dismiss {
				return dismissRotation(cmd)
			}
			return rotateKeys(cmd, request, yes)
		},
	}
	cmd.Flags().BoolVar(&request.DryRun, "dry-run", false, "only list the pauses, the mounted volumes, and the clients that need a new file")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, console.YesUsage)
	cmd.Flags().BoolVar(&request.Remount, "remount", false,
		"unmount the volumes of all machines, and mount them again afterwards; programs that still use them get I/O errors")
	cmd.Flags().BoolVar(&dismiss, "dismiss", false, "keep the keys, and stop the status from proposing new ones for the removed machines")
	cmd.MarkFlagsMutuallyExclusive("dismiss", "dry-run")
	cmd.MarkFlagsMutuallyExclusive("dismiss", "remount")
	console.AddOutputFlag(cmd)
	return cmd
}

func dismissRotation(cmd *cobra.Command) error {
	names, err := connect.CallSupervisor(cmd, machineapi.DismissRotation, jsonrpc.None{})
	if err != nil {
		return err
	}
	return console.Emit(cmd, map[string][]string{"dismissed": append([]string{}, names...)}, nil, func(w io.Writer) {
		if len(names) == 0 {
			fmt.Fprintln(w, "the status proposes no new keys")
		} else {
			fmt.Fprintf(w, "the keys stay the same, and those on the system disk of %s still work\n", strings.Join(names, ", "))
		}
	})
}

// rotationResult is the output of `keys rotate`.
type rotationResult struct {
	machineapi.RotationPlan
	machineapi.RotationProgress

	NotReplaced []keptSecret `json:"not_replaced"`
}

// keptSecret is a secret that a rotation cannot replace, with the remedy.
type keptSecret struct {
	What   string `json:"what"`
	Remedy string `json:"remedy"`
}

func keptSecrets(holdfast string) (list []keptSecret) {
	all := [][2]string{
		{"the passphrase of encrypted volumes", "run `{} volume change-passphrase`. A volume's own key stays, so copy the files of those " +
			"that matter to new encrypted volumes"},
		{"the LUKS keys of encrypted OSDs", "replace one OSD after another: `{} osd remove ID`, then `{} osd prepare DISK --encrypt`"},
		{"the keys of S3 users", "run `{} bucket user rotate NAME` for each user of `{} bucket user list`"},
		{"the passwords of SMB users", "run `{} share user password NAME` for each"},
		{"the passwords and logins of backup targets", "change the logins at the provider, and run `{} backup target add` for a new repository"},
		{"the keys of links to mirror peers", "run `holdfast mirror invite` and `holdfast mirror connect` again, both with --replace"},
		{"the secrets of notification targets", "revoke them at the provider, and run `{} notify add` again"},
		{"the logins of the web page", "run `{} ui logout --all`"},
		{"the passwords and second factors of the web page's accounts", "run `{} ui account password NAME --reset-totp` for each"},
		{"join tokens that an older Holdfast has created", "they expire within seven days"},
	}
	for _, s := range all {
		list = append(list, keptSecret{s[0], strings.ReplaceAll(s[1], "{}", holdfast)})
	}
	return list
}

func rotateKeys(cmd *cobra.Command, request machineapi.RotationRequest, yes bool) (err error) {
	var result rotationResult
	if result.RotationPlan, err = connect.CallSupervisor(cmd, machineapi.RotateKeys, machineapi.RotationRequest{DryRun: true}); err != nil {
		return err
	}
	result.NotReplaced = keptSecrets(console.Self(cmd))
	if request.DryRun || !yes && result.ID == "" {
		if err := confirmRotation(cmd, result, request); err != nil || request.DryRun {
			return err
		}
	}
	if result.ID == "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "  giving the new keys to", strings.Join(result.Machines, ", "))
		result.RotationPlan, err = startRotation(cmd, request)
		if errors.Is(err, jsonrpc.ErrNoResponse) {
			err = fmt.Errorf("%w; then repeat this command", err)
		}
	} else {
		fmt.Fprintln(cmd.ErrOrStderr(), "  following the rotation that has already started")
	}
	if err == nil {
		result.RotationProgress, err = followRotation(cmd, result.ID)
	}
	if err != nil {
		return err
	}
	return reportRotation(cmd, result)
}

// reportRotation fails if a volume is still unmounted, so that a script does not start the volume's programs.
func reportRotation(cmd *cobra.Command, result rotationResult) error {
	err := console.Emit(cmd, result, nil, func(w io.Writer) { printRotated(w, console.Self(cmd), result) })
	if err == nil && len(result.MissingMounts) == 0 && len(result.MissingShares) > 0 {
		return fault.New(fault.Precondition, "the keys were replaced, but not all shares are back (%s): do not repeat the rotation, and see "+
			"`%s share list`", strings.Join(result.MissingShares, "; "), console.Self(cmd))
	}
	if err != nil || len(result.MissingMounts) == 0 {
		return err
	}
	return fault.New(fault.Precondition, "the keys were replaced, but %s could not be mounted again: do not repeat the rotation, and see "+
		"`%s status` on the machines listed above", plural.Count(len(result.MissingMounts), "volume"), console.Self(cmd))
}

// confirmRotation shows the plan. Except in a dry run, it returns an error unless the user agrees.
func confirmRotation(cmd *cobra.Command, result rotationResult, request machineapi.RotationRequest) error {
	err := console.Emit(cmd, result, nil, func(w io.Writer) {
		printRotationPlan(w, result.RotationPlan)
		printKeptSecrets(w, result.NotReplaced)
	})
	next := console.Self(cmd) + " keys rotate --yes"
	if len(result.Mounted) > 0 {
		next += " --remount"
	}
	switch {
	case err != nil:
		return err
	case (len(result.Mounted) == 0 || request.Remount) && console.AgreesToPreview(cmd):
		return nil
	case !request.DryRun:
		return fault.New(fault.Precondition, "nothing was done: to replace the keys, run `%s`", next)
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "next:", next)
	return nil
}

// startRotation waits for a rotation that an interrupted command has started, and then returns that one.
func startRotation(cmd *cobra.Command, request machineapi.RotationRequest) (plan machineapi.RotationPlan, err error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), rotationTimeout)
	defer cancel()
	var waited time.Time
	err = wait.Until(ctx, followMachinesInterval, func() (done bool, err error) {
		plan, err = connect.CallSupervisor(cmd, machineapi.RotateKeys, request)
		if errors.Is(err, fault.Busy) && strings.Contains(err.Error(), machineapi.RotationIsStarting) {
			if waited.IsZero() {
				fmt.Fprintln(cmd.ErrOrStderr(), "  waiting, because", machineapi.RotationIsStarting)
			}
			waited = time.Now()
			return false, nil
		}
		if errors.Is(err, jsonrpc.ErrNoResponse) && time.Since(waited) < 2*restartTimeout { // that rotation restarts the supervisor
			return false, nil
		}
		return true, err
	})
	return plan, err
}

// remountTimeout is how long to wait for volumes after the rotation. A CephFS volume needs the manager, which starts last.
const remountTimeout = 2 * time.Minute

// rotationTimeout allows for a manager that starts slowly.
const rotationTimeout = 10 * time.Minute

func followRotation(cmd *cobra.Command, id string) (progress machineapi.RotationProgress, err error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), rotationTimeout)
	defer cancel()
	var shown []string
	responded, busy, reported := time.Now(), time.Now(), time.Now()
	err = wait.Until(ctx, followMachinesInterval, func() (bool, error) {
		now, err := connect.CallSupervisor(cmd, machineapi.FollowRotation, id)
		if errors.Is(err, jsonrpc.ErrNoResponse) && time.Since(responded) < 2*restartTimeout { // the new supervisor stops the daemons first
			return false, nil
		}
		progress, responded = now, time.Now()
		lines := progress.Waits
		switch {
		case !progress.Done:
			busy = time.Now()
		case len(progress.MissingMounts) > 0:
			lines = []string{"mounting the volumes again"}
		case len(progress.MissingShares) > 0:
			lines = []string{"starting the shares again"}
		}
		for _, line := range lines {
			if !slices.Contains(shown, line) {
				fmt.Fprintln(cmd.ErrOrStderr(), " ", line)
				shown, reported = append(shown, line), time.Now()
			}
		}
		if !progress.Done && time.Since(reported) > time.Minute {
			fmt.Fprintf(cmd.ErrOrStderr(), "  still waiting: %s; start any machine that is off\n", strings.Join(lines, "; "))
			reported = time.Now()
		}
		return progress.Done && (len(progress.MissingMounts)+len(progress.MissingShares) == 0 || time.Since(busy) > remountTimeout), err
	})
	if err != nil && !errors.Is(err, fault.Aborted) {
		err = fmt.Errorf("the rotation has not finished, and continues on the machines that are up: see `%s status`, and repeat this command "+
			"to follow it: %w", console.Self(cmd), err)
	}
	return progress, err
}

func printRotationPlan(w io.Writer, plan machineapi.RotationPlan) {
	if plan.ID != "" {
		fmt.Fprintln(w, "~ follow the rotation that has already started")
		return
	}
	fmt.Fprintln(w, "~ replace the CA, its certificates, and the keys of all of Ceph's daemons and users; cancel open invitations and tokens")
	fmt.Fprintf(w, "~ restart the daemons of %s together: volumes, shares, S3 and the web page are unavailable for about a minute, and "+
		"running backups are interrupted\n", strings.Join(plan.Machines, ", "))
	for _, mount := range plan.Mounted {
		fmt.Fprintf(w, "! %s must be unmounted; --remount does that, and mounts it again\n", mount)
	}
	for _, line := range plan.ShareClients {
		fmt.Fprintf(w, "! these lose their connections and locks: %s\n", line)
	}
	for _, name := range plan.Clients {
		fmt.Fprintf(w, "! client %s will need a new file: unmount its volumes first\n", name)
	}
	for _, name := range plan.Users {
		fmt.Fprintf(w, "! Ceph user %s, which Holdfast has not created, gets a new key too\n", name)
	}
	for _, connection := range plan.Connected {
		fmt.Fprintf(w, "! %s is connected, and will lose access. If that is the thief, block the address first, because an administrator's "+
			"connection can read the new keys\n", connection)
	}
}

func printKeptSecrets(w io.Writer, list []keptSecret) {
	fmt.Fprintln(w, "\nnot replaced; if you use them, and a thief may have them:")
	for _, s := range list {
		fmt.Fprintf(w, "  %s: %s\n", s.What, s.Remedy)
	}
}

func printRotated(w io.Writer, holdfast string, r rotationResult) {
	fmt.Fprintf(w, "the CA and all of Ceph's keys were replaced, and the old ones are refused\n"+
		"! tickets that a thief already has, or creates from a monitor's store, may work until %s: keep the thief's network blocked until "+
		"then\n\nnext:\n", localMinute(r.TicketsExpire))
	for _, text := range r.MissingMounts {
		fmt.Fprintf(w, "  before you start its programs, see `%s status` on %s\n", holdfast, text)
	}
	if len(r.Machines) == 0 { // the earlier command had the lists
		fmt.Fprintf(w, "  each client of `%s client list` needs a new file\n"+
			"  each Ceph user that you have created has a new key: see `%[1]s ceph auth ls`\n", holdfast)
	}
	for _, name := range r.Clients {
		fmt.Fprintf(w, "  run `%s client export %s --overwrite`; on the client, `holdfast down --force` and `holdfast client import FILE`\n",
			holdfast, shell.Quote(name))
	}
	for _, name := range r.Users {
		fmt.Fprintf(w, "  get the new key with `%s ceph auth get %s`, or remove the user if you do not know it\n", holdfast, shell.Quote(name))
	}
	fmt.Fprintf(w, "  run `%s keys export FILE`: an earlier export no longer restores the backup targets\n", holdfast)
	fmt.Fprintln(w, "  give S3 clients, browsers, Prometheus and Kubernetes the new CA and keys: see docs/guides/replacing-keys.md")
	printKeptSecrets(w, r.NotReplaced)
}
