package supervisor

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
)

// maxMapRewrites limits the rounds of moveMonitors: one to rewrite, one for a monitor that was behind, and one to verify.
const maxMapRewrites = 3

// finishMove is the startup step that brings the monitors to the cluster's address. It can be repeated after a crash at any point, and
// deletes no store. Ceph's other daemons read the address from ceph.conf.
func (s *startup) finishMove(ctx context.Context) error {
	if s.in.IsMember() { // after `holdfast invite`, the daemons still run at the old address
		stays := func(name string) bool {
			return name == child.Attach || name == child.UI || membership.IsMonitor(name)
		}
		if err := s.processes.StopGroups(ctx, func(name string) bool { return !stays(name) }); err != nil {
			return err
		}
	}
	if err := s.moveMonitors(ctx); err != nil {
		return err
	}
	s.life.Notify(fmt.Sprintf("the cluster's address is now %s. Export its clients again (`holdfast client export NAME`), and give other "+
		"machines that use it the new %s or %s",
		s.in.State.Address, s.in.Paths.Conf(), filepath.Join(s.in.CSIDir(), "kubernetes.yaml")))
	return s.in.Update(func(state *installation.State) error { state.Moving = false; return nil })
}

// moveMonitors rewrites the stored monitor maps. A monitor that was behind the others can overwrite its new map with an older
// one when it catches up, and would then fail at its next start. Several monitors are therefore checked again after they had a quorum.
func (s *startup) moveMonitors(ctx context.Context) error {
	for _, m := range s.in.Config.Monitors { // the first `up` may have been interrupted
		if err := daemon.MakeMon(ctx, s.in.Tools.Runner, s.in.Config, m.Ref); err != nil {
			return err
		}
	}
	moved := s.in.Config
	moved.Monitors = slices.Clone(moved.Monitors)
	for i := range moved.Monitors {
		moved.Monitors[i].Former = s.in.State.Kept.Address
	}
	for round := range maxMapRewrites {
		if err := s.stopMons(ctx); err != nil {
			return err
		}
		rewritten, err := daemon.SetMonitors(ctx, s.in.Tools.Runner, moved)
		if err != nil {
			return fmt.Errorf("%w; if the monitor's store is damaged, run `%s`, then `%s`",
				err, datadir.Command(s.in.Dir, "down"), datadir.Command(s.in.Dir, "rescue"))
		}
		if len(s.in.Config.Monitors) == 1 || round > 0 && !rewritten {
			return nil
		}
		if err := s.startQuorum(ctx); err != nil {
			return err
		}
	}
	return fault.New(fault.Unavailable, "the monitors keep returning to an earlier monitor map; see %s", s.in.Paths.Log())
}

// stopMons stops the monitors, including those that an earlier supervisor started.
func (s *startup) stopMons(ctx context.Context) (err error) {
	for _, m := range s.in.Config.Monitors {
		err = errors.Join(err, s.children.Stop(ctx, m.Ref.Name(), s.in.Config.Command(m.Ref)))
	}
	return err
}

// startQuorum starts the monitors, and waits until all of them are in the quorum.
func (s *startup) startQuorum(ctx context.Context) error {
	if err := s.startMons(ctx); err != nil {
		return err
	}
	return wait.Within(ctx, installation.MonTimeout, "not all monitors joined the quorum", s.in.Paths.Log(), func(ctx context.Context) (bool,
		error) {
		for _, m := range s.in.Config.Monitors {
			if err := daemon.Ready(ctx, s.in.Paths, m.Ref); err != nil {
				return false, err
			}
		}
		return true, nil
	})
}
