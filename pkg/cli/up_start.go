//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/datadir"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/listen"
	"github.com/holdfast-storage/holdfast/pkg/poll"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

const (
	// addressTimeout is how long the systemd unit waits for a late address. Units that need the volumes wait with it.
	addressTimeout = 2 * time.Minute
	// lockedAttempts limits the starts while another process has the directory's lock. Each waits five seconds for it.
	lockedAttempts = 12
)

// startOrFollow calls start. If an interrupted command has left a supervisor that did not listen yet, it follows that one instead.
func startOrFollow(ctx context.Context, dir string, progress func(localapi.Event), start func(func(localapi.Event)) error) error {
	for attempt := 1; ; attempt++ {
		locked := false
		err := start(func(e localapi.Event) {
			if locked = e.Locked; !locked {
				progress(e)
			}
		})
		if !locked || ctx.Err() != nil {
			return err
		}
		status, statusErr := localapi.NewClient(dir).Status(ctx)
		if statusErr == nil && status.State != statusapi.StateStopping {
			return localapi.NewClient(dir).Follow(ctx, progress)
		}
		if attempt == lockedAttempts || statusErr != nil && !errors.Is(statusErr, fault.Unavailable) {
			return fmt.Errorf("%w, or a rescue, and it does not respond: wait for it, and repeat the command", err)
		}
	}
}

// startCluster starts the supervisor for `holdfast up`. If the start of an existing cluster fails at boot, or for lack of its address, the
// watchdog repeats it.
func startCluster(cmd *cobra.Command, dir string, unit bool, progress func(localapi.Event)) error {
	ctx, args, address := cmd.Context(), upArgs(cmd, dir), localapi.CephAddress(dir)
	repeatable := address != "" && len(args) == len(baseArgs(dir))
	if repeatable && runsInUnit() && datadir.IsAddressMissing(address) {
		progress(localapi.Event{State: localapi.EventNote, Text: "waiting for the address " + address})
		waiting, cancel := context.WithTimeout(ctx, addressTimeout)
		_ = poll.Until(waiting, time.Second, func() (bool, error) { return !datadir.IsAddressMissing(address), nil }) // the start reports it
		cancel()
	}
	repeatable = repeatable && (runsInUnit() || datadir.IsAddressMissing(address))
	err := startOrFollow(ctx, dir, progress, func(report func(localapi.Event)) error { return startSupervisor(ctx, args, unit, report) })
	if err == nil || !repeatable || ctx.Err() != nil || listen.IsListening(ctx, localapi.Socket(dir)) {
		return err
	}
	return errors.Join(err, datadir.RecordPendingStart(dir))
}
