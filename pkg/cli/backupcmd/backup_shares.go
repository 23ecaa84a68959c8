package backupcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/sharecmd"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// restoreShares shares the restored volumes as their backups describe. It needs a request, because an old backup may have rights that were
// revoked since.
func restoreShares(cmd *cobra.Command, results []backupapi.Restored, isRequested bool) (err error) {
	newestFirst := func(a, b backupapi.Restored) int { return b.From.Time.Compare(a.From.Time) } // the first one defines a group
	for _, r := range slices.SortedStableFunc(slices.Values(results), newestFirst) {
		d := r.From.Volume.Share
		if d == nil || r.Volume != r.From.Volume.Name || r.Skipped && !isRequested {
			continue
		}
		what := fmt.Sprintf("share %s of volume %s (%s)", d.Name, r.Volume, shareapi.Endpoint{SMB: d.SMB, NFS: d.NFS}.Access())
		switch {
		case !isRequested:
			fmt.Fprintf(cmd.ErrOrStderr(), "note: the backup also describes %s: `%s backup restore %s --shares` restores it with its users\n",
				what, console.Self(cmd), shell.Quote(r.Volume))
		case console.IsDryRun(cmd):
			if failed := checkShareRestore(cmd, r, *d); failed != nil {
				err = errors.Join(err, fmt.Errorf("restore %s: %w", what, failed))
				continue
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "+ %s (dry run: nothing was changed)\n", what)
		default:
			if failed := restoreShare(cmd, shareapi.RestoreRequest{Volume: r.Volume, Share: *d}); failed != nil {
				err = errors.Join(err, fmt.Errorf("restore %s: %w", what, failed))
			}
		}
	}
	return err
}

// checkShareRestore ignores a port that is in use, because the command offers to stop that server.
func checkShareRestore(cmd *cobra.Command, r backupapi.Restored, d share.Description) error {
	if !r.Skipped { // the volume does not exist yet
		return nil
	}
	_, err := connect.CallSupervisor(cmd, shareapi.CheckRestore, shareapi.RestoreRequest{Volume: r.Volume, Share: d})
	if errors.Is(err, fault.Busy) {
		return nil
	}
	return err
}

func restoreShare(cmd *cobra.Command, request shareapi.RestoreRequest) error {
	if _, err := sharecmd.OfferToDisableServers(cmd, share.Share{SMB: request.Share.SMB, NFS: request.Share.NFS}.Protocols()); err != nil {
		return err
	}
	o, err := connect.CallSupervisor(cmd, shareapi.Restore, request)
	if err != nil {
		return err
	}
	o.Shares = o.OfVolume(request.Volume)
	sharecmd.PrintShares(cmd.ErrOrStderr(), o)
	console.PrintWarningLines(cmd, o.Warnings)
	sharecmd.PrintShareNotes(cmd, &o)
	return o.RequireApplied(console.Self(cmd))
}
