package supervisor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// programsInterval is how often a machine checks whether Ceph's programs were replaced.
const programsInterval = 15 * time.Second

// ownMachine is the members.Machine of this supervisor.
type ownMachine struct {
	*installation.Installation
	own       *membership.OwnReport
	processes *services.Processes
	inspector *services.OSDInspector
	follower  *membership.RosterFollower
	life      *installation.Lifecycle
}

func (m *ownMachine) programs(ctx context.Context, fresh bool) members.Programs {
	own := m.own
	own.Mu.Lock()
	defer own.Mu.Unlock()
	if !fresh && time.Since(own.Checked) < programsInterval {
		return own.Programs
	}
	now := members.Programs{
		Ceph: cmp.Or(own.Programs.Ceph, m.Config.Ceph.String()), Outdated: m.processes.Outdated(), Disks: map[int][]string{},
	}
	if fresh || !slices.Equal(now.Outdated, own.Programs.Outdated) {
		if installed, err := config.Installed(ctx, m.Tools.Runner); err == nil {
			now.Ceph = installed.String()
		}
	}
	for _, r := range append(m.Daemons(), m.AgentOSDs()...) {
		if id, err := strconv.Atoi(r.ID); err == nil && r.Kind == config.OSD {
			now.Disks[id] = m.inspector.DisksOf(id)
		}
	}
	own.Programs, own.Checked = now, time.Now()
	return now
}

func (m *ownMachine) Address() string { return m.State.Address }

func (m *ownMachine) Restart(ctx context.Context, refs []config.Ref) error {
	return m.follower.RestartDaemons(ctx, refs)
}

func (m *ownMachine) Describe(ctx context.Context, fresh bool) members.Report {
	report := members.Report{Paused: m.own.Paused.Load(), HasActiveOSD: m.own.HasActiveOSD.Load(), Programs: m.programs(ctx, fresh)}
	if problems := m.own.Problems.Load(); problems != nil {
		report.Problems = *problems
	}
	report.Phase, _ = m.life.Current()
	return report
}

func (m *ownMachine) CheckInstalled(ctx context.Context) (config.Version, error) {
	installed, err := installation.RunnableCeph(ctx, m.Tools.Runner)
	if err != nil {
		return installed, err
	}
	last, err := m.LastRelease()
	return installed, errors.Join(err, installation.CheckReleaseGap(installed, last, m.Dir))
}

// encryptionHost is the members.EncryptionHost of this supervisor.
type encryptionHost struct {
	*installation.Installation
	attachments *services.Attachments
}

func (h encryptionHost) Daemons() []config.Ref {
	return append(h.Installation.Daemons(), h.AgentOSDs()...)
}

func (h encryptionHost) MountsOnLoopback() ([]string, error) {
	kept := h.Load().Kept
	if kept.Address == "" {
		return nil, nil
	}
	u, err := h.attachments.MountHost().Usage()
	if err != nil || !kept.IsNeededBy(u.Helpers) {
		return nil, err
	}
	return u.Visible(), nil
}

// ownCluster is the members.Cluster of this supervisor.
type ownCluster struct {
	*installation.Installation
	access   *installation.CephAccess
	observer *observer
}

func (c *ownCluster) Connect(ctx context.Context) (ceph.Cluster, error) {
	return c.access.Connect(ctx)
}
func (c *ownCluster) CheckQuorum(ctx context.Context) error { return c.access.ReachMonitors(ctx) }

func (c *ownCluster) Observe(ctx context.Context, fresh bool) (admin.Snapshot, error) {
	if fresh {
		if err := c.observer.pollOnce(ctx, installation.ObserveTimeout); err != nil {
			return admin.Snapshot{}, err
		}
	}
	seen, _, err := c.observer.snapshot()
	return seen.Snapshot, err
}

func (c *ownCluster) EnsureUsers(ctx context.Context) error {
	return errors.Join(c.access.EnsureUsers(ctx), c.access.EnsureCoordinatorKey(ctx))
}

func (c *ownCluster) DialCoordinators() (members.Coordinators, error) {
	client, err := c.Installation.DialCoordinators()
	return members.RaftClient{Client: client, Log: c.Tools.Log}, err
}
