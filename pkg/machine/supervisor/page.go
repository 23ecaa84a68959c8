package supervisor

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage/tasks"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func (s *Supervisor) describeForPage(ctx context.Context) (backend.Cluster, error) {
	starting := s.life.IsInTransition()        // the status may take until after the start
	targets, unknown := s.protection.Targets() // before the status, whose rows are then at least as new
	c := backend.Cluster{Status: *s.Status(ctx), Targets: backend.Targets(s.notifyTargets(ctx))}
	c.InTransition = starting || s.life.IsInTransition()
	if s.in.State.CSI {
		c.BackupTargets, c.BackupsError = tasks.BackupTargets(targets, s.in.State.NodeName), unknown
	}
	seen, _, _ := s.observer.snapshot()
	c.Snapshot = seen.Snapshot
	for _, d := range c.Status.Daemons {
		c.Daemons = append(c.Daemons, model.Daemon{Name: d.Name, Running: d.State == statusapi.DaemonRunning, Restarts: d.Restarts})
	}
	return c, nil
}

// pageSource is the webpage.Cluster and the webpage.Storage of this machine.
type pageSource struct {
	*installation.Installation
	life     *installation.Lifecycle
	notifier *notify.Notifier

	describe func(context.Context) (backend.Cluster, error)
}

func (p *pageSource) IsStopping() bool { return p.life.IsStopping() }

func (p *pageSource) TestTarget(ctx context.Context, name string) error {
	return p.notifier.Test(ctx, name)
}

func (p *pageSource) Buckets(ctx context.Context) ([]s3.Bucket, error) {
	if p.EnabledGateway() == nil {
		return nil, nil
	}
	return gateway.ListBuckets(ctx, p.Dir)
}

func (p *pageSource) Describe(ctx context.Context) (backend.Cluster, error) { return p.describe(ctx) }
