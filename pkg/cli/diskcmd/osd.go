package diskcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
)

// OSDCommand returns `holdfast osd`.
func OSDCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "osd", Short: "Create OSDs on this machine's disks, and grow, replace and remove them",
		Long: "Each command that changes an OSD creates a plan and shows it. If you confirm, this machine's agent runs the " +
			"plan. If the agent or the machine stops, the plan continues after the restart. The content of a disk is destroyed only with --token." +
			"\n\nIn a cluster of several machines, --node selects another machine's agent.",
	}
	connect.AddCoordinatorFlags(cmd)
	cmd.AddCommand(plancmd.WithNodeFlag(osdList()), plancmd.WithNodeFlag(osdActivate()), osdRestoreFile(), osdMoveToDisks())
	for _, v := range osdVerbs {
		cmd.AddCommand(connect.WithKeyExport(plancmd.WithNodeFlag(osdChange(v))))
	}
	return cmd
}

// agentOf connects to the agent. OSD commands need the agent, because it has Ceph's client library and restarts the OSDs.
func agentOf(cmd *cobra.Command) (*agentapi.Client, error) {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return nil, err
	}
	if node := plancmd.RemoteNode(cmd); node != "" {
		return plancmd.RemoteAgent(cmd, dir, node)
	}
	client := agentapi.NewClient(dir)
	_, err = client.Status(cmd.Context())
	if errors.Is(err, fault.Unavailable) {
		return nil, fault.New(fault.Unavailable,
			"%w; OSDs require the agent: run `%[2]s down` and then `%[2]s up --agent`, or run `holdfastd agent --data-dir %[3]s` to start an "+
				"agent until the next reboot",
			err, console.Self(cmd), shell.Quote(dir))
	}
	return client, err
}

func osdList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the OSDs on this machine's disks, including OSDs of other clusters",
		Long: "The table also has this machine's OSDs in files. The formats for scripts have only those on disks.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := agentOf(cmd)
			if err != nil {
				return err
			}
			list, err := client.OSDs(cmd.Context())
			if err != nil {
				return err
			}
			table := &console.Table{Header: []string{"OSD", "STATE", "IN", "CLASS", "SIZE", "DISK", "NAME", "STARTED BY", "CLUSTER", "UUID", "DB"},
				Wide: 3}
			var files []agentapi.OSD // scripts expect only disks
			format, _ := cmd.Flags().GetString("output")
			if plancmd.RemoteNode(cmd) == "" && (format == "" || format == "wide") {
				files, _ = osdsInFiles(cmd) // an agent may run without a supervisor
			}
			for _, o := range append(files, list...) {
				id := "?"
				if o.ID >= 0 {
					id = strconv.Itoa(o.ID)
				}
				db := console.OrDash(string(o.DB))
				if o.DBMissing {
					db = "missing"
				}
				table.Rows = append(table.Rows, []string{
					id, o.State, yesNo(o.In), console.OrDash(o.Class), o.Size.Decimal(), string(o.Disk), o.Device, console.OrDash(o.Keeper),
					console.OrDash(o.FSID),
					console.OrDash(o.UUID), db,
				})
			}
			if len(files) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "note: `%s osd move-to-disks` moves the OSDs in files to disks\n", console.Self(cmd))
			}
			return console.Emit(cmd, list, table, nil)
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func osdActivate() *cobra.Command {
	return &cobra.Command{
		Use: "activate", Short: "Start all stopped OSDs on this machine's disks now",
		Long: "The agent does the same automatically every few seconds.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := agentOf(cmd)
			if err != nil {
				return err
			}
			started, err := client.Activate(cmd.Context())
			if err != nil {
				return err
			}
			for _, id := range started {
				fmt.Fprintf(cmd.OutOrStdout(), "osd.%d was started\n", id)
			}
			if len(started) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "all OSDs are already running")
			}
			return nil
		},
	}
}

// osdVerb describes a subcommand that changes an OSD.
type osdVerb struct {
	use, short, long string
	example          string
	args             int
	fill             func(r *agentapi.OSDRequest, args []string) error
	class, wipe      bool
}

