package machinecmd

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// LeaveCommand returns `holdfast leave`.
func LeaveCommand() *cobra.Command {
	var cancel bool
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Move the data and daemons off this machine, and take it out of the cluster",
		Long: "The command shows what will happen, and asks for confirmation. If the remaining machines are too few for the pools' copies, " +
			"it shows how the copies will be reduced. Volumes on the other machines keep working. At the end, it deletes " +
			"the data directory, with this machine's copies of the keys.\n\n" +
			"The cluster continues if the command is interrupted; repeat it to follow the progress. For a machine that is dead, use " +
			"`holdfast nodes remove` on another one.",
		Example: "  holdfast leave --dry-run\n  holdfast leave --token 3f9c2a71b0de",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cancel {
				_, err := connect.CallSupervisor(cmd, machineapi.Leave, machineapi.ChangeRequest{Cancel: true})
				if err == nil {
					fmt.Fprintf(cmd.ErrOrStderr(), "this machine stays\nnext: `%s status` shows the plan that uses its OSDs again\n", console.Self(cmd))
				}
				return err
			}
			if change, err := startChange(cmd, machineapi.Leave, ""); err != nil || !change.Started {
				return err
			}
			err := followMachines(cmd, func(all *statusapi.Machines) bool { // otherwise until the supervisor stops
				me := all.Find(all.This)
				return me != nil && me.State == statusapi.MachineUp
			})
			dir, _ := connect.DataDir(cmd) // the call has checked it
			if id, _ := config.ReadIdentity(dir); !id.Removed && !supervisorapi.IsWiped(dir) {
				return cmp.Or(err, fault.New(fault.Aborted, "the departure was cancelled, so this machine stays"))
			}
			if err := supervisorapi.AwaitEnd(cmd.Context(), dir); err != nil {
				return err
			}
			if !supervisorapi.IsWiped(dir) {
				return fault.New(fault.Precondition, "this machine has left the cluster, but still has its keys: run `%s down --wipe`",
					console.Self(cmd))
			}
			fmt.Fprintln(cmd.ErrOrStderr(), "this machine has left the cluster, and its keys are deleted")
			return nil
		},
	}
	cmd.Flags().BoolVar(&cancel, "cancel", false, "stop leaving; data that has moved stays where it is")
	addChangeFlags(cmd)
	return cmd
}

func nodesRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a dead machine from the cluster",
		Long: "The command needs no help from that machine. It revokes the machine's certificates, replaces its monitor, detaches its " +
			"volumes and deletes its OSDs, and then the name is free again. It shows these steps first, reports whether data would be lost, and " +
			"asks for confirmation.\n\nFor a machine that still runs, use `holdfast leave` there.",
		Example: "  holdfast nodes remove m1 --dry-run\n  holdfast nodes remove m1 --token 3f9c2a71b0de",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: connect.CompleteNames(listNodes, func(v nodeView) string { return v.Name }),
		RunE: func(cmd *cobra.Command, args []string) error {
			if change, err := startChange(cmd, machineapi.Remove, args[0]); err != nil || !change.Started {
				return err
			}
			if err := followMachines(cmd, func(all *statusapi.Machines) bool { return all.Find(args[0]) == nil }); err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "%s was removed\nnext: %s status\n", args[0], console.Self(cmd))
			return nil
		},
	}
	addChangeFlags(cmd)
	return cmd
}

// rescueQuorum is `holdfast rescue` on a member.
func rescueQuorum(cmd *cobra.Command) error {
	for _, flag := range []string{"disk", "keys", "ceph-addr", "port-base"} {
		if cmd.Flags().Changed(flag) {
			return fault.New(fault.Invalid, "--%s does not apply to a cluster of several machines, whose rescue uses a surviving monitor. "+
				"If the address has changed, run `%s up --ceph-addr IP` first", flag, console.Self(cmd))
		}
	}
	change, err := startChange(cmd, machineapi.Rescue, "")
	if err != nil || !change.Started {
		return err
	}
	err = followMachines(cmd, func(all *statusapi.Machines) bool {
		return all.Find(change.Machine).State == statusapi.MachineUp && all.Quorum
	})
	if err == nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "the cluster has a quorum, and will accept writes with a single copy\nnext: %s status\n",
			console.Self(cmd))
	}
	return err
}
