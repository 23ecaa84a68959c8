package plancmd

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// proposalsTimeout limits how long `holdfast status` waits for the coordinator.
const proposalsTimeout = time.Second

// PrintProposals lists the plans that the coordinator has proposed on its own. It prints nothing if the coordinator
// is unreachable, which the status already reports.
func PrintProposals(ctx context.Context, w io.Writer, status *statusapi.Status) {
	if status.State != statusapi.StateUp {
		return
	}
	dir := filepath.Join(supervisorapi.CoordinatorDir(status.DataDir), supervisorapi.AdminDir)
	store, err := pki.Open(dir)
	if err != nil {
		return
	}
	addresses, err := coordinatorapi.Endpoints(dir)
	if err != nil {
		return
	}
	client := coordinatorapi.New(store, addresses)
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, proposalsTimeout)
	defer cancel()
	list, _ := client.Plans(ctx, false)
	for _, p := range list {
		if p.GetProposedBy() == fsm.Adviser && coordinatorapi.PhaseOf(p) == plan.Proposed {
			fmt.Fprintf(w, "\nnote: a proposed plan would make more space usable (%s); review it with `holdfast plan show %s`\n",
				p.GetWhat(), shell.Quote(p.GetId()))
		}
	}
}
