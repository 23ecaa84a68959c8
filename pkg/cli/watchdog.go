//go:build linux

package cli

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/internal/datadir"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

const (
	watchdogInterval = 2 * time.Second
	// A pause follows each start. It doubles while the supervisor keeps dying, because each start sends a notification.
	firstWatchdogPause, lastWatchdogPause = 30 * time.Second, 30 * time.Minute
)

func watchdogCommand() *cobra.Command {
	return &cobra.Command{
		Use: "watchdog", Short: "Restart the supervisor whenever it dies", Args: cobra.NoArgs, RunE: runWatchdog,
		Long: "The command runs until it is stopped; holdfast-watchdog.service runs it for the default data directory. A new supervisor takes " +
			"over the running daemons and mounts without interrupting them, and sends a notification about the gap. The watchdog never starts " +
			"a cluster that `holdfast down` has stopped, or that has not been started since the last boot.",
		Example: "  holdfast watchdog --data-dir /srv/hf",
	}
}

func runWatchdog(cmd *cobra.Command, _ []string) error {
	ctx, out := cmd.Context(), cmd.ErrOrStderr()
	var started time.Time
	var backoff time.Duration
	for wasDead, pause := false, time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
		dir, err := dataDir(cmd) // the cluster may have been started under another name
		if err != nil {
			return err
		}
		// One check is not enough, because a supervisor closes its socket for a moment when it re-executes its program.
		isDead := datadir.NeedsSupervisor(dir) && !isListening(ctx, localapi.Socket(dir))
		if pause = watchdogInterval; !isDead || !wasDead {
			wasDead = isDead
			continue
		}
		fmt.Fprintf(out, "the supervisor of %s is not running; starting it\n", dir)
		err = startSupervisor(ctx, append(baseArgs(dir), "--resume"), needsUnit(ctx, dir), func(localapi.Event) {})
		if err != nil && ctx.Err() == nil {
			fmt.Fprintf(out, "warning: the start is incomplete: %v\n", err)
		}
		if time.Since(started) > 2*lastWatchdogPause {
			backoff = 0
		}
		started, backoff = time.Now(), min(max(2*backoff, firstWatchdogPause), lastWatchdogPause)
		wasDead, pause = false, backoff
	}
}

func isListening(ctx context.Context, socket string) bool {
	conn, err := (&net.Dialer{Timeout: watchdogInterval}).DialContext(ctx, "unix", socket)
	return err == nil && conn.Close() == nil
}
