package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// inherit takes over the plans and stacks of an agent that ran on the node before the Ceph cluster existed. It returns fault.Precondition
// if that agent is still running.
func inherit(ctx context.Context, from, to string) error {
	previous, target := config.Paths{Dir: from}, config.Paths{Dir: to}.Plans()
	plans := previous.Plans()
	_, err := os.Stat(plans)
	if errors.Is(err, fs.ErrNotExist) || from == to {
		return nil
	}
	if _, existing := os.Stat(target); err == nil && existing == nil {
		return nil
	}
	if listen.IsListening(ctx, previous.AgentSocket()) {
		return fault.New(fault.Precondition, "another agent is managing this node's disks, in %s: this agent will start after that one stops",
			from)
	}
	if err == nil {
		err = os.Rename(plans, target)
	}
	if err != nil {
		return fmt.Errorf("import the plans of the previous agent: %w", err)
	}
	return nil
}
