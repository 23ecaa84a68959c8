package commands

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// This file sends commands through the program ceph.
//
// It must build for Windows and macOS, as `kubectl holdfast` does.

// Tool is a Conn that runs the program ceph, because the program holdfast does not link Ceph's libraries. It supports only
// commands without input or secret arguments.
type Tool struct {
	Runner command.Runner
	// Flags select the cluster and the user, such as --conf=FILE.
	Flags []string
}

const confirmation = "yes_i_really_mean_it"

// Mon implements Conn.
func (t Tool) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	if input != nil {
		return nil, fault.New(fault.Unsupported, "the command %v has input", cmd["prefix"])
	}
	args := slices.Concat(t.Flags, []string{"--connect-timeout=30", "--format=json"}, strings.Fields(fmt.Sprint(cmd["prefix"])))
	args = append(args, argumentsOf(cmd)...)
	result, err := t.Runner.Run(ctx, command.Cmd{Name: "ceph", Args: args})
	classes := map[syscall.Errno]error{syscall.ENOENT: fault.NotFound, syscall.EINVAL: fault.Invalid, syscall.EACCES: fault.Denied}
	if class := classes[syscall.Errno(max(command.ExitCode(err), 0))]; class != nil {
		err = fault.As(class, err)
	}
	if errors.Is(err, fault.Invalid) && cmd[confirmation] == true { // Ceph 16 creates a pool with a reserved name without that flag
		cmd = maps.Clone(cmd)
		delete(cmd, confirmation)
		return t.Mon(ctx, cmd, nil)
	}
	return result.Stdout, err
}

// Mgr implements Conn. The program finds the manager itself.
func (t Tool) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return t.Mon(ctx, cmd, input)
}

// TellMonitor implements Teller.
func (t Tool) TellMonitor(ctx context.Context, id string, cmd map[string]any) ([]byte, error) {
	cmd = maps.Clone(cmd)
	cmd["prefix"] = fmt.Sprint("tell mon.", id, " ", cmd["prefix"])
	return t.Mon(ctx, cmd, nil)
}

// argumentsOf returns a command's arguments as flags. The program takes --name as its own flag, and a list only as the last arguments.
func argumentsOf(cmd map[string]any) (args []string) {
	if cmd["prefix"] == "config set" {
		return []string{fmt.Sprint(cmd["who"]), fmt.Sprint(cmd["name"]), fmt.Sprint(cmd["value"])}
	}
	var last []string
	for _, key := range slices.Sorted(maps.Keys(cmd)) {
		switch value := cmd[key].(type) {
		case []string:
			last = value
		case bool:
			if value {
				args = append(args, "--"+key)
			}
		default:
			if key != "prefix" && key != "format" {
				args = append(args, fmt.Sprintf("--%s=%v", key, value))
			}
		}
	}
	return append(args, last...)
}
