package machinecmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// inventoryTimeout is how long `nodes list` on a member waits for the coordinators. The list of machines does not depend on them.
const inventoryTimeout = 5 * time.Second

// isMemberCommand reports whether a `nodes` command is about the cluster of which this machine is a member.
func isMemberCommand(cmd *cobra.Command) bool {
	_, kubernetes := console.NamespaceOf(cmd)
	return connect.MemberName(cmd) != "" && !kubernetes && !cmd.Flags().Changed("endpoints")
}

// machineView adds what the supervisors know to the output for a node.
type machineView struct {
	nodeView

	Address string   `json:"address"`
	State   string   `json:"state"`
	Roles   []string `json:"roles"`
	Ports   string   `json:"ports"`
	Ceph    string   `json:"ceph,omitempty"`
}

// listMachines is `holdfast nodes list` on a member.
func listMachines(cmd *cobra.Command) error {
	all, err := connect.CallSupervisor(cmd, machineapi.List, jsonrpc.None{})
	if err != nil {
		return err
	}
	var nodes []nodeView
	err = connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) (err error) {
		ctx, cancel := context.WithTimeout(ctx, inventoryTimeout)
		defer cancel()
		nodes, err = listNodes(ctx, c)
		return err
	})
	if err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: the disks are unknown, because no coordinator leads")
	}
	for _, n := range nodes {
		if all.Find(n.Name) == nil { // an agent that has joined only the coordinators
			all.List = append(all.List, statusapi.Machine{Name: n.Name, State: n.state(time.Now()), Roles: []string{}})
		}
	}
	list, t := []machineView{}, &console.Table{Header: []string{"NAME", "STATE", "DISKS", "FREE", "CAPACITY", "ADDRESS", "PORTS", "CEPH",
		"RUNS"}}
	for _, m := range all.List {
		v := machineView{nodeView{Name: m.Name}, m.Address, m.State, m.Roles, m.Ports, m.Ceph}
		row := []string{m.Name, m.State, "?", "?", "?"}
		if i := slices.IndexFunc(nodes, func(n nodeView) bool { return n.Name == m.Name }); i >= 0 {
			v.nodeView = nodes[i]
			row = append(row[:2], strconv.Itoa(v.Disks), strconv.Itoa(v.Free), v.Capacity.Decimal())
		}
		if v.Maintenance != "" {
			row[1] += " (" + v.Maintenance + ")"
		}
		list = append(list, v)
		t.Rows = append(t.Rows, append(row, console.OrDash(m.Address), console.OrDash(m.Ports), console.OrDash(m.Ceph),
			console.OrDash(strings.Join(m.Roles, " "))))
	}
	return console.Emit(cmd, list, t, nil)
}
