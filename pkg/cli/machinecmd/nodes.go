package machinecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// NodesCommand returns `holdfast nodes`.
func NodesCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "nodes", Short: "List, drain and remove the cluster's nodes, or put them into maintenance"}
	connect.AddCoordinatorFlags(cmd)
	cmd.AddCommand(nodesList(), nodesDrain(), nodesMaintenance(), nodesRemove())
	return cmd
}

// nodeView is the JSON output for a node.
type nodeView struct {
	Name        string         `json:"name"`
	Disks       int            `json:"disks"`
	Free        int            `json:"free"`
	Capacity    storage.Bytes  `json:"capacity_bytes"` // total capacity of the node's disks
	Generation  uint64         `json:"generation"`
	Reported    time.Time      `json:"reported"`
	Maintenance string         `json:"maintenance,omitempty"`
	List        []storage.Disk `json:"list,omitempty"`
}

// staleReportAge is the age of a report after which a node is shown as silent. Agents report at least once a minute.
const staleReportAge = 3 * time.Minute

// state describes the node's state.
func (v nodeView) state(now time.Time) string {
	switch {
	case now.Sub(v.Reported) > staleReportAge:
		return "silent"
	case v.Maintenance != "":
		return "maintenance: " + v.Maintenance
	default:
		return "reports"
	}
}

func nodesList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the nodes with their disks", Args: cobra.NoArgs,
		Long: "If a node's agent has not reported for " + staleReportAge.String() +
			", the node is shown as silent. With -o json, the list includes the disks. In a cluster of several machines, the list also has " +
			"each machine's address, ports and daemons, and works without a quorum.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if isMemberCommand(cmd) {
				return listMachines(cmd)
			}
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				list, err := listNodes(ctx, c)
				if err != nil {
					return err
				}
				now := time.Now()
				t := &console.Table{Header: []string{"NAME", "STATE", "DISKS", "FREE", "CAPACITY", "AGE"}}
				for _, v := range list {
					t.Rows = append(t.Rows, []string{
						v.Name, v.state(now), strconv.Itoa(v.Disks), strconv.Itoa(v.Free), v.Capacity.Decimal(),
						now.Sub(v.Reported).Round(time.Second).String(),
					})
				}
				return console.Emit(cmd, list, t, nil)
			})
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

// nodePageSize is the page size for listing nodes.
const nodePageSize = 200

func listNodes(ctx context.Context, c *coordinatorapi.Client) ([]nodeView, error) {
	list := []nodeView{}
	for token := ""; ; {
		page, err := coordinatorapi.Call(ctx, c,
			func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.ListNodesResponse, error) {
				return api.ListNodes(ctx, &v1.ListNodesRequest{Inventory: true, PageSize: nodePageSize, PageToken: token}, o...)
			})
		if err != nil {
			return nil, err
		}
		for _, m := range page.GetNodes() {
			v, err := nodeOf(m)
			if err != nil {
				return nil, err
			}
			list = append(list, v)
		}
		if token = page.GetNextPageToken(); token == "" {
			return list, nil
		}
	}
}

// nodeOf reads a node and its inventory.
func nodeOf(m *v1.Node) (nodeView, error) {
	v := nodeView{Name: m.GetName(), Generation: m.GetGeneration(), Reported: m.GetReported().AsTime(), Maintenance: m.GetMaintenance()}
	var i agentapi.Inventory
	if err := json.Unmarshal(m.GetInventory(), &i); err != nil {
		return nodeView{}, fault.New(fault.Invalid, "read the inventory of node %s: %w", v.Name, err)
	}
	for _, d := range i.Disks {
		if d.Because(storage.ReasonKind) {
			continue // not a real disk
		}
		v.List = append(v.List, d)
		v.Disks, v.Capacity = v.Disks+1, v.Capacity+d.Size
		if d.Free() {
			v.Free++
		}
	}
	return v, nil
}