func withID(r *agentapi.OSDRequest, text string) (err error) {
	r.ID, err = strconv.Atoi(strings.TrimPrefix(text, "osd."))
	if err != nil || r.ID < 0 {
		return fault.New(fault.Invalid, "%q is not an OSD: specify the OSD's number", text)
	}
	return nil
}

func withDBSize(r *agentapi.OSDRequest, text string) (err error) {
	if text == "" {
		return nil
	}
	if r.DB == "" {
		return fault.New(fault.Invalid, "--db-size needs --db")
	}
	if r.DBSize, err = console.ParseBytes(text); err != nil {
		return fault.New(fault.Invalid, "--db-size: %w", err)
	}
	return nil
}

var osdVerbs = []osdVerb{
	{use: "prepare DISK...", short: "Create OSDs on free disks", args: 1, class: true,
		long: "DISK is an ID from `holdfast disks list`, a WWN, a serial number or a name in /dev/disk/by-id. It may also be a partition " +
			"(/dev/disk/by-partlabel/NAME, /dev/disk/by-partuuid/UUID) or a logical volume (/dev/VG/LV). If the disk is not free, " +
			"the command refuses it and shows all reasons.\n\n" +
			"With a second or third disk, the pools also get a second or third copy of their data, if that fits. " +
			"Then the data is balanced. The command waits for both; the coordinators continue if it is interrupted.",
		example: "holdfast osd prepare WD-1234 --dry-run\nholdfast osd prepare WD-1234 WD-5678\nholdfast osd prepare WD-1234 --db S4EWNX0R --yes",
		fill:    func(r *agentapi.OSDRequest, args []string) error { r.Disk, r.MoreDisks = args[0], args[1:]; return nil }},
	{use: "adopt DISK", short: "Start the OSD on a disk that was moved from another machine", args: 1,
		long: "The disk must come from a machine of the same cluster. The command refuses an OSD of another cluster, and an OSD that this " +
			"cluster has replaced or removed.",
		example: "holdfast osd adopt WD-1234 --yes",
		fill:    func(r *agentapi.OSDRequest, args []string) error { r.Disk = args[0]; return nil }},
	{use: "grow ID", short: "Expand an OSD to use all the space on a disk that has grown", args: 1, example: "holdfast osd grow 3 --yes",
		fill: func(r *agentapi.OSDRequest, args []string) error { return withID(r, args[0]) }},
	{use: "replace ID DISK", short: "Move an OSD to another disk", args: 2, class: true, wipe: true,
		long: "The new OSD is created first, with a new number, and the data moves straight to it. The old OSD runs until all data has " +
			"its copies elsewhere, so redundancy is never reduced.\n\n" +
			"The OSD keeps its number if its disk is dead, if it has a separate DB, or if the cluster is unhealthy. A working disk's data " +
			"then moves to the other OSDs first, if they can take it. " +
			"If the old disk is dead and Ceph has not marked its OSD out yet, the data is copied only once, directly to the new disk.",
		example: "holdfast osd replace 3 WD-5678 --yes",
		fill:    func(r *agentapi.OSDRequest, args []string) error { r.Disk = args[1]; return withID(r, args[0]) }},
	{use: "remove ID", short: "Move all data off an OSD, then remove the OSD", args: 1, wipe: true,
		example: "holdfast osd remove 3 --dry-run\nholdfast osd remove 3 --token 'wipe WD-1234'",
		fill:    func(r *agentapi.OSDRequest, args []string) error { return withID(r, args[0]) }},
}

const encryptUsage = "encrypt with LUKS2; the monitors store the key (default: like the replaced OSD, or if an OSD of the machine is " +
	"encrypted; --encrypt=false prevents that)"

