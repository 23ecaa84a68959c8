package plancmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/calccmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// PoolCommand returns `holdfast pool`.
func PoolCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "pool", Short: "List, create and change pools, and explain how evenly their data is distributed"}
	connect.AddCoordinatorFlags(cmd)
	cmd.AddCommand(
		poolList(), poolShow(), poolExplain(),
		poolPlan("create NAME", "Plan a new pool", false, false),
		poolPlan("set NAME", "Create a plan to change a pool's size, min_size and PG count", true, false),
		poolRaise(),
		poolPlan("simulate NAME", "Show which settings a pool would get, and why", false, true),
	)
	for _, each := range cmd.Commands() {
		if (strings.HasSuffix(each.Use, " NAME") || strings.HasSuffix(each.Use, "[NAME]")) && each.Name() != "create" {
			each.ValidArgsFunction = connect.CompleteNames(listPools, func(v poolView) string { return v.Name })
		}
	}
	return cmd
}

// poolView is the JSON output for a pool.
type poolView struct {
	Name         string   `json:"name"`
	ID           int64    `json:"id"`
	Type         string   `json:"type"`
	Size         uint32   `json:"size"`
	MinSize      uint32   `json:"min_size"`
	PGs          uint32   `json:"pg_num"`
	Rule         string   `json:"rule"`
	Domain       string   `json:"failure_domain"`
	Class        string   `json:"device_class,omitempty"`
	Stored       uint64   `json:"stored_bytes"`
	Available    uint64   `json:"available_bytes"`
	Applications []string `json:"applications,omitempty"`
}

func poolViewOf(m *v1.Pool) poolView {
	return poolView{
		m.GetName(), m.GetId(), m.GetType(), m.GetSize(), m.GetMinSize(), m.GetPgNum(), m.GetRule(), m.GetFailureDomain(), m.GetDeviceClass(),
		m.GetStoredBytes(), m.GetAvailableBytes(), m.GetApplications(),
	}
}

func listPools(ctx context.Context, c *coordinatorapi.Client) ([]poolView, error) {
	list := []poolView{}
	for token := ""; ; {
		page, err := coordinatorapi.Call(ctx, c,
			func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.ListPoolsResponse, error) {
				return api.ListPools(ctx, &v1.ListPoolsRequest{PageToken: token}, o...)
			})
		if err != nil {
			return nil, err
		}
		for _, m := range page.GetPools() {
			list = append(list, poolViewOf(m))
		}
		if token = page.GetNextPageToken(); token == "" {
			return list, nil
		}
	}
}

func poolList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the pools", Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				list, err := listPools(ctx, c)
				if err != nil {
					return err
				}
				t := &console.Table{Header: []string{"NAME", "TYPE", "SIZE", "MIN", "PGS", "DOMAIN", "CLASS", "STORED", "AVAILABLE", "RULE", "USE"},
					Wide: 2}
				for _, v := range list {
					t.Rows = append(t.Rows, []string{
						v.Name, v.Type, strconv.Itoa(int(v.Size)), strconv.Itoa(int(v.MinSize)), strconv.Itoa(int(v.PGs)), v.Domain, v.Class,
						storage.Bytes(v.Stored).String(), storage.Bytes(v.Available).String(), v.Rule, strings.Join(v.Applications, ","),
					})
				}
				return console.Emit(cmd, list, t, nil)
			})
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func poolShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show NAME", Short: "Show a pool",
		Example: "  holdfast pool show vms",
		Args:    cobra.ExactArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				list, err := listPools(ctx, c)
				if err != nil {
					return err
				}
				for _, v := range list {
					if v.Name != args[0] {
						continue
					}
					return console.Emit(cmd, v, nil, func(out io.Writer) {
						fmt.Fprintf(out, "pool       %s (%d), %s, size %d, min_size %d, %d PGs\nrule       %s: failure domain %s",
							v.Name, v.ID, v.Type, v.Size, v.MinSize, v.PGs, v.Rule, v.Domain)
						if v.Class != "" {
							fmt.Fprintf(out, " of class %s", v.Class)
						}
						fmt.Fprintf(out, "\nstored     %s; %s can still be written\nused for   %s\nnext: holdfast pool explain %s\n",
							storage.Bytes(v.Stored), storage.Bytes(v.Available), strings.Join(v.Applications, ", "), shell.Quote(v.Name))
					})
				}
				return fault.New(fault.NotFound, "there is no pool %s: `holdfast pool list` lists them", args[0])
			})
		}}
	console.AddOutputFlag(cmd)
	return cmd
}

