package bench

import (
	"context"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
)

// CephProgram is a cephadmin.Conn for commands without arguments. It runs `ceph`, because the CLI does not link librados.
type CephProgram daemon.Paths

// Mon implements cephadmin.Conn.
func (p CephProgram) Mon(ctx context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	args := append(strings.Fields(fmt.Sprint(cmd["prefix"])), "--format", "json")
	result, err := command.System{}.Run(ctx, command.Cmd{Name: "ceph", Args: args, Env: daemon.Paths(p).AdminEnvironment()})
	return result.Stdout, err
}

// Mgr implements cephadmin.Conn.
func (p CephProgram) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return p.Mon(ctx, cmd, input)
}
