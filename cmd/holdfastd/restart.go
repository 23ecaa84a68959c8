package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

func restartCommand() *cobra.Command {
	return &cobra.Command{
		Use: "restart", Short: "Restart services that are still running the old binary after an upgrade",
		Long: "Running processes keep the old program in memory when an upgrade replaces its file. " +
			"This command restarts the supervisor of `holdfast up` " +
			"and its services: CSI, coordinators and agent. It restarts neither Ceph's daemons nor the processes that keep volumes attached, " +
			"so no mount is lost. At the end, it lists the processes that still run the old program.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			program, err := os.Executable()
			if err != nil {
				return fmt.Errorf("find the path of this executable: %w", err)
			}
			return restarter{program, cmd.OutOrStdout()}.run(cmd.Context())
		},
	}
}

// restarter restarts the processes whose executable was replaced.
type restarter struct {
	program string
	out     io.Writer
}

// services lists the holdfastd roles that can restart without interrupting a mount.
var services = []string{"csi", "coordinator", "agent"}

func (r restarter) run(ctx context.Context) error {
	old, err := process.FindReplaced(r.program)
	if err != nil {
		return err
	}
	var failed []error
	for _, p := range old {
		if p.Role() != "standalone" {
			continue
		}
		if err := r.cluster(ctx, p, old); err != nil {
			failed = append(failed, fmt.Errorf("cannot restart the services in %s: %w", p.Flag("--data-dir"), err))
		}
	}
	left, err := process.FindReplaced(r.program)
	for _, p := range left {
		what := "restart it when you can"
		if serves := map[string]string{"attach": "attached volumes", "shares": "the shares"}[p.Role()]; serves != "" {
			what = "not restarted, because it serves " + serves + "; `holdfast down` or a reboot stops it"
		}
		fmt.Fprintf(r.out, "still running the old binary: holdfastd %s (PID %d): %s\n", p.Role(), p.PID, what)
	}
	return errors.Join(append(failed, err)...)
}

// restartTimeout is how long a process may take to restart.
const (
	restartTimeout      = time.Minute
	restartPollInterval = 200 * time.Millisecond
)

// cluster first restarts the services of a supervisor one after another, then the supervisor itself.
func (r restarter) cluster(ctx context.Context, supervisor process.Replaced, old []process.Replaced) error {
	dir := supervisor.Flag("--data-dir")
	client := supervisorapi.NewClient(dir)
	status, err := client.Status(ctx)
	if err != nil {
		return err
	}
	if status.State == statusapi.StateStopping {
		return nil // the supervisor's services are stopping anyway
	}
	if err := checkVersions(ctx, dir); err != nil {
		return err
	}
	for _, d := range status.Daemons {
		i := slices.IndexFunc(old, func(p process.Replaced) bool { return p.PID == d.PID })
		if i < 0 || !slices.Contains(services, old[i].Role()) {
			continue
		}
		if err := r.signal(ctx, old[i], unix.SIGTERM, func() (bool, error) { return hasRestarted(ctx, client, d) }); err != nil {
			return err
		}
	}
	return r.signal(ctx, supervisor, unix.SIGUSR2, func() (bool, error) {
		left, err := process.FindReplaced(r.program)
		if err != nil || slices.ContainsFunc(left, func(p process.Replaced) bool { return p.PID == supervisor.PID }) {
			return false, err
		}
		status, err := client.Status(ctx)
		return err == nil && status.State == statusapi.StateUp, nil //nolint:nilerr // the supervisor is still restarting, so keep polling
	})
}

// checkVersions refuses a downgrade after the cluster version has risen, and the upgrade of a running member that is too old for it.
func checkVersions(ctx context.Context, dir string) error {
	state, err := installation.LoadState(dir)
	if err != nil || state.Member == "" {
		return err
	}
	return members.CheckRunningVersion(ctx, dir, filepath.Join(supervisorapi.CoordinatorDir(dir), installation.MemberDir), state.Member)
}

// hasRestarted reports whether the supervisor has restarted a daemon.
func hasRestarted(ctx context.Context, client *supervisorapi.Client, before statusapi.Daemon) (bool, error) {
	status, err := client.Status(ctx)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(status.Daemons, func(d statusapi.Daemon) bool {
		return d.Name == before.Name && d.State == statusapi.DaemonRunning && d.PID != before.PID
	}), nil
}

// signal sends a signal to a process and waits until done returns true.
func (r restarter) signal(ctx context.Context, p process.Replaced, sig os.Signal, done func() (bool, error)) error {
	process, err := os.FindProcess(p.PID)
	if err == nil {
		err = process.Signal(sig)
	}
	if err != nil {
		return fmt.Errorf("restart holdfastd %s: %w", p.Role(), err)
	}
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	if err := wait.Until(ctx, restartPollInterval, done); err != nil {
		return fmt.Errorf("holdfastd %s did not restart: %w", p.Role(), err)
	}
	fmt.Fprintf(r.out, "restarted: holdfastd %s\n", p.Role())
	return nil
}