func osdChange(v osdVerb) *cobra.Command {
	r := agentapi.OSDRequest{Expand: true}
	var yes bool
	var token, dbSize string
	cmd := &cobra.Command{
		Use: v.use, Short: v.short, Long: v.long, Example: "  " + strings.ReplaceAll(v.example, "\n", "\n  "), Args: cobra.ExactArgs(v.args),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Do, _, _ = strings.Cut(v.use, " ")
			if err := v.fill(&r, args); err != nil {
				return err
			}
			if err := withDBSize(&r, dbSize); err != nil {
				return err
			}
			if token != "" {
				r.Wipe, yes = token, true
			}
			client, err := agentOf(cmd)
			if err != nil {
				return err
			}
			if strings.Contains(v.use, " ID") {
				if err := plancmd.RequireOwnOSD(cmd, r.ID); err != nil {
					return err
				}
			}
			r.DryRun, r.Plain = !yes || console.IsDryRun(cmd), plancmd.DeclinesEncryption(cmd)
			return changeOSD(cmd, client, r)
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, console.YesUsage)
	console.AddDryRunFlag(cmd)
	if v.class {
		cmd.Flags().StringVar(&r.Class, "class", "", "device class (default: Ceph's choice)")
		cmd.Flags().BoolVar(&r.Encrypt, "encrypt", false, encryptUsage)
		cmd.Flags().StringVar(&r.DB, "db", "", "put the OSD's DB and WAL on this faster `DEVICE`. A blank disk is shared, with one partition "+
			"per OSD; a partition or logical volume is used whole")
		cmd.Flags().StringVar(&dbSize, "db-size", "",
			"size of the BlueStore DB partition, such as 60GiB (default: 2% of the disk, at least 1GiB)")
	}
	if strings.HasPrefix(v.use, "prepare") {
		cmd.Args = cobra.MinimumNArgs(1)
		cmd.Flags().BoolVar(&r.KeepCopies, "keep-copies", false,
			"do not give the pools the further copy that the disk allows; the disk then adds space")
	}
	if v.wipe {
		cmd.Flags().StringVar(&token, "token", "",
			"confirmation token to apply the change and then wipe the old disk; --dry-run prints it")
	}
	console.AddOutputFlag(cmd)
	return cmd
}

// changeOSD shows a plan, and runs it if it is confirmed.
func changeOSD(cmd *cobra.Command, client *agentapi.Client, r agentapi.OSDRequest) error {
	created, err := client.PlanOSD(cmd.Context(), r)
	if err != nil {
		return err
	}
	if len(r.MoreDisks) > 0 && len(created.Plan.Of(plan.Take)) <= len(r.MoreDisks) {
		return fault.New(fault.Unsupported, "the agent is too old for several disks in one plan: upgrade it, or name one disk")
	}
	text := func(out io.Writer) {
		fmt.Fprint(out, plancmd.AddNodeToCommands(created.Plan.Text(), plancmd.RemoteNode(cmd)))
	}
	if err := console.Emit(cmd, created.Plan, nil, text); err != nil {
		return err
	}
	if r.DryRun {
		if !console.AgreesToPreview(cmd) {
			fmt.Fprintln(cmd.ErrOrStderr(), "\nnothing was done; next:", console.RepeatWithYes(cmd))
			return console.Unconfirmed(cmd)
		}
		preview := created.Plan
		r.DryRun = false // the agent has not stored the preview, and repeats its checks
		if created, err = client.PlanOSD(cmd.Context(), r); err != nil {
			return err
		}
		if err := plancmd.ConfirmIfChanged(cmd, preview, created.Plan); err != nil {
			return err
		}
	}
	return runOSDPlan(cmd.Context(), cmd, client, created)
}

// runOSDPlan approves a plan that was shown and follows it.
func runOSDPlan(ctx context.Context, cmd *cobra.Command, client *agentapi.Client, created agentapi.Plan) error {
	agent, err := client.Status(ctx)
	if err != nil {
		return err
	}
	if agent.Coordinated {
		return plancmd.RunByCoordinators(cmd, created.Plan, created.Plan.Token())
	}
	if _, err := client.Do(ctx, created.Plan.ID, agentapi.Approve, created.Plan.Token()); err != nil {
		return err
	}
	last, err := client.Watch(ctx, created.Plan.ID, plancmd.PlanProgressPrinter(cmd))
	if err != nil {
		return fmt.Errorf("%w; the plan continues when the agent runs again: %s plan watch %s",
			err, console.Self(cmd), shell.Quote(string(created.Plan.ID)))
	}
	return plancmd.ReportFinalState(cmd, created.Plan, last)
}
