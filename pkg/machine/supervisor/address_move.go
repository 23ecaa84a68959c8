package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// maxMapRewrites limits the rounds of moveMonitors: one to rewrite, one for a monitor that was behind, and one to verify.
const maxMapRewrites = 3

// finishMove is the startup step that brings the monitors to the cluster's address. It can be repeated after a crash at any point, and
// deletes no store. Ceph's other daemons read the address from ceph.conf.
func (s *startup) finishMove(ctx context.Context) error {
	if s.isMember() { // after `holdfast invite`, the daemons still run at the old address
		stays := func(name string) bool {
			return name == child.Attach || name == child.UI || isMonitor(name)
		}
		if err := s.processes.stopGroups(ctx, func(name string) bool { return !stays(name) }); err != nil {
			return err
		}
	}
	if err := s.moveMonitors(ctx); err != nil {
		return err
	}
	s.life.notify(fmt.Sprintf("the cluster's address is now %s. Export its clients again (`holdfast client export NAME`), and give other "+
		"machines that use it the new %s or %s",
		s.state.Address, s.paths.Conf(), filepath.Join(s.csiDir(), "kubernetes.yaml")))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Moving = false
	err := s.state.save(s.dir)
	s.state.Moving = err != nil
	return err
}

// moveMonitors rewrites the stored monitor maps. A monitor that was behind the others can overwrite its new map with an older
// one when it catches up, and would then fail at its next start. Several monitors are therefore checked again after they had a quorum.
func (s *startup) moveMonitors(ctx context.Context) error {
	for _, m := range s.config.Monitors { // the first `up` may have been interrupted
		if err := daemon.MakeMon(ctx, s.tools.Runner, s.config, m.Ref); err != nil {
			return err
		}
	}
	moved := s.config
	moved.Monitors = slices.Clone(moved.Monitors)
	for i := range moved.Monitors {
		moved.Monitors[i].Former = s.state.Kept.Address
	}
	for round := range maxMapRewrites {
		if err := s.stopMons(ctx); err != nil {
			return err
		}
		rewritten, err := daemon.SetMonitors(ctx, s.tools.Runner, moved)
		if err != nil {
			return fmt.Errorf("%w; if the monitor's store is damaged, run `%s`, then `%s`",
				err, datadir.Command(s.dir, "down"), datadir.Command(s.dir, "rescue"))
		}
		if len(s.config.Monitors) == 1 || round > 0 && !rewritten {
			return nil
		}
		if err := s.startQuorum(ctx); err != nil {
			return err
		}
	}
	return fault.New(fault.Unavailable, "the monitors keep returning to an earlier monitor map; see %s", s.paths.Log())
}

// stopMons stops the monitors, including those that an earlier supervisor started.
func (s *startup) stopMons(ctx context.Context) (err error) {
	for _, m := range s.config.Monitors {
		err = errors.Join(err, s.children.Stop(ctx, m.Ref.Name(), s.config.Command(m.Ref)))
	}
	return err
}

// startQuorum starts the monitors, and waits until all of them are in the quorum.
func (s *startup) startQuorum(ctx context.Context) error {
	if err := s.startMons(ctx); err != nil {
		return err
	}
	return wait.Within(ctx, monTimeout, "not all monitors joined the quorum", s.paths.Log(), func(ctx context.Context) (bool, error) {
		for _, m := range s.config.Monitors {
			if err := daemon.Ready(ctx, s.paths, m.Ref); err != nil {
				return false, err
			}
		}
		return true, nil
	})
}

// movedCoordinators returns the arguments that map the former addresses in the raft log to the current ones.
func (ps *processes) movedCoordinators() (args []string) {
	for _, former := range ps.state.FormerAddresses {
		for _, c := range ps.coordinators() {
			args = append(args, "--moved", net.JoinHostPort(former, strconv.Itoa(c.Port))+"="+ps.coordinatorAddress(c))
		}
	}
	return args
}
