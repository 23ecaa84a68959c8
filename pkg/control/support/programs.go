package support

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// Program is a function that runs a program, locally or in a pod, and writes its standard output.
type Program func(ctx context.Context, w io.Writer, args ...string) error

// Item archives the program's output for the arguments, which are separated by spaces.
func (p Program) Item(name, args string) Item {
	return Item{Name: name, Get: func(ctx context.Context, w io.Writer) error { return p(ctx, w, strings.Fields(args)...) }}
}

// Required sets Item.Required.
func Required(item Item) Item {
	item.Required = true
	return item
}

// Run runs a command. On failure, the error contains only the end of the program's output, because the item's name already identifies the
// command.
func Run(ctx context.Context, runner command.Runner, cmd command.Cmd, w io.Writer) error {
	cmd.Stdout = w
	_, err := runner.Run(ctx, cmd)
	var exit *command.ExitError
	if !errors.As(err, &exit) {
		return err
	}
	lines := strings.Split(strings.TrimSpace(exit.Stderr), "\n")
	return fmt.Errorf("exit status %d: %s", exit.Code, strings.Join(lines[max(0, len(lines)-2):], " "))
}

// CephItems returns the items for Ceph's state and maps. The manager's commands come last, because they hang while no manager is active.
func CephItems(ceph Program) Group {
	const asJSON = " --format=json-pretty --connect-timeout=20"
	group := Group{Required(ceph.Item("ceph/status.json", "status"+asJSON))}
	for _, args := range []string{
		"health detail", "versions", "mon dump", "quorum_status", "osd dump", "osd crush dump", "osd metadata", "fs dump", "mgr dump",
		"config dump", "df detail",
	} {
		group = append(group, ceph.Item("ceph/"+strings.ReplaceAll(args, " ", "-")+".json", args+asJSON))
	}
	return append(group,
		ceph.Item("ceph/cluster.log", "log last 1000 --connect-timeout=20"),
		ceph.Item("ceph/osd-df.json", "osd df tree"+asJSON),
		ceph.Item("ceph/pg-dump.json", "pg dump"+asJSON),
		ceph.Item("ceph/crashes.json", "crash ls"+asJSON))
}

// CoordinatorItems returns the items for the plans and nodes of the whole cluster.
func CoordinatorItems(holdfast Program) Group {
	return Group{
		holdfast.Item("plans.json", "plan list --all --output=json"),
		Required(holdfast.Item("coordinators/status.json", "coordinator status --output=json")),
		holdfast.Item("coordinators/nodes.json", "nodes list --output=json"),
		holdfast.Item("coordinators/policy.json", "policy show --output=json"),
	}
}

// InventoryItems returns the items for the disks of one machine, whose file system is at root.
func InventoryItems(holdfast Program, dir, root string) Group {
	return Group{
		holdfast.Item(dir+"/disks.json", "disks list --output=json --root="+root),
		holdfast.Item(dir+"/agent.json", "agent status --output=json"),
	}
}
