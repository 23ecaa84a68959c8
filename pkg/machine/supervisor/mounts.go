package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/machine/bench"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// attachments finds and releases the volumes that are attached to the machine.
type attachments struct {
	*installation
	life *lifecycle
}

// mountHost describes this machine for package mounts.
func (a *attachments) mountHost() mounts.Host {
	h := mounts.Host{
		Dir: a.dir, AttachDir: a.attachDir(), NodeDir: a.nodeDir(), FSID: a.state.FSID, Client: a.client.Load(),
		Runner: a.tools.Runner, Log: a.tools.Log, Notify: a.life.notify,
	}
	for _, mon := range a.clusterConfig().Monitors {
		for _, port := range []int{mon.V1, mon.V2} {
			h.Monitors = append(h.Monitors, net.JoinHostPort(cmp.Or(mon.Address, a.state.Address), strconv.Itoa(port)))
		}
	}
	return h
}

// checkMounts refuses to stop the cluster while a volume is mounted.
func (a *attachments) checkMounts(request supervisorapi.DownRequest) error {
	if request.Force {
		return nil
	}
	u, err := a.mountHost().Usage()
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
	if a.isMember() && !request.All && len(a.member.Others()) > 0 {
		later += ". --force also skips the check whether the other machines need this one, so it can block writes on all of them"
	}
	return fault.New(fault.Busy, "volumes are in use on this machine:\n  %s\n"+
		"unmount them first with `holdfast volume umount NAME` (`holdfast volume list` shows the names); if Kubernetes or another CSI client "+
		"mounted a volume, unmount it through that client. Or add --force: programs that use the volumes get I/O errors%s",
		strings.Join(u.Visible(), "\n  "), later)
}

func (a *attachments) unitWarnings(ctx context.Context) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, statusPollTimeout)
	defer cancel()
	u, _ := a.mountHost().Usage() // checkMounts reports the error
	for _, unit := range a.mountHost().UnorderedUnits(ctx, u) {
		warnings = append(warnings, fmt.Sprintf("%s uses a volume, but may start before it is mounted and stop after it is gone: run "+
			"`systemctl edit %s`, and add After=holdfast.service below [Unit]", unit, shell.Quote(unit)))
	}
	return warnings
}

// release unmounts and detaches all volumes.
func (a *attachments) release(ctx context.Context, request supervisorapi.DownRequest) error {
	err := a.mountHost().Release(ctx, request.Force)
	if errors.Is(err, mounts.ErrInUse) {
		return cmp.Or(a.checkMounts(request), err)
	}
	return err
}

// stopAndRelease is release while the supervisor keeps running. It stops the CSI services first.
func (a *attachments) stopAndRelease(ctx context.Context, ps *processes, request supervisorapi.DownRequest) error {
	if err := ps.stopGroups(ctx, func(name string) bool { return name == child.CSI || name == child.Attach }); err != nil {
		return err
	}
	return a.release(ctx, request)
}

// readiness is the mounts.Cluster of the supervisor.
type readiness struct {
	isUp  func() bool
	probe func() health.Probe
}

func (r readiness) IsUp() bool       { return r.isUp() }
func (r readiness) IsWritable() bool { return r.probe() == health.ProbeWritten }

// watchMounts keeps the volumes mounted until ctx is done.
func (s *Supervisor) watchMounts(ctx context.Context) {
	cluster := readiness{s.life.isUp, s.probeResult}
	switch {
	case !s.state.CSI:
	case s.isMember():
		s.mounts.Run(ctx, cluster, func(ctx context.Context) { s.sharing.Check(ctx, cluster, s.tools.Log) })
	default:
		s.mounts.Run(ctx, cluster, nil)
	}
}

// watchFuseClients applies mounts.DurableReplies to the ceph-fuse of other machines, such as clients and nodes of Kubernetes.
func (s *Supervisor) watchFuseClients(ctx context.Context) {
	wait.Repeat(ctx, 10*time.Second, func() error {
		server := mdsRef()
		if s.isMember() {
			server = s.self().MetadataServer()
		}
		ctx, cancel := context.WithTimeout(ctx, observeTimeout)
		defer cancel()
		return s.sharing.Replies.EnsureFor(ctx, s.access.connect, func() (bool, error) {
			hosts, _ := daemon.FuseClients(ctx, s.paths, server) // only an active MDS has sessions
			return slices.ContainsFunc(hosts, isAddressLost), nil
		})
	}, func(err error) {
		s.tools.Log.Warn("could not configure the MDS for ceph-fuse; will retry", logging.KeyError, err)
	})
}

// removeBenchVolumes removes the volume of each `holdfast bench` that was killed, until ctx is done.
func (s *Supervisor) removeBenchVolumes(ctx context.Context) {
	wait.Repeat(ctx, 5*time.Second, func() error {
		if !s.life.isUp() {
			return nil
		}
		return bench.RemoveLeftover(ctx, s.dir)
	}, func(err error) {
		s.tools.Log.Warn("could not remove the volume of a benchmark; will retry", logging.KeyError, err)
	})
}

func (s *startup) mountVolumes(ctx context.Context) error {
	return s.mounts.MountAll(ctx, s.life.notify)
}
