//go:build linux

package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/shell"
)

func shareTable(o shareapi.Overview) *Table {
	t := &Table{Header: []string{"NAME", "PROTOCOL", "STATE", "PATH", "ACCESS", "CLIENTS", "VOLUME", "MACHINE", "STANDBYS"}, Wide: 3}
	for _, e := range o.Shares {
		t.Rows = append(t.Rows, []string{
			e.Name, string(e.Protocol), string(e.State), sharePath(o.Host, e), accessOf(e), clientsOf(e), e.Volume, orDash(o.Machine),
			joinOrDash(o.Standbys),
		})
	}
	return t
}

func clientsOf(e shareapi.Endpoint) string {
	if e.Clients == nil {
		return "unknown"
	}
	return joinOrDash(e.Clients)
}

// sharePath returns the source for mount(8).
func sharePath(host string, e shareapi.Endpoint) string {
	if host = cmp.Or(host, "HOST"); strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	if e.Protocol == share.NFS {
		return host + ":/" + e.Name
	}
	return "//" + host + "/" + e.Name
}

func accessOf(e shareapi.Endpoint) string {
	var parts []string
	add := func(applies bool, text string) {
		if applies {
			parts = append(parts, text)
		}
	}
	if a := e.SMB; a != nil {
		add(len(a.Write) > 0, "write: "+joinOrDash(a.Write))
		add(len(a.Read) > 0, "read: "+joinOrDash(a.Read))
		add(a.TimeMachine, "Time Machine")
	}
	if a := e.NFS; a != nil {
		var networks []string
		for _, p := range a.Allow {
			networks = append(networks, p.String())
		}
		add(!a.ReadOnly, "write: "+joinOrDash(networks))
		add(a.ReadOnly, "read: "+joinOrDash(networks))
		add(a.NoRootSquash, "no root squash")
	}
	return orDash(strings.Join(parts, "; "))
}

// printShares shows how to connect.
func printShares(w io.Writer, o shareapi.Overview) {
	for _, e := range o.Shares {
		path, point := sharePath(o.Host, e), shell.Quote("/mnt/"+e.Name)
		fmt.Fprintf(w, "share %s over %s: %s\n  access   %s\n  clients  %s\n", e.Name, e.Protocol, e.State, accessOf(e), clientsOf(e))
		if e.SMB == nil {
			fmt.Fprintf(w, "  Linux    sudo mount --mkdir -t nfs -o vers=4.1 %s %s\n", shell.Quote(path), point)
			continue
		}
		fmt.Fprintf(w, "  Windows  in Explorer's address bar: %s\n", strings.ReplaceAll(path, "/", `\`))
		fmt.Fprintf(w, "  macOS    in Finder, Go > Connect to Server: smb:%s\n", path)
		fmt.Fprintf(w, "  Linux    sudo mount --mkdir -t cifs -o username=%s,uid=$(id -u),seal,hard,iocharset=utf8 %s %s\n",
			shell.Quote(cmp.Or(append(e.SMB.Users(), "USER")...)), shell.Quote(path), point)
	}
}

func printShareNotes(cmd *cobra.Command, o *shareapi.Overview) {
	for _, e := range o.Shares {
		if e.Reason != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "! %s over %s: %s: %s\n", e.Name, e.Protocol, e.State, e.Reason)
		}
	}
	for _, note := range o.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "note:", note)
	}
}
