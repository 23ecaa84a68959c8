package machinecmd

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

func localMinute(t time.Time) string {
	return t.Local().Format("2006-01-02 15:04") //nolint:gosmopolitan // for the user's own clock
}

func invitationUser(i statusapi.OpenInvitation) string {
	if i.Used && i.UsedBy == "" {
		return "an unlisted machine"
	}
	return console.OrDash(i.UsedBy)
}

func listInvitations(cmd *cobra.Command) error {
	list, err := connect.CallSupervisor(cmd, machineapi.Invitations, machineapi.InvitationsRequest{ID: machineapi.AllInvitations})
	if err != nil {
		return err
	}
	return console.Emit(cmd, list, nil, func(w io.Writer) {
		if len(list) == 0 {
			fmt.Fprintln(w, "no invitation is open")
			return
		}
		t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "ID\tISSUED ON\tEXPIRES\tUSED BY")
		for _, i := range list {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", i.ID, console.OrDash(i.By), localMinute(i.Expires), invitationUser(i))
		}
		_ = t.Flush() // there is nowhere to report a terminal write error
	})
}

func cancelInvitations(cmd *cobra.Command, id string, dryRun bool) error {
	list, err := connect.CallSupervisor(cmd, machineapi.Invitations, machineapi.InvitationsRequest{ID: id, Cancel: !dryRun})
	if err != nil {
		return err
	}
	return console.Emit(cmd, list, nil, func(w io.Writer) {
		if len(list) == 0 {
			fmt.Fprintf(w, "no invitation is open; `%s nodes list` shows the machines that have used one\n", console.Self(cmd))
		}
		for _, i := range list {
			if dryRun {
				fmt.Fprintf(w, "~ invitation %s would be cancelled (dry run: nothing was done)\n", i.ID)
			} else {
				fmt.Fprintf(w, "cancelled invitation %s\n", i.ID)
			}
			if warning := machineapi.CancellationWarning(i, console.Self(cmd)); warning != "" {
				fmt.Fprintln(w, warning)
			}
		}
	})
}
