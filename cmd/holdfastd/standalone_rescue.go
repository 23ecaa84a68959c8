package main

import (
	"encoding/json"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/rescuer"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// machineRescueCommand returns the command `holdfastd rescue`.
func machineRescueCommand() *cobra.Command {
	var o rescuer.RescueOptions
	var progressFD int
	cmd := &cobra.Command{
		Use:   "rescue",
		Short: "Restore the data directory of this machine from its OSDs; \"holdfast rescue\" starts this process",
		Long: "This command scans the disks for OSDs and prints the result as JSON. When it is run again with the token from that output, it " +
			"restores the data directory. It does not start the cluster.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			notify := func(supervisorapi.Event) {}
			if progressFD > 0 {
				unix.CloseOnExec(progressFD)
				pipe := os.NewFile(uintptr(progressFD), "progress")
				defer pipe.Close()
				notify = func(e supervisorapi.Event) { _ = json.NewEncoder(pipe).Encode(e) } // the rescue continues even if nothing reads the pipe
			}
			report, err := rescuer.Rescue(cmd.Context(), o, installation.Tools{Runner: command.System{}}, notify)
			if err != nil {
				notify(supervisorapi.Event{State: supervisorapi.EventFail, Text: err.Error()})
				return err
			}
			notify(supervisorapi.Event{State: supervisorapi.EventReady})
			return json.NewEncoder(cmd.OutOrStdout()).Encode(report)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.DataDir, "data-dir", "/var/lib/holdfast", "directory of the cluster")
	flags.StringArrayVar(&o.Disks, "disk", nil, "a disk of the cluster; can be repeated")
	flags.StringVar(&o.KeyFile, "keys", "", "key file written by \"holdfast keys export\"")
	flags.StringVar(&o.CephAddr, "ceph-addr", "", "IP address of Ceph's daemons")
	flags.IntVar(&o.PortBase, "port-base", 0, "first port of the cluster")
	flags.StringVar(&o.Token, "token", "", "approval token printed by --dry-run")
	flags.BoolVar(&o.DryRun, "dry-run", false, "only print what was found")
	flags.IntVar(&progressFD, "progress-fd", 0, "file descriptor for progress reports")
	return cmd
}
