package sharecmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

func shareTable(o shareapi.Overview) *console.Table {
	t := &console.Table{Header: []string{"NAME", "PROTOCOL", "STATE", "PATH", "ACCESS", "CLIENTS", "VOLUME", "MACHINE", "STANDBYS"}, Wide: 3}
	for _, e := range o.Shares {
		t.Rows = append(t.Rows, []string{
			e.Name, string(e.Protocol), string(e.State), e.Path(o.Host), e.Access(), clientsOf(e), e.Volume, console.OrDash(o.Machine),
			console.JoinOrDash(o.Standbys),
		})
	}
	return t
}

func clientsOf(e shareapi.Endpoint) string {
	if e.Clients == nil {
		return "unknown"
	}
	return console.JoinOrDash(e.Clients)
}

// PrintShares shows how to connect.
func PrintShares(w io.Writer, o shareapi.Overview) {
	for _, e := range o.Shares {
		how := e.Connection(o.Host)
		fmt.Fprintf(w, "share %s over %s: %s\n  access   %s\n  clients  %s\n", e.Name, e.Protocol, e.State, e.Access(), clientsOf(e))
		if e.SMB != nil {
			fmt.Fprintf(w, "  Windows  in Explorer's address bar: %s\n", how.Windows)
			fmt.Fprintf(w, "  macOS    in Finder, Go > Connect to Server: %s\n", how.MacOS)
		}
		fmt.Fprintf(w, "  Linux    %s\n", how.Linux)
	}
}

func printShareLimits(cmd *cobra.Command, o shareapi.Overview) {
	for _, e := range o.Shares {
		for _, limit := range e.Limits {
			fmt.Fprintln(cmd.ErrOrStderr(), "note:", limit)
		}
	}
}

// PrintShareNotes prints the problems and warnings of the shares.
func PrintShareNotes(cmd *cobra.Command, o *shareapi.Overview) {
	for _, e := range o.Shares {
		if e.Reason != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "! %s over %s: %s: %s\n", e.Name, e.Protocol, e.State, e.Reason)
		}
		for _, warning := range e.Warnings {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: share %s: %s\n", e.Name, warning)
		}
	}
	for _, note := range o.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "note:", note)
	}
}
