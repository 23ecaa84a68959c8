package supervisor

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
)

// processes knows the commands of the machine's children, who may run them, and the order in which they stop.
type processes struct {
	*installation
	children *child.Table
	life     *lifecycle

	otherAgent bool // an agent that the supervisor did not start serves the directory; guarded by mu
}

func (ps *processes) isRunning(r config.Ref) bool {
	_, err := ps.children.Find(r.Name(), ps.config.Command(r))
	return err == nil
}

func (ps *processes) anyMonitorRuns() bool {
	return slices.ContainsFunc(ps.config.Monitors, func(m config.Monitor) bool { return ps.isRunning(m.Ref) })
}

// awaitChildren waits until each child's process has been found or started. A process started by an earlier supervisor can respond before
// this supervisor has found it, and the status would then show it as stopped.
func (ps *processes) awaitChildren(ctx context.Context) error {
	return wait.Within(ctx, csiTimeout, "the supervisor has not yet started or reconnected to all of its processes", ps.paths.Log(),
		func(context.Context) (bool, error) {
			daemons, _ := ps.children.List()
			return !slices.ContainsFunc(daemons, func(d statusapi.Daemon) bool { return d.State == statusapi.DaemonStopped }), nil
		})
}

// supervise starts supervising a child, unless the agent or the user runs it. The started result is true if the child was not running.
func (ps *processes) supervise(name string, cmd command.Cmd) (started bool, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.isHandedOver(name) || name == child.Agent && ps.otherAgent {
		return false, nil
	}
	return ps.children.Supervise(name, cmd)
}
