//go:build linux

package cli

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/osdfile"
	"github.com/holdfast-storage/holdfast/pkg/rpc/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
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
			return restoreOSDFile(cmd, daemon.OSDRef(request.ID), dryRun)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be done")
	return cmd
}

func restoreOSDFile(cmd *cobra.Command, osd daemon.Ref, dryRun bool) error {
	dir, err := dataDir(cmd)
	if err != nil {
		return err
	}
	status, err := localapi.NewClient(dir).Status(cmd.Context())
	if err != nil {
		return err
	}
	i := slices.IndexFunc(status.Daemons, func(d localapi.Daemon) bool { return d.Name == osd.Name() && d.PID > 0 })
	if i < 0 {
		return fault.New(fault.Precondition, "%s is not running on a file of this machine: see `%s status`", osd.Name(), self(cmd))
	}
	out, path := cmd.ErrOrStderr(), filepath.Join(daemon.Paths{Dir: dir}.Data(osd), "block")
	stray := osdfile.Find(status.Daemons[i].PID, path)
	switch {
	case stray == nil:
		fmt.Fprintf(out, "%s has no moved or deleted file open, so nothing was changed\n", osd.Name())
		return nil
	case dryRun:
		fmt.Fprintf(out, "would put the open file of %s back at %s (dry run: nothing was changed)\n", osd.Name(), path)
		return nil
	}
	fmt.Fprintf(out, "restoring %s; a copy may take several minutes, in which %s is down\n", path, osd.Name())
	result, err := stray.Restore(cmd.Context(), command.System{}, path)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "the file of %s is back; check the cluster with `%s status -w`\n", osd.Name(), self(cmd))
	if result.Copied && stray.MovedTo != "" {
		fmt.Fprintf(out, "next: delete %s when the cluster is healthy\n", stray.MovedTo)
	}
	if result.Outdated != "" {
		fmt.Fprintf(out, "next: delete the outdated copy %s when the cluster is healthy\n", result.Outdated)
	}
	return nil
}
