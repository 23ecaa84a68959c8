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
	"github.com/holdfast-storage/holdfast/pkg/machine/failover"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

// mirroring has the methods of mirror.Service that the supervisor calls.
type mirroring interface {
	Run(ctx context.Context)
	Register(mux *http.ServeMux)
	Status() ([]statusapi.Mirror, []health.Check)
	Peers() []statusapi.MirrorPeer
}

func (s *Supervisor) newMirroring() *mirror.Service {
	return mirror.New(mirror.OnMachine(s.in.Dir, mirror.Config{
		FSID: s.in.State.FSID, Machine: s.in.State.NodeName, Connect: s.access.Connect,
		Ready: func() bool { return s.in.State.CSI && s.life.IsUp() },
		Schedule: func(driver storage.Driver, volume string) (rule retention.Rule) {
			rows, _ := s.protection.Status()
			for _, row := range rows {
				if row.Volume == volume && row.Type == backup.TypeOf(driver) && rule.IsZero() {
					rule, _ = retention.Parse(row.Snapshots) // the service has formatted it
				}
			}
			return rule
		},
		Decided: s.protection.ForgetLostMirror,
		Site: failover.Site{
			Dir: s.in.Dir, Machine: s.in.State.NodeName, Schedules: s.protection, Shares: s.shares, Command: verdict.Facts{Dir: s.in.Dir}.Command,
		},
		Command: verdict.Facts{Dir: s.in.Dir}.Command, Now: time.Now, Log: s.in.Tools.Log,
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
		metrics.TellMirror(v, m)
	}
}
