package machinecmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

const (
	watchdogInterval = 2 * time.Second
	// A pause follows each start. It doubles while the supervisor keeps dying, because each start sends a notification.
	firstWatchdogPause, lastWatchdogPause = 30 * time.Second, 30 * time.Minute
)

// WatchdogCommand returns `holdfast watchdog`.
func WatchdogCommand() *cobra.Command {
	return &cobra.Command{
		Use: "watchdog", Short: "Restart the supervisor whenever it dies", Args: cobra.NoArgs, RunE: runWatchdog,
		Long: "The command runs until it is stopped; holdfast-watchdog.service runs it for the default data directory. A new supervisor takes " +
			"over the running daemons and mounts without interrupting them, and sends a notification about the gap. The watchdog also repeats " +
			"a `holdfast up` that has failed at boot or for lack of the machine's address. It never starts a cluster that `holdfast down` has " +
			"stopped, or for which `holdfast up` has not run since the last boot.",
		Example: "  holdfast watchdog --data-dir /srv/hf",
	}
}

func runWatchdog(cmd *cobra.Command, _ []string) error {
	ctx, out := cmd.Context(), cmd.ErrOrStderr()
	var w watchdog
	for {
		dir, err := connect.DataDir(cmd) // the cluster may have been started under another name
		if err != nil {
			return err
		}
		// A start without the address would fail, and lengthen the pause.
		needed := (datadir.NeedsSupervisor(dir) || datadir.IsStartPending(dir)) && !datadir.IsAddressMissing(supervisorapi.CephAddress(dir))
		if w.mustStart(time.Now(), needed, listen.IsListening(ctx, supervisorapi.Socket(dir))) {
			fmt.Fprintf(out, "the supervisor of %s is not running; starting it\n", dir)
			err = startSupervisor(ctx, append(baseArgs(dir), "--resume"), needsUnit(ctx, dir), func(supervisorapi.Event) {})
			if err != nil && ctx.Err() == nil {
				fmt.Fprintf(out, "warning: the start is incomplete: %v\n", err)
			}
			w.recordStart(time.Now())
		}
		if !wait.For(ctx, watchdogInterval) {
			return nil
		}
	}
}

// watchdog decides when a supervisor is started.
type watchdog struct {
	deadChecks int // consecutive
	started    time.Time
	pause      time.Duration
}

// mustStart takes the result of one check.
func (w *watchdog) mustStart(now time.Time, needed, listening bool) bool {
	// One check is not enough, because a supervisor closes its socket for a moment when it re-executes its program.
	wasDead := w.deadChecks > 1
	switch {
	case !needed, listening && wasDead: // a user has stopped or started the cluster, so the earlier deaths no longer count
		*w = watchdog{}
	case listening:
		w.deadChecks = 0
	default:
		w.deadChecks++
	}
	return w.deadChecks > 1 && now.Sub(w.started) >= w.pause
}

func (w *watchdog) recordStart(now time.Time) {
	if now.Sub(w.started) > 2*lastWatchdogPause {
		w.pause = 0
	}
	*w = watchdog{started: now, pause: min(max(2*w.pause, firstWatchdogPause), lastWatchdogPause)}
}
