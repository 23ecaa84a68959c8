package agent

import (
	"context"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// rejoin adds temporarily missing disks back to their stacks. It runs between plans, and skips a stack with an unfinished plan.
func (a *Agent) rejoin(ctx context.Context) {
	stacks, err := a.Ledger.LastOfAll()
	if a.isNewError("stacks that lack disks", err) {
		a.Log.Error("cannot check for reconnected disks", logging.KeyError, err)
	}
	for name := range stacks {
		err := a.Ledger.OfStack(name, func(s stack.Stack) error { return a.complete(ctx, s) })
		if a.isNewError("disks of "+name, err) {
			a.Log.Error("cannot re-add a disk or a bitmap to a storage stack", logging.KeyName, name, logging.KeyError, err)
		}
	}
}

// complete re-adds the disks that have reappeared to one stack.
func (a *Agent) complete(ctx context.Context, s stack.Stack) error {
	back, err := a.Worker.Rejoin(ctx, s)
	if len(back) > 0 {
		a.Log.Info("disks were re-added to their storage stack and are resyncing", logging.KeyName, s.Name, logging.KeyDevice,
			strings.Join(back, " "))
	}
	return err
}
