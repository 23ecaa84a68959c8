package diskcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/backingfile"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

func osdRestoreFile() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "restore-file ID", Short: "Put back the file of a running OSD after it was moved, deleted or replaced",
		Long: "A running OSD keeps writing to the file that it has opened, so any copy of that file is outdated. If the file cannot be " +
			"renamed, the command freezes the OSD, copies the open file, and restarts the OSD. It keeps a file that is in the way " +
			"under another name.",
		Example: "  holdfast osd restore-file 1",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var request agentapi.OSDRequest
			if err := withID(&request, args[0]); err != nil {
				return err
			}
			return restoreOSDFile(cmd, request.ID, dryRun)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be done")
	return cmd
}

func restoreOSDFile(cmd *cobra.Command, id int, dryRun bool) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	paths, osd := config.Paths{Dir: dir}, config.OSDRef(id)
	out, name, path := cmd.ErrOrStderr(), osd.Name(), paths.Block(id)
	pid, err := daemonPID(cmd.Context(), dir, name)
	if err != nil {
		return err
	}
	if pid == 0 {
		return fault.New(fault.Precondition, "%s is not running on a file of this machine: see `%s status`", name, console.Self(cmd))
	}
	stray, err := backingfile.Find(pid, path)
	switch {
	case err != nil:
		return fmt.Errorf("%w: run the command as the user who runs the cluster", err)
	case stray == nil:
		fmt.Fprintf(out, "%s has no moved or deleted file open, so nothing was changed\n", name)
		return nil
	case !daemon.Made(paths, osd):
		return fault.New(fault.Precondition, "other files of %s are missing too, so %s could not restart. Move the directory back and repeat "+
			"the command. If it is gone, keep the OSD running, and copy your files out of the volumes or move its data to a disk: "+
			"`%s osd prepare NEWDISK`, then `%[3]s osd remove %d`",
			paths.Data(osd), name, console.Self(cmd), id)
	case dryRun:
		if err := stray.Check(path); err != nil {
			return err
		}
		fmt.Fprintf(out, "would put the open file of %s back at %s (dry run: nothing was changed)\n", name, path)
		return nil
	}
	fmt.Fprintf(out, "restoring %s; a copy may take several minutes, in which %s is down\n", path, name)
	result, err := stray.Restore(cmd.Context(), command.System{}, path)
	if err != nil {
		for _, file := range result.Outdated {
			fmt.Fprintf(out, "keep the older copy %s until the file is restored\n", file)
		}
		if result.Stranded != "" {
			return fmt.Errorf("the file was not restored: %w. Keep the complete copy %s, and repeat the command. If that changes nothing, %s "+
				"has restarted on an outdated file: run `%s down`, move the copy to %s, and run `%[4]s up`",
				err, result.Stranded, name, console.Self(cmd), path)
		}
		return fmt.Errorf("the file was not restored, so repeat the command, and do not stop %s if it is still running: %w", name, err)
	}
	if err := awaitOSDFile(cmd.Context(), paths, id); err != nil {
		return fmt.Errorf("%s is back, but %s is not active on it; delete no copy, and see `%s status`: %w", path, name, console.Self(cmd), err)
	}
	fmt.Fprintf(out, "%s is active on %s; check the cluster with `%s status -w`\n", name, path, console.Self(cmd))
	if result.Copied && stray.MovedTo != "" {
		result.Outdated = append(result.Outdated, stray.MovedTo)
	}
	for _, file := range result.Outdated {
		fmt.Fprintf(out, "next: delete the outdated copy %s when the cluster is healthy\n", file)
	}
	return nil
}

// daemonPID returns 0 if the supervisor does not run the daemon at present.
func daemonPID(ctx context.Context, dir, name string) (int, error) {
	status, err := supervisorapi.NewClient(dir).Status(ctx)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(status.Daemons, func(d statusapi.Daemon) bool { return d.Name == name }); i >= 0 {
		return status.Daemons[i].PID, nil
	}
	return 0, nil
}

// osdRestartTimeout covers the supervisor's longest pause before a restart.
const osdRestartTimeout = 2 * time.Minute

// awaitOSDFile returns when the OSD has booted from the file at its path.
func awaitOSDFile(ctx context.Context, paths config.Paths, id int) error {
	ctx, cancel := context.WithTimeout(ctx, osdRestartTimeout)
	defer cancel()
	var last error // the supervisor or the OSD may be restarting
	err := wait.Until(ctx, time.Second, func() (uses bool, _ error) {
		var pid int
		if pid, last = daemonPID(ctx, paths.Dir, config.OSDRef(id).Name()); pid > 0 {
			uses, last = backingfile.Uses(pid, paths.Block(id))
		}
		return uses && daemon.IsOSDActive(ctx, paths, id), nil
	})
	if err != nil {
		return cmp.Or(last, err)
	}
	return nil
}
