package machinecmd

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// JoinCommand returns `holdfast join`.
func JoinCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Add this machine to the cluster of another machine",
		Long: "The command asks for a token from `holdfast invite`, or reads it from standard input. It checks the clock, the network and " +
			"the version of Ceph before it uses the token up. If it is interrupted, repeat it with the same token. From then on, `holdfast up` " +
			"starts this machine, and the cluster decides whether it runs a monitor.\n\n" +
			"Without --disk or --osds, the machine stores no data. With them, the cluster then adds the copies that the new machine allows, " +
			"and balances the data; `holdfast status` shows the progress. It asks first if the only copy would be spread over the machines.\n\n" +
			"On a reinstalled member whose disks were kept, the command takes back the machine's name and its OSDs. " +
			"On a stopped member, the command finds the cluster again after the addresses of all machines have changed.",
		Example: "  holdfast join --disk /dev/disk/by-id/wwn-0x5000c500a1b2c3d4\n  ssh m1 holdfast invite | holdfast join --disk WD-WCC4N1234567",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 { // not quoted, because it may be the token
				return fault.New(fault.Invalid, "`holdfast join` takes no arguments, because other users could read a token there: "+
					"enter the token when the command asks for it, or pass it on standard input")
			}
			return nil
		},
		RunE: runJoin,
	}
	flags := cmd.Flags()
	flags.StringArray("disk", nil, `create an OSD on this blank disk, named as for "holdfast up --disk"; can be repeated`)
	flags.Bool("encrypt", false, encryptUsage)
	flags.String("osds", "", "create `N` OSDs on sparse files instead, for trying Holdfast out")
	flags.String("osd-size", "", "`SIZE` of each OSD's file (default 4GiB)")
	flags.String("name", "", "this machine's `NAME` in the cluster (default: the host name)")
	flags.String("ceph-addr", "", "`IP` address on which this machine's daemons listen (default: the one that reaches the cluster)")
	flags.String("port-base", "", "first TCP `PORT` of this machine's range (default: that of the inviting machine, if it is free)")
	flags.String("listen", "", "`HOST:PORT` for metrics and health checks (default: a free port of 127.0.0.1)")
	flags.String("memory", "", memoryUsage)
	flags.Bool("no-monitor", false, "never run a monitor, manager or MDS on this machine")
	flags.Bool("no-csi", false, "do not run the CSI services, so that no volumes can be mounted on this machine")
	return cmd
}

func runJoin(cmd *cobra.Command, _ []string) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	text, err := console.ReadHidden(cmd, cmd.InOrStdin(), "Token from `holdfast invite`: ")
	if err != nil {
		return err
	}
	token, err := roster.ParseToken(string(text))
	if err != nil {
		return err
	}
	show, unit := console.NewProgress(cmd.ErrOrStderr()), needsUnit(cmd.Context(), dir)
	if isSupervised(cmd.Context(), dir) {
		if err = checkSameCluster(cmd, dir, token); err == nil {
			err = limitMemory(cmd, dir)
		}
		if err == nil {
			err = supervisorapi.NewClient(dir).Follow(cmd.Context(), show.Event)
		}
	} else {
		followed := true
		err = startOrFollow(cmd.Context(), dir, show.Event, func(report func(supervisorapi.Event)) error {
			err := startJoin(cmd, dir, token, unit, report)
			followed = err != nil
			return err
		})
		if err == nil && followed {
			err = checkSameCluster(cmd, dir, token)
		}
	}
	show.Close()
	return endUp(cmd, dir, unit, err)
}

// checkSameCluster accepts a running supervisor only if an earlier join to the token's cluster has started it.
func checkSameCluster(cmd *cobra.Command, dir string, token roster.Token) error {
	store, err := pki.Open(filepath.Join(supervisorapi.CoordinatorDir(dir), supervisorapi.AdminDir))
	if err != nil || connect.MemberName(cmd) == "" || !token.IsFor(store.CAs()) {
		return fault.New(fault.Precondition, "%s already belongs to another cluster, and two clusters cannot be merged: choose another "+
			"--data-dir, or delete that cluster and its data with `%s down --wipe`", dir, console.Self(cmd))
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "this machine is already the member %s\n", connect.MemberName(cmd))
	return nil
}

func startJoin(cmd *cobra.Command, dir string, token roster.Token, unit bool, report func(supervisorapi.Event)) error {
	pipe, err := pipeWith([]byte(token.Reveal()))
	if err != nil {
		return err
	}
	defer pipe.Close()
	args := append(upArgs(cmd, dir), "--join-fd", "4")
	if name, _ := cmd.Flags().GetString("name"); name != "" {
		args = append(args, "--name", name)
	}
	if no, _ := cmd.Flags().GetBool("no-monitor"); no {
		args = append(args, "--no-monitor")
	}
	return startSupervisor(cmd.Context(), args, unit, report, pipe)
}
