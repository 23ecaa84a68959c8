package supervisor

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// startCoordinators issues the certificates and starts the members, which wait for Ceph on their own.
func (s *startup) startCoordinators(ctx context.Context) error {
	if err := s.issuer.Certify(time.Now()); err != nil {
		return err
	}
	for _, c := range s.in.State.Coordinators {
		if err := s.children.StopIfOutdated(ctx, services.ChildCoordinator(c), s.processes.CoordinatorCommand(c)); err != nil {
			return err
		}
		if _, err := s.processes.Supervise(services.ChildCoordinator(c), s.processes.CoordinatorCommand(c)); err != nil {
			return err
		}
	}
	return nil
}

// renew renews certificates before they expire, until ctx is done.
func (s *Supervisor) renew(ctx context.Context) {
	for wait.For(ctx, installation.RenewInterval) {
		if err := s.issuer.Certify(time.Now()); err != nil {
			s.in.Tools.Log.Error("could not renew certificates", logging.KeyError, err)
		}
		if err := s.s3.Renew(ctx); err != nil && ctx.Err() == nil {
			s.in.Tools.Log.Error("could not renew the S3 certificate", logging.KeyError, err)
		}
		for _, store := range []*pki.Store{s.issuer.MetricsCert.Load(), s.in.Member.Cert} {
			if store == nil {
				continue
			}
			if err := store.Reload(); err != nil {
				s.in.Tools.Log.Error("cannot load the new certificate", logging.KeyError, err)
			}
		}
	}
}

// awaitLeader waits until a coordinator is the leader. For an existing cluster, a missing leader is only reported, because the cluster
// works without a leader and its agent still starts OSDs.
func (s *startup) awaitLeader(ctx context.Context) error {
	err := s.in.CheckLeader(ctx)
	if errors.Is(err, fault.Unavailable) && s.in.State.Formed {
		s.life.Notify(err.Error())
		return nil
	}
	return err
}
