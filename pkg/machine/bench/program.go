package bench

import (
	"context"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// CephProgram is a commands.Conn for commands without arguments. It runs `ceph`, because the CLI does not link librados.
type CephProgram config.Paths

// Mon implements commands.Conn.
func (p CephProgram) Mon(ctx context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	args := append(strings.Fields(fmt.Sprint(cmd["prefix"])), "--format", "json")
	result, err := command.System{}.Run(ctx, command.Cmd{Name: "ceph", Args: args, Env: config.Paths(p).AdminEnvironment()})
	return result.Stdout, err
}

// Mgr implements commands.Conn.
func (p CephProgram) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return p.Mon(ctx, cmd, input)
}