func poolExplain() *cobra.Command {
	cmd := &cobra.Command{Use: "explain NAME", Short: "Explain how evenly a pool's data is distributed, and what limits the balance",
		Example: "  holdfast pool explain vms",
		Args:    cobra.ExactArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				m, err := coordinatorapi.Call(ctx, c,
					func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.ExplainPoolResponse, error) {
						return api.ExplainPool(ctx, &v1.ExplainPoolRequest{Name: args[0]}, o...)
					})
				if err != nil {
					return err
				}
				var e placement.Explanation
				if err := json.Unmarshal(m.GetExplanation(), &e); err != nil {
					return fmt.Errorf("read explanation: %w", err)
				}
				return console.Emit(cmd, e, nil, func(out io.Writer) { calccmd.PrintExplanation(out, &e) })
			})
		}}
	console.AddOutputFlag(cmd)
	return cmd
}

// poolFlags are the pool settings that override its policies.
type poolFlags struct {
	profile, bytes, pgBytes, domain, class string
	objects                                int64
	failures, size, pgsPerOSD              int
	erasure                                string
	dry, yes                               bool
}

// poolLong is the help text that explains where a pool's settings come from.
const poolLong = "If you omit a flag, its value comes from the first policy that sets it (`holdfast policy apply`): the pool's, its " +
	"device class's, or the cluster's. Otherwise the default applies. The output shows the reason for each setting."

func poolPlan(use, short string, set, dry bool) *cobra.Command {
	long := poolLong
	if !dry {
		long += "\n\nThe command proposes a plan. If you confirm, it also approves the plan and shows its progress until it finishes."
	}
	f := poolFlags{dry: dry}
	cmd := &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(1),
		Long:    long,
		Example: "  holdfast pool " + strings.Replace(use, "NAME", "vms", 1) + " --bytes 2TB --failures 2",
		RunE:    func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0], set) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.profile, "profile", "", "purpose of the pool: rbd, cephfs, search or backup")
	flags.StringVar(&f.bytes, "bytes", "0", "data to store, before replication, such as 30TB")
	flags.Int64Var(&f.objects, "objects", 0, "number of objects")
	flags.IntVar(&f.failures, "failures", 0, "number of simultaneous failures that the pool must survive")
	flags.IntVar(&f.size, "size", 0, "exact number of copies, instead of --failures")
	flags.StringVar(&f.erasure, "erasure", "",
		"use erasure coding instead of replication: the numbers of data chunks and coding chunks, such as 4+2")
	flags.StringVar(&f.domain, "failure-domain", "",
		"failure domain: rack, host or osd; the pool is not created if the cluster has too few racks, hosts or OSDs")
	flags.StringVar(&f.class, "class", "", "device class")
	flags.StringVar(&f.pgBytes, "pg-bytes", "0", "maximum amount of data that one PG may store on one OSD")
	flags.IntVar(&f.pgsPerOSD, "pgs-per-osd", 0, "maximum number of PGs on one OSD")
	if !dry {
		flags.BoolVar(&f.dry, "dry-run", false, "only show the plan")
		flags.BoolVar(&f.yes, "yes", false, "approve the plan and show its progress until it finishes")
	}
	_ = cmd.RegisterFlagCompletionFunc("profile",
		cobra.FixedCompletions([]string{"rbd", "cephfs", "search", "backup"}, cobra.ShellCompDirectiveNoFileComp))
	console.AddOutputFlag(cmd)
	return cmd
}

