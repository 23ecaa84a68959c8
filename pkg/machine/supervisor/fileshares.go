package supervisor

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/machine/failover"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/shares"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
)

// This file connects the SMB and NFS shares to the machine.

// ServeShares runs the servers of a supervisor's SMB and NFS shares until ctx is done. It starts the program again with the same
// arguments, so it must be the only work of its process.
func ServeShares(ctx context.Context, socket string, log *slog.Logger) error {
	return shareserver.Run(ctx, shareserver.OnSocket(socket), log)
}

// ServeSharesInPod is like ServeShares, but the operator configures the servers, over mutual TLS.
func ServeSharesInPod(ctx context.Context, address, certsDir string, log *slog.Logger) error {
	return shareserver.Run(ctx, shareserver.OnPort(address, certsDir), log)
}

// fileShares has the methods of shares.Service that the supervisor calls.
type fileShares interface {
	Run(ctx context.Context)
	Register(mux *http.ServeMux)
	ServePeers(mux *http.ServeMux)
	Checks() []health.Check
	Connections(ctx context.Context) []string
	Volumes() []csiclient.Volume
	Pause(ctx context.Context) error
	Resume()
	Await(ctx context.Context) (problems []string)
	failover.Shares
}

func (s *Supervisor) newShares() *shares.Service {
	config := shares.Config{
		Dir: s.in.Dir, FSID: s.in.State.FSID, Machine: cmp.Or(s.in.State.Member,
			s.in.State.NodeName), Server: s.in.SharesCommand(), Children: s.children,
		Connect: s.access.Connect, Monitors: s.in.MonitorAddresses, Host: s.in.AddressForClients, Log: s.in.Tools.Log,
		IsUp:       func() bool { return s.in.State.CSI && s.life.MayServeShares() },
		IsRestored: func(v csiclient.Volume) bool { return backupapi.MarkOf(v.Name, v.Driver, v.Context).Mark != "" },
		CheckComplete: func(ctx context.Context, v csiclient.Volume) error {
			return s.protection.CheckRestored(ctx, backupapi.MarkOf(v.Name, v.Driver, v.Context))
		},
	}
	if s.in.IsMember() {
		config.Members = s.in.Member
	}
	return shares.New(config)
}

// withShares adds the step that lets the shares start, and waits for them. A share that does not work is only a note, like a mount.
func (s *startup) withShares(list []installation.Step) []installation.Step {
	if !s.in.State.CSI || !s.in.State.Formed {
		return list
	}
	return append(list, installation.Step{Name: "shares", Check: installation.NeverDone, Do: func(ctx context.Context) error {
		s.life.AdmitShares()
		for _, problem := range s.awaitShares(ctx) {
			s.life.Notify(problem)
		}
		return ctx.Err()
	}})
}

// shareChecks adds the shared volumes that are full to the checks of the shares, unless this machine reports them as its own mounts.
func (s *Supervisor) shareChecks(f verdict.Facts) []health.Check {
	list := s.shares.Checks()
	for _, v := range s.shares.Volumes() {
		if !slices.ContainsFunc(f.Mounts, func(m mounts.Status) bool { return m.Volume.ID == v.ID && m.Volume.Space != nil }) {
			list = append(list, f.SpaceChecks(v, "of a share")...)
		}
	}
	return list
}
