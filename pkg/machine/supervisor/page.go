package supervisor

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage/tasks"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// pageConfig describes this machine for package webpage.
func (in *installation) pageConfig() webpage.Config {
	return webpage.Config{
		Dir: in.dir, CADir: in.coordinatorDir(caDir), FSID: in.state.FSID, NodeName: in.state.NodeName, HasCSI: in.state.CSI,
		NoAgent:    in.state.NoAgent,
		Executable: in.tools.Executable, Log: in.tools.Log,
	}
}

func (s *Supervisor) describeForPage(ctx context.Context) (backend.Cluster, error) {
	starting := s.life.isInTransition()        // the status may take until after the start
	targets, unknown := s.protection.Targets() // before the status, whose rows are then at least as new
	c := backend.Cluster{Status: *s.Status(ctx), Targets: backend.Targets(s.notifyTargets(ctx))}
	c.InTransition = starting || s.life.isInTransition()
	if s.state.CSI {
		c.BackupTargets, c.BackupsError = tasks.BackupTargets(targets, s.state.NodeName), unknown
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
	*installation
	life     *lifecycle
	notifier *notify.Notifier

	describe func(context.Context) (backend.Cluster, error)
}

func (p *pageSource) IsStopping() bool               { return p.life.isStopping() }
func (p *pageSource) CoordinatorAddresses() []string { return p.coordinatorAddresses() }

func (p *pageSource) TestTarget(ctx context.Context, name string) error {
	return p.notifier.Test(ctx, name)
}

func (p *pageSource) Buckets(ctx context.Context) ([]s3.Bucket, error) {
	if p.enabledGateway() == nil {
		return nil, nil
	}
	return gateway.ListBuckets(ctx, p.dir)
}

func (p *pageSource) Describe(ctx context.Context) (backend.Cluster, error) { return p.describe(ctx) }