// request builds the request from the flags.
func (f *poolFlags) request(name string, set bool) (*v1.PlanPoolRequest, error) {
	p := placement.Policy{
		Profile: placement.Profile(f.profile), Objects: f.objects, Failures: f.failures, Size: f.size, Domain: f.domain, Class: f.class,
		PGsPerOSD: f.pgsPerOSD,
	}
	for _, each := range []struct {
		flag, text string
		to         *storage.Bytes
	}{{"bytes", f.bytes, &p.Bytes}, {"pg-bytes", f.pgBytes, &p.PGBytes}} {
		n, err := console.ParseBytes(each.text)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", each.flag, err)
		}
		*each.to = n
	}
	if f.erasure != "" {
		if n, err := fmt.Sscanf(f.erasure+"\n", "%d+%d\n", &p.DataChunks, &p.CodingChunks); n != 2 || err != nil {
			return nil, fault.New(fault.Invalid, "invalid --erasure %q: expected the numbers of data chunks and coding chunks, such as 4+2",
				f.erasure)
		}
	}
	if err := p.Check(); err != nil {
		return nil, err
	}
	data, err := json.Marshal(p)
	if err != nil {
		return nil, fmt.Errorf("encode policy: %w", err)
	}
	return &v1.PlanPoolRequest{Name: name, Policy: data, Set: set, DryRun: f.dry}, nil
}

func (f *poolFlags) run(cmd *cobra.Command, name string, set bool) error {
	r, err := f.request(name, set)
	if err != nil {
		return err
	}
	m, err := PlanPool(cmd, r)
	if err != nil {
		return err
	}
	if err := printCoordinatorPlan(cmd, m, false); err != nil || f.dry {
		return err
	}
	if !f.yes && !console.AgreesToPreview(cmd) {
		return fault.New(fault.Precondition,
			"the plan was not approved: `%[1]s plan approve %[2]s --yes` runs it, and `%[1]s plan cancel %[2]s` withdraws it. "+
				"To approve a plan at once, add --yes", console.Self(cmd), shell.Quote(m.GetId()))
	}
	if err := FollowPlan(cmd, m); err != nil || set || placement.Profile(f.profile) == placement.CephFS {
		return err
	}
	return grantCSIPoolAccess(cmd, name)
}

// PlanPool asks the coordinators for a pool plan.
func PlanPool(cmd *cobra.Command, r *v1.PlanPoolRequest) (m *v1.Plan, err error) {
	err = connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) (err error) {
		m, err = requestPlan(ctx, c, func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Plan, error) {
			return api.PlanPool(ctx, r, o...)
		})
		return err
	})
	return m, err
}

// FollowPlan approves a plan that destroys nothing, and waits for it to finish.
func FollowPlan(cmd *cobra.Command, m *v1.Plan) error {
	client, err := connect.Coordinators(cmd)
	if err != nil {
		return err
	}
	defer client.Close()
	if coordinatorapi.PhaseOf(m) == plan.Proposed {
		if _, err := changePlan(cmd.Context(), client, m.GetId(), agentapi.Approve, m.GetToken()); err != nil {
			return err
		}
	}
	return watchPlan(cmd.Context(), client, m.GetId(), planLinePrinter(cmd.ErrOrStderr(), ""))
}

// grantCSIPoolAccess gives the CSI users access to a new pool.
func grantCSIPoolAccess(cmd *cobra.Command, name string) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	if err := supervisorapi.NewClient(dir).AdmitPools(cmd.Context()); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: Holdfast could not give the CSI users access to pool %[1]s (%[2]v). To use it for volumes, add "+
			"`profile rbd pool=%[1]s` to the OSD capabilities of both CSI users (`ceph auth caps`)\n", name, err)
	}
	return nil
}
