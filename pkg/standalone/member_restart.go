package standalone

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/peer"
)

// restartForUpgrade restarts daemons of one kind on one machine.
func (s *Supervisor) restartForUpgrade(ctx context.Context, c cephadmin.Conn, daemons []fleet.Daemon) ([]string, error) {
	renews, err := hasOutdatedKey(ctx, c, daemons)
	if err == nil {
		err = s.restartOn(ctx, daemons)
	}
	if err != nil {
		return nil, err
	}
	names := describeDaemons(daemons)
	if renews {
		if renews, err = hasOutdatedKey(ctx, c, daemons); renews { // the next call would restart them again
			err = fault.New(fault.Precondition, "%s restarted without a new key: install this version of Holdfast there, and repeat the command",
				strings.Join(names, ", "))
		}
	}
	return names, err
}

// restartOn restarts daemons of one machine, and waits until they work again.
func (s *Supervisor) restartOn(ctx context.Context, daemons []fleet.Daemon) (err error) {
	var refs []daemon.Ref
	var names []string
	for _, d := range daemons {
		refs, names = append(refs, refOf(d)), append(names, d.Name)
	}
	host := daemons[0].Host
	switch m := s.roster().Machine(host); {
	case m == nil:
		err = unknownMachine(host)
	case m.Name == s.state.Member:
		_, err = s.restartDaemons(ctx, refs)
	default:
		_, err = callRestart.Call(ctx, s.clientOf(*m), refs)
	}
	if err != nil {
		return fmt.Errorf("restart %s on %s: %w", strings.Join(names, ", "), host, err)
	}
	return nil
}

// restartDaemons restarts daemons of this machine, and waits until they work again. The agent restarts its own OSDs.
func (s *Supervisor) restartDaemons(ctx context.Context, refs []daemon.Ref) (peer.None, error) {
	own := slices.Concat(s.daemons(), s.agentOSDs(), []daemon.Ref{gatewayRef()})
	if i := slices.IndexFunc(refs, func(r daemon.Ref) bool { return !slices.Contains(own, r) }); i >= 0 {
		return peer.None{}, fault.New(fault.NotFound, "%s does not run on %s", refs[i].Name(), s.state.Member)
	}
	chosen := func(name string) bool { return isNamed(refs, name) }
	if err := s.findStrayFiles(chosen).refusal(); err != nil {
		return peer.None{}, err
	}
	before, err := s.osdDump(ctx)
	if err != nil {
		return peer.None{}, err
	}
	if slices.Contains(refs, s.self().Manager()) {
		s.yieldManager(ctx)
	}
	stopping := context.WithoutCancel(ctx)
	err = s.withDaemons(stopping, func() error { return s.stopAndRenewKeys(stopping, refs) })
	if err == nil && slices.Contains(refs, gatewayRef()) {
		return peer.None{}, s.bringUpGateway(stopping)
	}
	if err != nil {
		return peer.None{}, err
	}
	return peer.None{}, pollWithTimeout(ctx, mgrTimeout, "the daemons did not return", s.paths.Log(), func(ctx context.Context) (bool, error) {
		err := s.checkRestarted(ctx, refs, before.Epoch)
		return err == nil, err
	})
}

func (s *Supervisor) checkRestarted(ctx context.Context, refs []daemon.Ref, epoch int) error {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	for _, ref := range refs {
		if err := cephd.Ready(ctx, s.paths, ref); err != nil {
			return err
		}
		if err := cluster.CheckRegistered(ctx, c, ref, epoch); err != nil {
			return err
		}
	}
	return nil
}

func isNamed(refs []daemon.Ref, name string) bool {
	return slices.ContainsFunc(refs, func(r daemon.Ref) bool { return r.Name() == name })
}
