package plancmd

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// remoteAgentTimeout limits the first call to another machine's agent. That machine may have failed since its last report.
const remoteAgentTimeout = 15 * time.Second

// WithNodeFlag adds --node to a command. The commands that its errors propose get the flag too.
func WithNodeFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().String("node", "", "work on the machine with this `NAME` in \"holdfast nodes list\" (default: this machine)")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if name, _ := cmd.Flags().GetString("node"); name == "" && cmd.Flags().Changed("node") {
			return fault.New(fault.Invalid, "--node is empty: name a machine of `%s nodes list`", console.Self(cmd))
		}
		err := run(cmd, args)
		if node := RemoteNode(cmd); err != nil && node != "" {
			return remoteError{err, node}
		}
		return err
	}
	return cmd
}

// RemoteNode returns the machine that --node names, or "" for this machine.
func RemoteNode(cmd *cobra.Command) string {
	if name, _ := cmd.Flags().GetString("node"); name != "" && name != connect.MemberName(cmd) {
		return name
	}
	return ""
}

// remoteError is an error of a command with --node.
type remoteError struct {
	cause error
	node  string
}

func (e remoteError) Error() string { return AddNodeToCommands(e.cause.Error(), e.node) }
func (e remoteError) Unwrap() error { return e.cause }

var commandsWithNode = regexp.MustCompile(`holdfast (disks (list|wipe)|osd (list|activate|prepare|adopt|grow|replace|remove))\b`)

// AddNodeToCommands adds --node to the commands in a text from another machine, which wrote them for its own shell.
func AddNodeToCommands(text, node string) string {
	if node == "" {
		return text
	}
	return commandsWithNode.ReplaceAllStringFunc(text, func(command string) string { return command + " --node " + shell.Quote(node) })
}

// RequireResponding fails unless the node is a machine of this cluster that responds.
func RequireResponding(cmd *cobra.Command, node string) error {
	all, err := connect.CallSupervisor(cmd, machineapi.List, jsonrpc.None{})
	switch m := all.Find(node); {
	case err != nil:
		return err
	case m == nil:
		return fault.New(fault.NotFound, "the cluster has no machine named %q: `%s nodes list` shows the names", node, console.Self(cmd))
	case m.State == statusapi.MachineDown:
		return silentMachine(node)
	case m.State == statusapi.MachineRefusing:
		return fault.New(fault.Unavailable, "machine %s %s: see `%s status`", node, m.Refusal, console.Self(cmd))
	}
	return nil
}

func silentMachine(node string) error {
	return fault.New(fault.Unavailable, "machine %s does not respond: start it and run `holdfast up` there, or check its network", node)
}

// RemoteAgent connects to another machine's agent, through the supervisors of both machines.
func RemoteAgent(cmd *cobra.Command, dir, node string) (*agentapi.Client, error) {
	if err := RequireResponding(cmd, node); err != nil {
		return nil, err
	}
	client := agentapi.NewProxiedClient(supervisorapi.Socket(dir), machineapi.AgentPath(node))
	ctx, cancel := context.WithTimeout(cmd.Context(), remoteAgentTimeout)
	defer cancel()
	switch _, err := client.Status(ctx); {
	case errors.Is(err, context.DeadlineExceeded):
		return nil, silentMachine(node)
	case errors.Is(err, fault.Unavailable):
		return nil, fault.New(fault.Unavailable, "%w; run `holdfast status` on %s", err, node)
	case err != nil:
		return nil, err
	}
	return client, nil
}

// RequireOwnOSD refuses an OSD of another running machine. Only that machine's agent can stop the OSD and find its disk.
func RequireOwnOSD(cmd *cobra.Command, id int) error {
	if connect.MemberName(cmd) == "" {
		return nil
	}
	all, _ := connect.CallSupervisor(cmd, machineapi.List, jsonrpc.None{}) // the agent also works without the supervisor
	if all == nil {
		return nil
	}
	for _, m := range all.List {
		if m.Name != cmp.Or(RemoteNode(cmd), all.This) && m.Ceph != "" && slices.Contains(m.Roles, config.OSDRef(id).Name()) {
			return fault.New(fault.Invalid, "osd.%d is on %s: repeat the command with --node %s", id, m.Name, shell.Quote(m.Name))
		}
	}
	return nil
}

// RefuseLocalFlags fails if one of the flags is set, because they work only on the machine that runs the command.
func RefuseLocalFlags(cmd *cobra.Command, node string, flags ...string) error {
	for _, flag := range flags {
		if cmd.Flags().Changed(flag) {
			return fault.New(fault.Invalid, "--%s does not work with --node: run the command on %s", flag, node)
		}
	}
	return nil
}
