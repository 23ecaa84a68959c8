package plancmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// RebalanceFlags are the flags of the commands that plan OSD changes.
type RebalanceFlags struct {
	prefer, bytes                               string
	backfills                                   uint32
	add, replace, DrainHosts, RmHosts, drainOSD []string
	dryRun                                      bool
}

// CoordinatorRebalanceCommand returns `holdfast coordinator rebalance`.
func CoordinatorRebalanceCommand() *cobra.Command {
	var f RebalanceFlags
	cmd := &cobra.Command{
		Use: "rebalance [CHANGE...]", Short: "Create a plan to rebalance pools across OSDs, and to add or remove OSDs", Args: cobra.NoArgs,
		Long: "The command proposes a plan. No data moves until the plan is approved.\n\n" +
			"The plan moves data in waves. Changes that add capacity come first; upmaps keep all data in place meanwhile. Then the data moves. " +
			"Changes that remove capacity come last, when the affected OSDs are empty.\n\n" +
			"New OSDs must be running and must have no weight yet (osd_crush_initial_weight = 0, or osd_crush_update_on_start = false). " +
			"Otherwise Ceph moves data to them before the plan does.",
		Example: "  holdfast coordinator rebalance --add-host n4=6,7\n  holdfast coordinator rebalance --replace 3=8TB --drain-host n1 --dry-run",
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.Run(cmd) },
	}
	f.AddPlanFlags(cmd)
	flags := cmd.Flags()
	flags.StringArrayVar(&f.add, "add-host", nil,
		"add running OSDs to a new or existing CRUSH host: `HOST=OSD[:SIZE],...`; SIZE sets the CRUSH weight (default: the size of the disk)")
	flags.StringArrayVar(&f.replace, "replace", nil,
		"update an OSD's CRUSH weight after its disk was replaced: `OSD[=SIZE]` (default SIZE: the size of the new disk)")
	flags.StringArrayVar(&f.DrainHosts, "drain-host", nil, "move all data off the OSDs of `HOST`")
	flags.StringArrayVar(&f.drainOSD, "drain-osd", nil, "move all data off `OSD`")
	flags.StringArrayVar(&f.RmHosts, "remove-host", nil,
		"move all data off the OSDs of `HOST`, then remove the host from the CRUSH map; stop and purge the OSDs afterwards")
	return cmd
}

// AddPlanFlags adds the flags that apply to every change.
func (f *RebalanceFlags) AddPlanFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.prefer, "prefer", "bytes",
		`what to minimize: "bytes" (the amount of data moved) or "pairs" (the number of upmap entries)`)
	flags.Uint32Var(&f.backfills, "wave-backfills", 0,
		"maximum number of PGs that move to or from one OSD in each wave (batch) of moves "+
			`(0: the limit set by "coordinator throttle", or 8 if none is set)`)
	flags.StringVar(&f.bytes, "wave-bytes", "0",
		"maximum data that moves to one OSD in each wave (batch) of moves, such as 500GB (0: no limit)")
	flags.BoolVar(&f.dryRun, "dry-run", false, "only show the plan")
	_ = cmd.RegisterFlagCompletionFunc("prefer", cobra.FixedCompletions([]string{"bytes", "pairs"}, cobra.ShellCompDirectiveNoFileComp))
	console.AddOutputFlag(cmd)
}

// Run proposes the rebalancing that the flags describe.
func (f *RebalanceFlags) Run(cmd *cobra.Command) error {
	r, err := f.request(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if len(r.GetChanges()) == 0 && !f.dryRun {
		expanding := func(v planView) bool { return v.Status.Expands }
		if earlier, err := followRunning(cmd, true, expanding); err != nil {
			return err
		} else if earlier != nil {
			return console.Emit(cmd, earlier, nil, func(w io.Writer) { fmt.Fprintf(w, "plan %s has balanced the data\n", earlier.ID) })
		}
	}
	return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
		m, err := requestPlan(ctx, c, func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Plan, error) {
			return api.PlanRebalance(ctx, r, o...)
		})
		if err != nil {
			return err
		}
		return showPlan(cmd, m)
	})
}

// requestPlan requests a plan from the leader. It retries after a leader change or while Ceph is unavailable, which is safe because the
// same state gives the same plan.
func requestPlan(
	ctx context.Context, c *coordinatorapi.Client,
	call func(context.Context, coordinatorapi.Member, ...coordinatorapi.CallOption) (*v1.Plan, error),
) (*v1.Plan, error) {
	for {
		m, err := coordinatorapi.Once(ctx, c, call)
		if !errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			return m, err
		}
		if !wait.For(ctx, time.Second) {
			return nil, err
		}
	}
}

func (f *RebalanceFlags) request(warn io.Writer) (*v1.PlanRebalanceRequest, error) {
	if f.prefer != "bytes" && f.prefer != "pairs" {
		return nil, fault.New(fault.Invalid, "--prefer must be bytes or pairs, not %s", f.prefer)
	}
	size, err := console.ParseBytes(f.bytes)
	if err != nil {
		return nil, fmt.Errorf("--wave-bytes: %w", err)
	}
	r := &v1.PlanRebalanceRequest{PreferPairs: f.prefer == "pairs", WaveBackfills: f.backfills, WaveBytes: uint64(size), DryRun: f.dryRun}
	for _, text := range f.add {
		host, list, ok := strings.Cut(text, "=")
		if !ok || host == "" || list == "" {
			return nil, fault.New(fault.Invalid, "invalid --add-host %s: expected HOST=OSD[:SIZE],..., such as n4=6,7:8TB", text)
		}
		for part := range strings.SplitSeq(list, ",") {
			if err := addOSDToRequest(warn, r, host, part, ":"); err != nil {
				return nil, fmt.Errorf("--add-host %s: %w", text, err)
			}
		}
	}
	for _, text := range f.replace {
		if err := addOSDToRequest(warn, r, "", text, "="); err != nil {
			return nil, fmt.Errorf("--replace %s: %w", text, err)
		}
	}
	for _, text := range f.drainOSD {
		osd, err := console.OSDNumber(text)
		if err != nil {
			return nil, fmt.Errorf("--drain-osd %s: %w", text, err)
		}
		r.Changes = append(r.Changes, &v1.OSDChange{Verb: v1.OSDChange_VERB_DRAIN, Osd: &osd})
	}
	for _, host := range f.DrainHosts {
		r.Changes = append(r.Changes, &v1.OSDChange{Verb: v1.OSDChange_VERB_DRAIN, Host: host})
	}
	for _, host := range f.RmHosts {
		r.Changes = append(r.Changes, &v1.OSDChange{Verb: v1.OSDChange_VERB_REMOVE, Host: host})
	}
	return r, nil
}

// addOSDToRequest adds an OSD to the request, given as "6", or with a size as "6:8TB".
func addOSDToRequest(warn io.Writer, r *v1.PlanRebalanceRequest, host, text, separator string) error {
	number, size, sized := strings.Cut(text, separator)
	osd, err := console.OSDNumber(number)
	if err != nil {
		return err
	}
	change := &v1.OSDChange{Verb: v1.OSDChange_VERB_PLACE, Osd: &osd, Host: host}
	if sized {
		bytes, err := console.ParseDisk(warn, size)
		if err != nil {
			return err
		}
		change.Bytes = uint64(bytes)
	}
	r.Changes = append(r.Changes, change)
	return nil
}
