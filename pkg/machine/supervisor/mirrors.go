package supervisor

import (
	"context"
	"net/http"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/failover"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
)

// mirroring has the methods of mirror.Service that the supervisor calls.
type mirroring interface {
	Run(ctx context.Context)
	Register(mux *http.ServeMux)
	Status() ([]statusapi.Mirror, []health.Check)
	Peers() []statusapi.MirrorPeer
}

func (s *Supervisor) newMirroring() *mirror.Service {
	requireFormat := s.requireFormat(func(r members.Report) int { return r.BackupFormat })
	return mirror.New(mirror.OnMachine(s.dir, mirror.Config{
		FSID: s.state.FSID, Machine: s.state.NodeName, Connect: s.access.connect,
		Ready:          func() bool { return s.state.CSI && s.life.isUp() },
		RequireSupport: func(ctx context.Context) error { return requireFormat(ctx, backups.NewestFormat) },
		Schedule: func(driver storage.Driver, volume string) (rule retention.Rule) {
			rows, _ := s.protection.Status()
			for _, row := range rows {
				if row.Volume == volume && row.Type == backup.TypeOf(driver) && rule.IsZero() {
					rule, _ = retention.Parse(row.Snapshots) // the service has formatted it
				}
			}
			return rule
		},
		Site: failover.Site{
			Dir: s.dir, Machine: s.state.NodeName, Schedules: s.protection, Shares: s.shares, Command: facts{dir: s.dir}.command,
		},
		Command: facts{dir: s.dir}.command, Now: time.Now, Log: s.tools.Log,
	}))
}

func (s *Supervisor) peerOf(driver storage.Driver, volume string) string {
	rows, _ := s.mirrors.Status()
	for _, m := range rows {
		if m.Volume == volume && m.Type == backup.TypeOf(driver) && m.Role == statusapi.MirrorPrimary {
			return m.Peer
		}
	}
	return ""
}

func setMirrorMetrics(v metrics.Values, st *statusapi.Status) {
	for _, m := range st.Mirrors {
		metrics.Mirror{Volume: m.Volume, Peer: m.Peer, Role: m.Role, Complete: m.Complete, Late: m.Late, Failed: m.Error != ""}.Tell(v)
	}
}
