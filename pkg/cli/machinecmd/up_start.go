package machinecmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

const (
	// addressTimeout is how long the systemd unit waits for a late address. Units that need the volumes wait with it.
	addressTimeout = 2 * time.Minute
	// lockedAttempts limits the starts while another process has the directory's lock. Each waits five seconds for it.
	lockedAttempts = 12
)

// startOrFollow calls start. If an interrupted command has left a supervisor that did not listen yet, it follows that one instead.
func startOrFollow(ctx context.Context, dir string, progress func(supervisorapi.Event), start func(func(supervisorapi.Event)) error) error {
	for attempt := 1; ; attempt++ {
		locked := false
		err := start(func(e supervisorapi.Event) {
			if locked = e.Locked; !locked {
				progress(e)
			}
		})
		if !locked || ctx.Err() != nil {
			return err
		}
		status, statusErr := supervisorapi.NewClient(dir).Status(ctx)
		if statusErr == nil && status.State != statusapi.StateStopping {
			return supervisorapi.NewClient(dir).Follow(ctx, progress)
		}
		if attempt == lockedAttempts || statusErr != nil && !errors.Is(statusErr, fault.Unavailable) {
			return fmt.Errorf("%w, or a rescue, and it does not respond: wait for it, and repeat the command", err)
		}
	}
}

// startCluster starts the supervisor for `holdfast up`. If the start of an existing cluster fails at boot, or for lack of its address, the
// watchdog repeats it.
func startCluster(cmd *cobra.Command, dir string, unit bool, progress func(supervisorapi.Event)) error {
	ctx, args, address := cmd.Context(), upArgs(cmd, dir), supervisorapi.CephAddress(dir)
	repeatable := address != "" && len(args) == len(baseArgs(dir))
	if repeatable && runsInUnit() && datadir.IsAddressMissing(address) {
		progress(supervisorapi.Event{State: supervisorapi.EventNote, Text: "waiting for the address " + address})
		waiting, cancel := context.WithTimeout(ctx, addressTimeout)
		_ = wait.Until(waiting, time.Second, func() (bool, error) { return !datadir.IsAddressMissing(address), nil }) // the start reports it
		cancel()
	}
	repeatable = repeatable && (runsInUnit() || datadir.IsAddressMissing(address))
	err := startOrFollow(ctx, dir, progress, func(report func(supervisorapi.Event)) error { return startSupervisor(ctx, args, unit, report) })
	if err == nil || !repeatable || ctx.Err() != nil || listen.IsListening(ctx, supervisorapi.Socket(dir)) {
		return err
	}
	return errors.Join(err, datadir.RecordPendingStart(dir))
}
