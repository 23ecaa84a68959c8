package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// operations returns the number of client operations that the OSDs handled while work ran. Unlike times, it does not depend on other load.
func (b *bench) operations(ctx context.Context, work func() error) (int64, error) {
	before, err := b.operationsSoFar(ctx)
	if err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}
	after, err := b.operationsSoFar(ctx)
	return after - before, err
}

func (b *bench) operationsSoFar(ctx context.Context) (sum int64, err error) {
	sockets, _ := filepath.Glob(filepath.Join(b.dir, "run", "osd.*.asok"))
	for _, socket := range sockets {
		out, err := b.runner.Run(ctx, command.Cmd{Name: "ceph", Args: []string{"--admin-daemon", socket, "perf", "dump", "osd", "op"}})
		if err != nil {
			return 0, err
		}
		var counters struct {
			OSD struct {
				Op int64 `json:"op"`
			} `json:"osd"`
		}
		if err := json.Unmarshal(out.Stdout, &counters); err != nil {
			return 0, fmt.Errorf("read the counters of %s: %w", socket, err)
		}
		sum += counters.OSD.Op
	}
	return sum, nil
}
