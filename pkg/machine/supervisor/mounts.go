package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/machine/bench"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// readiness is the mounts.Cluster of the supervisor.
type readiness struct {
	isUp  func() bool
	probe func() health.Probe
}

func (r readiness) IsUp() bool       { return r.isUp() }
func (r readiness) IsWritable() bool { return r.probe() == health.ProbeWritten }

// watchMounts keeps the volumes mounted until ctx is done.
func (s *Supervisor) watchMounts(ctx context.Context) {
	cluster := readiness{s.life.IsUp, s.prober.probeResult}
	switch {
	case !s.in.State.CSI:
	case s.in.IsMember():
		s.mounts.Run(ctx, cluster, func(ctx context.Context) { s.sharing.Check(ctx, cluster, s.in.Tools.Log) })
	default:
		s.mounts.Run(ctx, cluster, nil)
	}
}

// watchFuseClients applies mounts.DurableReplies to the ceph-fuse of other machines, such as clients and nodes of Kubernetes.
func (s *Supervisor) watchFuseClients(ctx context.Context) {
	wait.Repeat(ctx, 10*time.Second, func() error {
		server := installation.MDSRef()
		if s.in.IsMember() {
			server = s.in.Self().MetadataServer()
		}
		ctx, cancel := context.WithTimeout(ctx, installation.ObserveTimeout)
		defer cancel()
		return s.sharing.Replies.EnsureFor(ctx, s.access.Connect, func() (bool, error) {
			hosts, _ := daemon.FuseClients(ctx, s.in.Paths, server) // only an active MDS has sessions
			return slices.ContainsFunc(hosts, installation.IsAddressLost), nil
		})
	}, func(err error) {
		s.in.Tools.Log.Warn("could not configure the MDS for ceph-fuse; will retry", logging.KeyError, err)
	})
}

// removeBenchVolumes removes the volume of each `holdfast bench` that was killed, until ctx is done.
func (s *Supervisor) removeBenchVolumes(ctx context.Context) {
	wait.Repeat(ctx, 5*time.Second, func() error {
		if !s.life.IsUp() {
			return nil
		}
		return bench.RemoveLeftover(ctx, s.in.Dir)
	}, func(err error) {
		s.in.Tools.Log.Warn("could not remove the volume of a benchmark; will retry", logging.KeyError, err)
	})
}

func (s *startup) mountVolumes(ctx context.Context) error {
	return s.mounts.MountAll(ctx, s.life.Notify)
}
