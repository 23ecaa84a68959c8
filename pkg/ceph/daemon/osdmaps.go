package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// StoppedOSD reads the OSD maps in the store of an OSD that does not run.
type StoppedOSD struct {
	Runner command.Runner
	Dir    string // the OSD's data directory
}

func (o StoppedOSD) tool(args ...string) command.Cmd {
	return command.Cmd{Name: "ceph-objectstore-tool", Args: append([]string{"--data-path", o.Dir, "--no-mon-config", "--op"}, args...)}
}

// Epochs returns the range of the OSD's maps. The oldest epoch is 0 if this release of Ceph does not report it.
func (o StoppedOSD) Epochs(ctx context.Context) (oldest, newest uint64, err error) {
	tool := o.tool("dump-super")
	result, err := o.Runner.Run(ctx, tool) // the tool's exit status is arbitrary, even on success
	var super struct {
		Oldest  uint64 `json:"oldest_map"`
		Current uint64 `json:"current_epoch"`
	}
	if json.Unmarshal(result.Stdout, &super) != nil {
		return 0, 0, fault.New(fault.Invalid, "%s exited with status %d", tool.Name, command.ExitCode(err))
	}
	return super.Oldest, super.Current, nil
}

// Map returns one of the OSD's maps as the JSON of `ceph osd dump`.
func (o StoppedOSD) Map(ctx context.Context, epoch uint64) ([]byte, error) {
	file := filepath.Join(o.Dir, "holdfast-osdmap")
	defer os.Remove(file)
	var dump []byte
	for _, cmd := range []command.Cmd{
		o.tool("get-osdmap", "--epoch", strconv.FormatUint(epoch, 10), "--file", file),
		{Name: "osdmaptool", Args: []string{file, "--dump", "json"}},
	} {
		result, err := o.Runner.Run(ctx, cmd)
		if err != nil {
			return nil, fmt.Errorf("read the OSD map %d: %w", epoch, stripToolOutput(cmd, err))
		}
		dump = result.Stdout
	}
	return dump, nil
}
