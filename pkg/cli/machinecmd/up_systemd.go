package machinecmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// When `holdfast up` runs in a login session, it must prepare for a clean shutdown in two ways. First, it starts the daemons in a systemd
// scope that outlasts Holdfast's unit. Otherwise systemd would kill them with the session, while their volumes are still mounted. Second,
// it activates the unit, because systemd runs the stop command only for an active unit.

const clusterUnit = "holdfast.service"

// needsUnit reports whether this process must start or stop the systemd unit itself. That is the case if systemd should stop the cluster in
// dir at shutdown, and this process is not running inside the unit.
func needsUnit(ctx context.Context, dir string) bool {
	if _, err := os.Stat("/run/systemd/system"); err != nil || !pathid.Same(dir, console.DefaultDataDir) {
		return false
	}
	if runsInUnit() {
		return false
	}
	_, err := command.System{}.Run(ctx, command.Cmd{Name: "systemctl", Args: []string{"is-enabled", "--quiet", clusterUnit}})
	return err == nil
}

// runsInUnit reports whether systemd runs this process as a command of Holdfast's unit.
func runsInUnit() bool {
	group, _ := os.ReadFile("/proc/self/cgroup") // systemd needs cgroups
	return strings.Contains(string(group), "/"+clusterUnit)
}

// inScope wraps cmd so that it runs in a scope that systemd stops after the unit. If systemd refuses to create scopes, it returns cmd
// unchanged.
func inScope(ctx context.Context, cmd command.Cmd) command.Cmd {
	base := []string{
		"--scope", "--quiet", "--collect", "--description=Holdfast daemons", "--property=Before=" + clusterUnit, "--property=TasksMax=infinity",
	}
	// By default, systemd stops the whole scope if the kernel kills one process for lack of memory. A version that refuses the property
	// does not do that.
	for _, scope := range [][]string{slices.Concat(base, []string{"--property=OOMPolicy=continue"}), base} {
		trial := command.Cmd{Name: "systemd-run", Args: slices.Concat(scope, []string{"--", "true"})}
		if _, err := (command.System{}).Run(ctx, trial); err == nil {
			return command.Cmd{Name: "systemd-run", Args: slices.Concat(scope, []string{"--", cmd.Name}, cmd.Args)}
		}
	}
	return cmd
}

// unitTimeout limits the wait for Holdfast's unit. If the caller runs inside another unit that must start first, the wait would otherwise
// never end.
const unitTimeout = 30 * time.Second

// switchUnit starts or stops the systemd unit so that its state matches the cluster's; verb is "start" or "stop". The cluster is already in
// that state, so the command that the unit runs has no effect.
func switchUnit(ctx context.Context, verb string, warnings io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	_, err := command.System{}.Run(ctx, command.Cmd{Name: "systemctl", Args: []string{verb, clusterUnit}})
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(warnings, "warning: systemd may not stop the cluster cleanly at shutdown; see `systemctl status %s`: %v\n",
			shell.Quote(clusterUnit), err)
	}
}
