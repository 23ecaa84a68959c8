// Package debianservers finds and disables the file servers that Debian starts when their packages are installed.
//
// Invariant: a server counts as unused only if it is known to have its default configuration, and Samba only if it has no users and no
// shares.
//
// It must not import the supervisor.
package debianservers

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// Machine is a Debian system.
type Machine struct {
	Root   string
	Runner command.Runner
}

// Unused returns the systemd units that would conflict with the shares' servers, and that nobody has configured.
func (m Machine) Unused(ctx context.Context, protocols ...share.Protocol) (units []string) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if slices.Contains(protocols, share.SMB) {
		if found := m.started(ctx, "smbd", "nmbd"); len(found) > 0 && m.hasOriginalUnit("smbd") && m.isSambaUnused(ctx) {
			units = append(units, found...)
		}
		// It announces the machine's own Samba, so it stays with that.
		if m.started(ctx, "wsdd") != nil && m.isUnchanged(ctx, "wsdd") && (units != nil || m.started(ctx, "smbd") == nil) {
			units = append(units, "wsdd")
		}
	}
	if slices.Contains(protocols, share.NFS) && m.started(ctx, "nfs-ganesha") != nil && m.isUnchanged(ctx, "nfs-ganesha") {
		units = append(units, "nfs-ganesha")
	}
	return units
}

// Disable stops units, and keeps them from starting at boot.
func (m Machine) Disable(ctx context.Context, units []string) error {
	if _, err := m.Runner.Run(ctx, command.Cmd{Name: "systemctl", Args: append([]string{"disable", "--now"}, units...)}); err != nil {
		return fmt.Errorf("disable %s: %w", strings.Join(units, ", "), err)
	}
	return nil
}

// started returns those of the units that run, or start at boot. Without a running systemd, there are none.
func (m Machine) started(ctx context.Context, units ...string) (list []string) {
	for _, unit := range units {
		out, ok := m.output(ctx, "systemctl", "show", "--property=ActiveState,UnitFileState", unit+".service")
		has := func(line string) bool { return slices.Contains(strings.Split(out, "\n"), line) }
		if ok && (has("ActiveState=active") || has("ActiveState=activating") || has("UnitFileState=enabled")) {
			list = append(list, unit)
		}
	}
	return list
}

// isSambaUnused also checks the users and their own shares, which the default configuration serves.
func (m Machine) isSambaUnused(ctx context.Context) bool {
	conf, err := os.ReadFile(filepath.Join(m.Root, "etc/samba/smb.conf"))
	original, _ := os.ReadFile(filepath.Join(m.Root, "usr/share/samba/smb.conf")) // without it, they differ
	shares, unread := os.ReadDir(filepath.Join(m.Root, "var/lib/samba/usershares"))
	if err != nil || !bytes.Equal(conf, original) || len(shares) > 0 || unread != nil && !os.IsNotExist(unread) {
		return false
	}
	if _, err := os.Stat(filepath.Join(m.Root, "etc/default/samba")); err == nil { // it can name another configuration
		return false
	}
	users, ok := m.output(ctx, "pdbedit", "--list")
	return ok && users == ""
}

// isUnchanged reports whether a package's configuration files have their original content.
func (m Machine) isUnchanged(ctx context.Context, name string) bool {
	out, ok := m.output(ctx, "dpkg", "--verify", name)
	return ok && !strings.Contains(out, " /etc/") && m.hasOriginalUnit(name)
}

// hasOriginalUnit is false for a unit that the administrator has changed, which may use another configuration.
func (m Machine) hasOriginalUnit(name string) bool {
	isMissing := func(suffix string) bool {
		_, err := os.Lstat(filepath.Join(m.Root, "etc/systemd/system", name+suffix))
		return os.IsNotExist(err)
	}
	return isMissing(".service") && isMissing(".service.d")
}

func (m Machine) output(ctx context.Context, name string, args ...string) (text string, ok bool) {
	result, err := m.Runner.Run(ctx, command.Cmd{Name: name, Args: args})
	return string(result.Stdout), err == nil
}