func nodesDrain() *cobra.Command {
	var f plancmd.RebalanceFlags
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Create a plan to move all data off a node's OSDs", Args: cobra.ExactArgs(1),
		ValidArgsFunction: connect.CompleteNames(listNodes, func(v nodeView) string { return v.Name }),
		Long: "The command proposes a plan. No data moves until the plan is approved.\n\n" +
			"The data moves in waves. The OSDs keep running, and the host stays in the CRUSH map. To move data back to the host, " +
			"use `holdfast coordinator rebalance --add-host NODE=OSD,...`.",
		Example: "  holdfast nodes drain n4 --dry-run\n  holdfast nodes drain n4",
	}
	remove := cmd.Flags().Bool("remove", false,
		"remove the host and its OSDs from the CRUSH map at the end; stop and purge the OSDs afterwards")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f.DrainHosts, f.RmHosts = args, nil
		if *remove {
			f.DrainHosts, f.RmHosts = nil, args
		}
		return f.Run(cmd)
	}
	f.AddPlanFlags(cmd)
	return cmd
}

func nodesMaintenance() *cobra.Command {
	var request machineapi.Maintenance
	cmd := &cobra.Command{
		Use: "maintenance NODE", Short: "Put a node into maintenance, so that no plans start on it, or stop its daemons",
		Example: "  holdfast nodes maintenance n4 --why \"new fan\"\n  holdfast nodes maintenance m2 --stop\n" +
			"  holdfast nodes maintenance n4 --end",
		Args: cobra.ExactArgs(1), ValidArgsFunction: connect.CompleteNames(listNodes, func(v nodeView) string { return v.Name }),
		Long: "Maintenance does not stop a plan that is already running, and moves no data. To end the maintenance, use --end.\n\n" +
			"In a cluster of several machines, --stop also stops the machine's Ceph daemons, as soon as the cluster can spare them. They stay " +
			"stopped, also after a reboot, until --end. For two hours, Ceph does not copy the machine's data elsewhere.",
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Machine = args[0]
			return runMaintenance(cmd, request)
		},
	}
	cmd.Flags().StringVar(&request.Why, "why", "", `reason for the maintenance, shown in "holdfast nodes list"`)
	cmd.Flags().BoolVar(&request.Stop, "stop", false, "wait until the cluster can spare the machine's Ceph daemons, and stop them")
	cmd.Flags().BoolVar(&request.SingleCopy, "allow-single-copy", false,
		"with --stop: allow writes that reach only one copy, until the machine is back")
	cmd.Flags().BoolVar(&request.Force, "force", false, "with --stop: stop the daemons even if volumes then have to wait")
	cmd.Flags().BoolVar(&request.End, "end", false, "end the maintenance")
	console.AddOutputFlag(cmd)
	return cmd
}

// acceptsPendingUpgrade only warns a script.
func acceptsPendingUpgrade(cmd *cobra.Command, machine string) bool {
	all, err := connect.CallSupervisor(cmd, machineapi.List, jsonrpc.None{})
	if err != nil || machineapi.RestartWarning(all, machine) == "" { // the request reports the error
		return true
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "warning:", machineapi.RestartWarning(all, machine))
	return !console.IsInteractive(cmd) || console.AgreesToPreview(cmd)
}

func runMaintenance(cmd *cobra.Command, m machineapi.Maintenance) error {
	m.IsMember = isMemberCommand(cmd)
	if m.IsMember && m.Stop && !acceptsPendingUpgrade(cmd, m.Machine) {
		return console.Unconfirmed(cmd)
	}
	m.Maintain = func(request machineapi.MaintainRequest) error {
		_, err := connect.CallSupervisor(cmd, machineapi.Maintain, request)
		return err
	}
	m.Follow = func(done func(*statusapi.Machines) bool) error {
		err := followMachines(cmd, done)
		if err != nil && cmd.Context().Err() != nil {
			return fmt.Errorf("%w; `%s nodes maintenance %s --end` withdraws the request", err, console.Self(cmd), shell.Quote(m.Machine))
		}
		return err
	}
	m.Record = func(why string) error {
		err := connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
			return machineapi.RecordMaintenance(ctx, c, m.Machine, why)
		})
		if err != nil {
			return err
		}
		state := "is no longer in maintenance"
		if !m.End {
			state = "is in maintenance: " + why
		}
		return console.Emit(cmd, map[string]string{"name": m.Machine, "maintenance": why}, nil, func(out io.Writer) {
			fmt.Fprintf(out, "node %s %s\n", m.Machine, state)
		})
	}
	return m.Run()
}
