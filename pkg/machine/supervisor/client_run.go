package supervisor

import (
	"context"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// This file has the work of a client's supervisor, where it differs from that of a cluster's.

// clientSteps returns the startup steps of a client. If the cluster does not respond, they fail and are repeated.
func (s *startup) clientSteps() []installation.Step {
	return []installation.Step{
		{Name: "CSI files", Check: installation.NeverDone, Do: s.csi.WriteCSIFiles},
		{Name: "CSI services", Check: installation.NeverDone, Do: s.processes.StartCSI, Verify: s.processes.AwaitCSI},
		{Name: "cluster", Check: installation.NeverDone, Do: s.csi.ReachCluster},
		{Name: "mounts", Check: installation.NeverDone, Do: s.mountVolumes},
	}
}

// followAddress lets a client's programs continue after the machine's address has changed, until ctx is done. The kernel's clients notice
// that through their own keepalives.
func (s *Supervisor) followAddress(ctx context.Context) {
	owners := func() ([]int, error) {
		u, err := s.attachments.MountHost().Usage()
		pids := []int{os.Getpid()}
		daemons, _ := s.children.List()
		for _, d := range daemons {
			pids = append(pids, d.PID)
		}
		for _, p := range u.Helpers {
			pids = append(pids, p.PID)
		}
		return pids, err
	}
	wait.Repeat(ctx, members.PeerInterval, func() error {
		reset, err := members.ResetConnectionsOfLostAddresses(installation.IsAddressLost, owners)
		if reset > 0 && err == nil {
			s.in.Tools.Log.Info("reset the connections from a former address", "count", reset)
		}
		return err
	}, func(err error) {
		s.in.Tools.Log.Warn("volumes may wait for 15 minutes after this machine's address changes", logging.KeyError, err)
	})
}
