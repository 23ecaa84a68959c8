package services

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Attachments finds and releases the volumes that are attached to the machine.
type Attachments struct {
	*installation.Installation
	Life *installation.Lifecycle
}

// MountHost describes this machine for package mounts.
func (a *Attachments) MountHost() mounts.Host {
	h := mounts.Host{
		Dir: a.Dir, AttachDir: a.AttachDir(), NodeDir: a.NodeDir(), FSID: a.State.FSID, Client: a.Client.Load(),
		Runner: a.Tools.Runner, Log: a.Tools.Log, Notify: a.Life.Notify,
	}
	for _, mon := range a.ClusterConfig().Monitors {
		for _, port := range []int{mon.V1, mon.V2} {
			h.Monitors = append(h.Monitors, net.JoinHostPort(cmp.Or(mon.Address, a.State.Address), strconv.Itoa(port)))
		}
	}
	return h
}

// CheckMounts refuses to stop the cluster while a volume is mounted.
func (a *Attachments) CheckMounts(request supervisorapi.DownRequest) error {
	if request.Force {
		return nil
	}
	u, err := a.MountHost().Usage()
	if err != nil {
		return err
	}
	if !u.InUse() {
		return nil
	}
	later := ", and the next `holdfast up` mounts the volumes again"
	if request.Wipe {
		later = ""
	}
	if a.IsMember() && !request.All && len(a.Member.Others()) > 0 {
		later += ". --force also skips the check whether the other machines need this one, so it can block writes on all of them"
	}
	return fault.New(fault.Busy, "volumes are in use on this machine:\n  %s\n"+
		"unmount them first with `holdfast volume umount NAME` (`holdfast volume list` shows the names); if Kubernetes or another CSI client "+
		"mounted a volume, unmount it through that client. Or add --force: programs that use the volumes get I/O errors%s",
		strings.Join(u.Visible(), "\n  "), later)
}

// UnitWarnings names the systemd units that use a volume, but are not ordered after Holdfast.
func (a *Attachments) UnitWarnings(ctx context.Context) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, installation.StatusPollTimeout)
	defer cancel()
	u, _ := a.MountHost().Usage() // CheckMounts reports the error
	for _, unit := range a.MountHost().UnorderedUnits(ctx, u) {
		warnings = append(warnings, fmt.Sprintf("%s uses a volume, but may start before it is mounted and stop after it is gone: run "+
			"`systemctl edit %s`, and add After=holdfast.service below [Unit]", unit, shell.Quote(unit)))
	}
	return warnings
}

// Release unmounts and detaches all volumes.
func (a *Attachments) Release(ctx context.Context, request supervisorapi.DownRequest) error {
	err := a.MountHost().Release(ctx, request.Force)
	if errors.Is(err, mounts.ErrInUse) {
		return cmp.Or(a.CheckMounts(request), err)
	}
	return err
}

// StopAndRelease is release while the supervisor keeps running. It stops the CSI services first.
func (a *Attachments) StopAndRelease(ctx context.Context, ps *Processes, request supervisorapi.DownRequest) error {
	if err := ps.StopGroups(ctx, func(name string) bool { return name == child.CSI || name == child.Attach }); err != nil {
		return err
	}
	return a.Release(ctx, request)
}
