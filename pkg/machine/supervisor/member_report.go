package supervisor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

// programsInterval is how often a machine checks whether Ceph's programs were replaced.
const programsInterval = 15 * time.Second

type ownReport struct {
	mu       sync.Mutex
	programs members.Programs
	checked  time.Time
	paused   atomic.Bool

	hasActiveOSD atomic.Bool
	problems     atomic.Pointer[members.Problems] // nil before the first check
}

// ownMachine is the members.Machine of this supervisor.
type ownMachine struct {
	*installation
	own       *ownReport
	processes *processes
	inspector *osdInspector
	follower  *rosterFollower
	life      *lifecycle
}

func (m *ownMachine) programs(ctx context.Context, fresh bool) members.Programs {
	own := m.own
	own.mu.Lock()
	defer own.mu.Unlock()
	if !fresh && time.Since(own.checked) < programsInterval {
		return own.programs
	}
	now := members.Programs{
		Ceph: cmp.Or(own.programs.Ceph, m.config.Ceph.String()), Outdated: m.processes.outdated(), Disks: map[int][]string{},
	}
	if fresh || !slices.Equal(now.Outdated, own.programs.Outdated) {
		if installed, err := config.Installed(ctx, m.tools.Runner); err == nil {
			now.Ceph = installed.String()
		}
	}
	for _, r := range append(m.daemons(), m.agentOSDs()...) {
		if id, err := strconv.Atoi(r.ID); err == nil && r.Kind == config.OSD {
			now.Disks[id] = m.inspector.disksOf(id)
		}
	}
	own.programs, own.checked = now, time.Now()
	return now
}

// recordRemoval records that the cluster has removed this machine. followRoster then stops it.
func (in *installation) recordRemoval() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.state.Removed {
		return nil
	}
	in.state.Removed = true
	return in.state.save(in.dir)
}

func (in *installation) wasRemoved() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.state.Removed
}

func (m *ownMachine) Address() string      { return m.state.Address }
func (m *ownMachine) RecordRemoval() error { return m.recordRemoval() }

func (m *ownMachine) Restart(ctx context.Context, refs []config.Ref) error {
	return m.follower.restartDaemons(ctx, refs)
}

func (m *ownMachine) Describe(ctx context.Context, fresh bool) members.Report {
	report := members.Report{
		Paused: m.own.paused.Load(), HasActiveOSD: m.own.hasActiveOSD.Load(), BackupFormat: backups.NewestFormat,
		ShareFormat: sharestore.NewestFormat, StandsIn: true, Programs: m.programs(ctx, fresh),
	}
	if problems := m.own.problems.Load(); problems != nil {
		report.Problems = *problems
	}
	report.Phase, _ = m.life.current()
	return report
}

func (m *ownMachine) CheckInstalled(ctx context.Context) (config.Version, error) {
	installed, err := runnableCeph(ctx, m.tools.Runner)
	if err != nil {
		return installed, err
	}
	last, err := m.lastRelease()
	return installed, errors.Join(err, checkReleaseGap(installed, last, m.dir))
}

// encryptionHost is the members.EncryptionHost of this supervisor.
type encryptionHost struct {
	*installation
	attachments *attachments
}

func (h encryptionHost) Daemons() []config.Ref { return append(h.daemons(), h.agentOSDs()...) }
func (h encryptionHost) WriteConf() error      { return h.writeConf() }

func (h encryptionHost) MountsOnLoopback() ([]string, error) {
	h.mu.Lock()
	kept := h.state.Kept
	h.mu.Unlock()
	if kept.Address == "" {
		return nil, nil
	}
	u, err := h.attachments.mountHost().Usage()
	if err != nil || !kept.isNeededBy(u.Helpers) {
		return nil, err
	}
	return u.Visible(), nil
}

// ownCluster is the members.Cluster of this supervisor.
type ownCluster struct {
	*installation
	access   *cephAccess
	observer *observer
}

func (c *ownCluster) Connect(ctx context.Context) (ceph.Cluster, error) {
	return c.access.connect(ctx)
}
func (c *ownCluster) CheckQuorum(ctx context.Context) error { return c.access.reachMonitors(ctx) }

func (c *ownCluster) Observe(ctx context.Context, fresh bool) (admin.Snapshot, error) {
	if fresh {
		if err := c.observer.pollOnce(ctx, observeTimeout); err != nil {
			return admin.Snapshot{}, err
		}
	}
	seen, _, err := c.observer.snapshot()
	return seen.Snapshot, err
}

func (c *ownCluster) EnsureUsers(ctx context.Context) error {
	return errors.Join(c.access.ensureUsers(ctx), c.access.ensureCoordinatorKey(ctx))
}

func (c *ownCluster) DialCoordinators() (members.Coordinators, error) {
	client, err := c.dialCoordinators()
	return members.RaftClient{Client: client, Log: c.tools.Log}, err
}
