package supervisor

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/failover"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage/tasks"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// protection has the methods of backups.Service that the supervisor calls.
type protection interface {
	Run(ctx context.Context)
	Register(mux *http.ServeMux)
	Status() ([]statusapi.Protected, []health.Check)
	Interrupt(ctx context.Context, pause time.Duration)
	RemoveStaleMounts(ctx context.Context) error
	Refresh(ctx context.Context) error
	ForgetLostMirror(ctx context.Context, v csiclient.Volume) error
	failover.Schedules
	tasks.Backups
}

func (s *Supervisor) newProtection() *backups.Service {
	return backups.New(backups.Config{
		DataDir: s.in.Dir, FSID: s.in.State.FSID, Machine: s.in.State.NodeName, Connect: s.access.Connect, IsOwnS3: s.isOwnS3,
		DescribeShare: func(ctx context.Context, id string) (*share.Description, error) { return s.shares.Describe(ctx, id) },
		Gateway:       func() backups.Gateway { return s.s3 },
		PeerOf:        s.peerOf,
		HasMachine:    s.in.HasMachine,
		Ready:         func() bool { return s.in.State.CSI && s.life.IsUp() },
		Command:       verdict.Facts{Dir: s.in.Dir}.Command, Runner: command.Child{}, Now: time.Now, Log: s.in.Tools.Log,
	})
}

// isOwnS3 recognises this machine's gateway, and takes any port on another member for that member's gateway.
func (s *Supervisor) isOwnS3(ctx context.Context, host, port string) bool {
	addresses, _ := net.DefaultResolver.LookupHost(ctx, host) // restic has already reached the host
	g := s.in.EnabledGateway()
	return slices.ContainsFunc(addresses, func(address string) bool {
		if s.in.IsMember() && slices.ContainsFunc(s.in.Member.Others(), func(m roster.Machine) bool { return m.Address == address }) {
			return true
		}
		return g != nil && strconv.Itoa(g.Port()) == port && !installation.IsAddressLost(address)
	})
}

// backupPause is how long no scheduled backup starts after a request to stop, which may still be refused.
const backupPause = 5 * time.Minute

// checkMountsForStop is checkMounts for a running supervisor. A backup does not prevent a stop: it is interrupted, and repeated later.
func (s *Supervisor) checkMountsForStop(ctx context.Context, request supervisorapi.DownRequest) error {
	u, err := s.attachments.MountHost().Usage()
	if err == nil && u.InUse() && (request.Force || len(u.Chosen) == 0) {
		s.protection.Interrupt(ctx, backupPause)
		if err := s.protection.RemoveStaleMounts(ctx); err != nil {
			s.in.Tools.Log.Warn("could not unmount the volume of an earlier backup", logging.KeyError, err)
		}
	}
	return s.attachments.CheckMounts(request)
}

func setBackupMetrics(v metrics.Values, st *statusapi.Status) {
	for _, p := range st.Protected {
		if p.Target != "" {
			metrics.Backup{
				Volume: p.Volume, Type: p.Type, Target: p.Target, LastSuccess: p.LastBackup, LastTest: p.LastTest, Late: p.Late, Failed: p.Error != "",
			}.Tell(v)
		}
	}
}
