package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// stuckCheckInterval is the time from a removal to the first check, and between checks.
const stuckCheckInterval = 20 * time.Second

// stuckWatch decides which daemons restart after the removal of a monitor: those that two consecutive checks find disconnected. An OSD
// that checks its store is disconnected too, so a daemon restarts again only after a check has found it connected. The checks
// continue until then.
type stuckWatch struct {
	removal      time.Time    // the latest removal
	next         time.Time    // when the next check is due; zero if none is needed
	disconnected []config.Ref // the result of the previous check
	restarted    []config.Ref
}

func (w *stuckWatch) isDue(removal, now time.Time) bool {
	if !removal.Equal(w.removal) {
		w.removal, w.next, w.disconnected = removal, removal.Add(stuckCheckInterval), nil
	}
	return !w.next.IsZero() && !now.Before(w.next)
}

// record takes the result of a check, and returns the daemons to restart. After a failed check the count starts again, because the daemons
// may only have been waiting for a quorum.
func (w *stuckWatch) record(connected map[config.Ref]bool, err error, now time.Time) (stuck []config.Ref) {
	previous := w.disconnected
	w.disconnected, w.next = nil, now.Add(stuckCheckInterval)
	if err != nil {
		return nil
	}
	w.restarted = slices.DeleteFunc(w.restarted, func(r config.Ref) bool {
		is, exists := connected[r]
		return is || !exists
	})
	for r, is := range connected {
		switch {
		case is || slices.Contains(w.restarted, r):
		case slices.Contains(previous, r):
			stuck, w.restarted = append(stuck, r), append(w.restarted, r)
		default:
			w.disconnected = append(w.disconnected, r)
		}
	}
	if len(w.disconnected)+len(w.restarted) == 0 {
		w.next = time.Time{}
	}
	return stuck
}

// RemovalWatch checks the connections of this machine's daemons after a monitor was removed.
type RemovalWatch struct {
	*installation.Installation
	Access    *installation.CephAccess
	Children  *child.Table
	Processes *services.Processes
}

// WatchMonitorRemovals restarts stuck daemons until ctx is done.
func (rw *RemovalWatch) WatchMonitorRemovals(ctx context.Context) {
	var w stuckWatch
	for wait.For(ctx, members.PeerInterval) {
		if removal := rw.Member.LastMonitorRemoval(); removal == nil || !w.isDue(*removal, time.Now()) {
			continue
		}
		connected, err := rw.checkMonitorConnections(ctx, w.removal, w.restarted)
		if err != nil {
			rw.Tools.Log.Debug("could not check whether a daemon waits for a removed monitor; will retry", logging.KeyError, err)
		}
		for _, r := range w.record(connected, err, time.Now()) {
			if err := rw.killStuck(r, w.removal); err == nil {
				rw.Tools.Log.Warn("killed a daemon that may wait for a removed monitor; it will be restarted", logging.KeyDaemon, r.Name())
			} else if !errors.Is(err, fault.NotFound) {
				rw.Tools.Log.Warn("could not restart a daemon that may wait for a removed monitor", logging.KeyDaemon, r.Name(), logging.KeyError, err)
			}
		}
	}
}

// checkMonitorConnections reports for each daemon that was started before the removal, or that this watch has restarted, whether it is
// connected to a monitor. It fails if the monitors have no quorum. It reads the process's sockets, because Ceph's maps can list the
// daemon's dead predecessor for minutes. An active OSD counts as connected, because volumes use it.
func (rw *RemovalWatch) checkMonitorConnections(
	ctx context.Context, removal time.Time, restarted []config.Ref,
) (map[config.Ref]bool, error) {
	if err := rw.Access.ReachMonitors(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, installation.ObserveTimeout)
	defer cancel()
	var ports []int
	for _, m := range rw.ClusterConfig().Monitors {
		ports = append(ports, m.V2, m.V1)
	}
	connected := map[config.Ref]bool{}
	for _, r := range append(rw.Daemons(), rw.AgentOSDs()...) {
		before := removal
		if slices.Contains(restarted, r) {
			before, connected[r] = time.Now(), false
		}
		p, err := rw.findStartedBefore(r, before)
		if r.Kind == config.Mon || errors.Is(err, fault.NotFound) {
			continue
		}
		if err == nil {
			connected[r], err = listen.HasConnection(p.PID, ports)
		}
		if err != nil {
			return nil, fmt.Errorf("read the connections of %s: %w", r.Name(), err)
		}
		if id, err := strconv.Atoi(r.ID); err == nil && r.Kind == config.OSD && !connected[r] {
			connected[r] = daemon.IsOSDActive(ctx, rw.Paths, id)
		}
	}
	return connected, nil
}

// findStartedBefore returns fault.NotFound if the daemon does not run, or was started later.
func (rw *RemovalWatch) findStartedBefore(r config.Ref, t time.Time) (process.Process, error) {
	p, err := rw.Children.Find(r.Name(), rw.Config.Command(r))
	if err == nil && p.Age() < time.Since(t) {
		err = fault.New(fault.NotFound, "%s has restarted", r.Name())
	}
	return p, err
}

// killStuck leaves the restart to the daemon's owner, which is the supervisor or the agent. It does not wait for the exit, because an OSD
// can also be disconnected because its disk hangs.
func (rw *RemovalWatch) killStuck(r config.Ref, removal time.Time) error {
	stray := rw.Processes.FindStrayFiles(func(name string) bool { return name == r.Name() })
	if err := stray.Refusal(); err != nil {
		return err
	}
	if len(stray.Unknown) > 0 {
		return fault.New(fault.Precondition, "%s", stray.Unknown[0])
	}
	p, err := rw.findStartedBefore(r, removal)
	if err != nil {
		return err
	}
	h, err := process.Open(p)
	if err != nil {
		return err
	}
	defer h.Close()
	return h.Signal(unix.SIGKILL)
}
