package services

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// SingleMachine is the rollout.UpkeepRuntime of a cluster that has no members. Its daemons restart together, with `down` and `up`.
type SingleMachine struct {
	ceph      ceph.Cluster
	installed config.Version
	isUp      bool
	daemons   []config.Ref
	outdated  func() []string
}

// Rollout observes the cluster.
func (m SingleMachine) Rollout(ctx context.Context) (rollout.Rollout, error) {
	if !m.isUp {
		return rollout.Rollout{}, fault.New(fault.Busy, "the startup finishes an upgrade itself")
	}
	seen, err := admin.ObserveMonitors(ctx, m.ceph)
	r := members.NewRollout(m.ceph, seen, m.installed)
	if err == nil {
		members.AddDaemons(ctx, &r, "", m.daemons, m.outdated())
	}
	return r, err
}

// RestartMonitor is never called, because the duty is omitted.
func (SingleMachine) RestartMonitor(context.Context, decide.Daemon) error {
	return fault.New(fault.Unsupported, "the daemons of a single machine restart with `holdfast down` and `holdfast up`")
}

// Finalize is the startup step that enables the features of the installed Ceph. If the cluster is not healthy in time, it leaves that to
// the upkeep. isHopeless reports that waiting does not help.
func (m SingleMachine) Finalize(ctx context.Context, isHopeless func(context.Context) bool, notify func(string)) error {
	if old := m.outdated(); len(old) > 0 {
		notify(fmt.Sprintf("the daemons %s were started before Ceph %s was installed and still run the old version: run `holdfast down`, then "+
			"`holdfast up` to restart them", strings.Join(old, ", "), m.installed))
		return nil
	}
	m.isUp = true
	r, err := m.Rollout(ctx)
	if err != nil {
		return err
	}
	if isUnfinished, err := r.IsUnfinished(ctx); !isUnfinished {
		return err
	}
	var step rollout.Step
	err = wait.Within(ctx, installation.HealthTimeout, "the cluster has not become healthy", "`holdfast status`",
		func(ctx context.Context) (bool, error) {
			now, err := m.Rollout(ctx)
			if err == nil {
				step, err = now.Next(ctx)
			}
			_, isUnhealthy := now.Obstacle()
			return err == nil && (!isUnhealthy || isHopeless(ctx)), err
		})
	if err == nil && step.Kind != rollout.Wait {
		note, err := r.Execute(ctx, step)
		if note != "" {
			notify(note)
		}
		return err
	}
	notify(fmt.Sprintf("the upgrade to Ceph %s will be finalized later: %s", m.installed, cmp.Or(step.Reason, fmt.Sprint(err))))
	return ctx.Err()
}

// NewUpkeep returns the upkeep of a single machine, or of a member.
func NewUpkeep(log *slog.Logger, isMember bool) *rollout.Upkeep {
	u := &rollout.Upkeep{Log: log, Filesystem: FirstFilesystem(), IsOnlyMachine: !isMember}
	u.Omitted = map[rollout.Duty]string{rollout.ProtectFuseClients: "each supervisor reads the sessions from its own MDS's socket"}
	if !isMember {
		u.Omitted[rollout.RestartStuckMonitor] = "Ceph drops a request while a monitor joins, and none joins here"
	}
	return u
}

// FirstFilesystem is the file system of a new cluster.
func FirstFilesystem() admin.Filesystem {
	return admin.Filesystem{Name: config.Filesystem, MetadataPool: config.PoolMeta, DataPools: []string{config.PoolData}}
}
