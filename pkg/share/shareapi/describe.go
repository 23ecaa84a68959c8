package shareapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// This file describes shares for the commands and the web page.

// Path returns the source for mount(8).
func (e Endpoint) Path(host string) string {
	if host = cmp.Or(host, "HOST"); strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	if e.Protocol == share.NFS {
		return host + ":/" + e.Name
	}
	return "//" + host + "/" + e.Name
}

// Access describes who may read and write.
func (e Endpoint) Access() string {
	var parts []string
	add := func(applies bool, text string) {
		if applies {
			parts = append(parts, text)
		}
	}
	if a := e.SMB; a != nil {
		write, read := slices.Clone(a.Write), slices.Clone(a.Read)
		for _, r := range e.Rights {
			if i := slices.Index(read, r.User); i >= 0 && r.Write {
				write, read = append(write, r.User+" (in "+r.From[0]+")"), slices.Delete(read, i, i+1)
			}
		}
		add(len(write) > 0, "write: "+strings.Join(write, ","))
		add(len(read) > 0, "read: "+strings.Join(read, ","))
		add(a.TimeMachine, "Time Machine")
	}
	if a := e.NFS; a != nil {
		var networks []string
		for _, p := range a.Allow {
			networks = append(networks, p.String())
		}
		add(!a.ReadOnly, "write: "+strings.Join(networks, ","))
		add(a.ReadOnly, "read: "+strings.Join(networks, ","))
		add(a.NoRootSquash, "no root squash")
	}
	return cmp.Or(strings.Join(parts, "; "), "-")
}

// Connection has what a user types on each system. NFS has only Linux.
type Connection struct{ Windows, MacOS, Linux string }

// Connection describes how to connect to the share on a host. Without cache=none, recent versions of Linux cache writes although the server
// grants no lease.
func (e Endpoint) Connection(host string) Connection {
	path, point := e.Path(host), "/mnt/"+e.Name
	if e.SMB == nil {
		return Connection{Linux: "sudo mount --mkdir -t nfs -o vers=4.1 " + shell.Join(path, point)}
	}
	return Connection{
		Windows: strings.ReplaceAll(path, "/", `\`), MacOS: "smb:" + path,
		Linux: fmt.Sprintf("sudo mount --mkdir -t cifs -o username=%s,uid=$(id -u),seal,hard,cache=none,iocharset=utf8 %s",
			shell.Quote(e.login()), shell.Join(path, point)),
	}
}

func (e Endpoint) login() string {
	users := slices.DeleteFunc(e.SMB.Users(), func(entry string) bool { return strings.HasPrefix(entry, share.GroupMark) })
	return cmp.Or(e.Login, cmp.Or(users...), "USER")
}

// PrepareEffect describes what the call Prepare does.
const PrepareEffect = "all files and folders, also later ones, get an ACL that lets the share's users and the file's group read and " +
	"change them. Owners and groups stay; programs that insist on private files, such as PostgreSQL and ssh, stop working on this volume"

// RequireAvailable returns an error unless all shares respond, with their current settings. command is the start of a command line.
func (o Overview) RequireAvailable(command string) error {
	for _, e := range o.Shares {
		if !e.Responds() {
			return fault.New(fault.Unavailable, "the change is stored, but share %s is not available yet; Holdfast keeps trying: "+
				"see `%s share list`", e.Name, command)
		}
	}
	return o.RequireApplied(command)
}

// RequireApplied returns an error if a server may still use earlier settings. command is the start of a command line.
func (o Overview) RequireApplied(command string) error {
	if o.IsCurrent {
		return nil
	}
	return fault.New(fault.Unavailable, "the change is stored, but the servers may still use the earlier settings: see `%s share list`",
		command)
}
