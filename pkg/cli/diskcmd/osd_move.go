package diskcmd

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// readStatus returns the status of the supervisor in --data-dir.
func readStatus(cmd *cobra.Command) (*statusapi.Status, error) {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return nil, err
	}
	return supervisorapi.NewClient(dir).Status(cmd.Context())
}

// osdsInFiles returns this machine's OSDs that are in files, which its agent does not list.
func osdsInFiles(cmd *cobra.Command) (list []agentapi.OSD, err error) {
	status, err := readStatus(cmd)
	if err != nil {
		return nil, err
	}
	for _, o := range status.OSDs.List {
		path := config.Paths{Dir: status.DataDir}.Block(o.ID)
		if file, err := os.Lstat(path); err == nil && file.Mode().IsRegular() {
			list = append(list, agentapi.OSD{
				ID: o.ID, Disk: "file", Device: path, Size: storage.Bytes(file.Size()), In: o.In, FSID: status.FSID, Keeper: "supervisor",
				State: map[bool]string{true: "up", false: "down"}[o.Up],
			})
		}
	}
	return list, nil
}

func osdMoveToDisks() *cobra.Command {
	var request agentapi.OSDRequest
	var yes bool
	cmd := &cobra.Command{
		Use: "move-to-disks DISK...", Aliases: []string{"move-to-disk"}, Args: cobra.MinimumNArgs(1),
		Short: "Move a trial cluster from its files to disks",
		Long: "The command creates an OSD on each disk, removes this machine's OSDs in files one at a time, and then raises the pools' " +
			"copies and PGs if the disks allow more. Volumes stay in use, and the data keeps all its copies. If the command is interrupted, " +
			"repeat it.",
		Example: "  holdfast osd move-to-disks WD-1234 WD-5678 WD-9012 --dry-run\n  holdfast osd move-to-disks WD-1234 WD-5678 WD-9012 --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := agentOf(cmd)
			if err != nil {
				return err
			}
			yes, request.Plain = yes && !console.IsDryRun(cmd), plancmd.DeclinesEncryption(cmd)
			if err := followOSDPlans(cmd, client, yes); err != nil {
				return err
			}
			steps, err := planMove(cmd, client, request, args)
			if err != nil {
				return err
			}
			if !yes && !console.AgreesToPreview(cmd) {
				fmt.Fprintln(cmd.ErrOrStderr(), "\nnothing was done; next:", console.RepeatWithYes(cmd))
				return console.Unconfirmed(cmd)
			}
			return runMove(cmd, client, steps)
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, console.YesUsage)
	cmd.Flags().BoolVar(&request.Encrypt, "encrypt", false, encryptUsage)
	console.AddDryRunFlag(cmd)
	return cmd
}

// followOSDPlans waits for the step that an interrupted command has left to the agent.
func followOSDPlans(cmd *cobra.Command, client *agentapi.Client, wait bool) error {
	plans, err := client.Plans(cmd.Context())
	for _, p := range plans {
		isActive := p.Status.Phase == plan.Waiting || p.Status.Phase == plan.Running
		if err != nil || !isActive || !strings.HasPrefix(p.Plan.Subject, osd.Subject) {
			continue
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "note: an earlier plan is still running:", p.Plan.What)
		if wait {
			_, err = client.Watch(cmd.Context(), p.Plan.ID, plancmd.PlanProgressPrinter(cmd)) // the next steps show its result
		}
	}
	return err
}

// planMove prints and returns the steps that are left. It checks each disk, so that no OSD is created unless all disks are usable.
func planMove(cmd *cobra.Command, client *agentapi.Client, prepare agentapi.OSDRequest, names []string) ([]agentapi.OSDRequest, error) {
	inventory, err := client.Inventory(cmd.Context())
	existing, unlisted := client.OSDs(cmd.Context())
	files, unknown := osdsInFiles(cmd)
	if err := errors.Join(err, unlisted, unknown); err != nil {
		return nil, err
	}
	var steps []agentapi.OSDRequest
	var taken []storage.DiskID
	for _, name := range names {
		found, _ := disk.Named(inventory.Disks, name) // the agent knows further names, and reports an unknown one
		isDone := func(o agentapi.OSD) bool { return o.Disk == found.ID && (o.State == "up" || o.State == "down") }
		if found.ID != "" && (slices.Contains(taken, found.ID) || slices.ContainsFunc(existing, isDone)) {
			continue
		}
		prepare.Do, prepare.Disk, prepare.DryRun = "prepare", name, true
		preview, err := client.PlanOSD(cmd.Context(), prepare)
		if err != nil {
			return nil, err
		}
		fmt.Fprintln(cmd.OutOrStdout(), "+", preview.Plan.What)
		steps, taken = append(steps, prepare), append(taken, found.ID)
	}
	for _, o := range files {
		fmt.Fprintf(cmd.OutOrStdout(), "- move the data off osd.%d, and remove it with its file\n", o.ID)
		steps = append(steps, agentapi.OSDRequest{Do: "remove", ID: o.ID})
	}
	fmt.Fprintln(cmd.OutOrStdout(), "~ give the pools the copies and PGs that the disks allow")
	return steps, nil
}

func runMove(cmd *cobra.Command, client *agentapi.Client, steps []agentapi.OSDRequest) error {
	for _, request := range steps {
		request.DryRun = false
		created, err := client.PlanOSD(cmd.Context(), request)
		if err == nil {
			fmt.Fprintln(cmd.ErrOrStderr(), created.Plan.What)
			err = runOSDPlan(cmd.Context(), cmd, client, created)
		}
		if err != nil {
			return fmt.Errorf("the move is not finished, and continues when you repeat the command: %w", err)
		}
	}
	if err := plancmd.RaisePools(cmd, "", true, nil); err != nil {
		return err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "no OSD of this machine is in a file any more")
	return nil
}
