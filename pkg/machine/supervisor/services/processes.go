// Package services starts, configures, inspects and stops the children of a supervisor: Ceph's daemons, the CSI services, the agent and the
// coordinators.
package services

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// movedCoordinators returns the arguments that map the former addresses in the raft log to the current ones.
func (ps *Processes) movedCoordinators() (args []string) {
	for _, former := range ps.In.State.FormerAddresses {
		for _, c := range ps.In.Coordinators() {
			args = append(args, "--moved", net.JoinHostPort(former, strconv.Itoa(c.Port))+"="+ps.In.CoordinatorAddress(c))
		}
	}
	return args
}

// StartDaemon starts supervising a daemon. It returns false if the daemon was already running.
func (ps *Processes) StartDaemon(r config.Ref) (started bool, err error) {
	if err := os.MkdirAll(ps.In.Paths.Data(r), 0o750); err != nil {
		return false, fmt.Errorf("create a directory for daemon %s: %w", r.Name(), err)
	}
	return ps.Supervise(r.Name(), ps.In.Config.Command(r))
}

// AsSingleMachine returns the machine as a rollout sees it.
func (ps *Processes) AsSingleMachine(c ceph.Cluster) SingleMachine {
	return SingleMachine{
		ceph: c, installed: ps.In.Config.Ceph, isUp: ps.Life.IsUp(), daemons: append(ps.In.Daemons(),
			ps.In.AgentOSDs()...), outdated: ps.Outdated,
	}
}

// Outdated lists the daemons whose program file has been replaced.
func (ps *Processes) Outdated() []string {
	var list []string
	all := append(ps.In.Daemons(), ps.In.AgentOSDs()...)
	if ps.In.IsMember() && ps.In.EnabledGateway() != nil {
		all = append(all, gateway.Ref())
	}
	for _, r := range all {
		p, err := ps.Children.Find(r.Name(), ps.In.Config.Command(r))
		if err != nil {
			continue
		}
		if _, replaced := p.Program(); replaced {
			list = append(list, r.Name())
		}
	}
	return list
}

// ChildCoordinator returns a coordinator's name in the table of children.
func ChildCoordinator(c installation.CoordinatorState) string { return "coordinator." + c.Name }

// CoordinatorCommand returns the command line of a coordinator.
func (ps *Processes) CoordinatorCommand(c installation.CoordinatorState) command.Cmd {
	var voters []string
	for _, m := range ps.In.State.Coordinators {
		voters = append(voters, m.Name+"="+ps.In.CoordinatorAddress(m))
	}
	cluster := []string{"--members", strings.Join(voters, ","), "--ceph-monitors", strings.Join(ps.In.Config.MonitorAddresses(), ",")}
	if ps.In.IsMember() {
		cluster = ps.memberCoordinatorArgs(c)
	}
	return command.Cmd{Name: ps.In.Tools.Executable, Args: slices.Concat([]string{
		"coordinator", "--ca", ps.In.CoordinatorDir(installation.CADir), "--certs", ps.In.CoordinatorDir(c.Name), "--dir",
		filepath.Join(ps.In.CoordinatorDir(c.Name), "log"), "--address", ps.In.CoordinatorAddress(c),
	}, cluster, []string{"--ceph-key-file", ps.In.CoordinatorKey(), "--metrics-listen", ps.In.MetricsOf(ChildCoordinator(c))},
		ps.movedCoordinators())}
}

// Program is a child's name and command.
type Program struct {
	Name string
	Cmd  command.Cmd
}

// StopOrder returns the groups of children that stop together, in their order.
func (ps *Processes) StopOrder() [][]Program {
	var coordinators []Program
	for _, c := range ps.In.Coordinators() {
		coordinators = append(coordinators, Program{ChildCoordinator(c), ps.CoordinatorCommand(c)})
	}
	volumes := [][]Program{{{child.CSI, ps.csiCommand()}}, {{child.Attach, ps.attachCommand()}}}
	if ps.In.IsClient() {
		return volumes
	}
	// Stop the agent first, because it starts OSDs.
	order := append([][]Program{{{child.Agent, ps.AgentCommand()}}, coordinators}, volumes...)
	if ps.Children.HasRecord(child.Shares) {
		order = append(order, []Program{{child.Shares, ps.In.SharesCommand()}})
	}
	if settings, _ := model.ReadPageSettings(ps.In.Dir); settings.Listen != "" || ps.Children.HasRecord(child.UI) {
		order = append(order, []Program{{child.UI, ps.In.PageConfig().Command(settings)}})
	}
	if last := ps.In.LastGateway(); last != nil { // even a disabled gateway may have left a process running
		order = append(order, []Program{{gateway.Ref().Name(), gateway.Command(ps.In.Config, *last)}})
	}
	byKind := map[config.Kind][]Program{}
	for _, r := range append(ps.In.Daemons(), ps.In.AgentOSDs()...) {
		byKind[r.Kind] = append(byKind[r.Kind], Program{r.Name(), ps.In.Config.Command(r)})
	}
	for _, kind := range []config.Kind{config.MDS, config.OSD, config.Mgr, config.Mon} {
		order = append(order, byKind[kind])
	}
	return slices.DeleteFunc(order, func(g []Program) bool { return len(g) == 0 })
}

// Processes knows the commands of the machine's children, who may run them, and the order in which they stop.
type Processes struct {
	In       *installation.Installation
	Children *child.Table
	Life     *installation.Lifecycle

	otherAgent bool // an agent that the supervisor did not start serves the directory; guarded by the installation's view
}

// IsRunning reports whether a daemon has a process.
func (ps *Processes) IsRunning(r config.Ref) bool {
	_, err := ps.Children.Find(r.Name(), ps.In.Config.Command(r))
	return err == nil
}

// AnyMonitorRuns reports whether this machine runs a monitor.
func (ps *Processes) AnyMonitorRuns() bool {
	return slices.ContainsFunc(ps.In.Config.Monitors, func(m config.Monitor) bool { return ps.IsRunning(m.Ref) })
}

// AwaitChildren waits until each child's process has been found or started. A process started by an earlier supervisor can respond before
// this supervisor has found it, and the status would then show it as stopped.
func (ps *Processes) AwaitChildren(ctx context.Context) error {
	return wait.Within(ctx, installation.CSITimeout, "the supervisor has not yet started or reconnected to all of its processes",
		ps.In.Paths.Log(),
		func(context.Context) (bool, error) {
			daemons, _ := ps.Children.List()
			return !slices.ContainsFunc(daemons, func(d statusapi.Daemon) bool { return d.State == statusapi.DaemonStopped }), nil
		})
}

// Supervise starts supervising a child, unless the agent or the user runs it. The started result is true if the child was not running.
func (ps *Processes) Supervise(name string, cmd command.Cmd) (started bool, err error) {
	ps.In.View(func(*installation.State) {
		if !ps.isHandedOver(name) && (name != child.Agent || !ps.otherAgent) {
			started, err = ps.Children.Supervise(name, cmd)
		}
	})
	return started, err
}
