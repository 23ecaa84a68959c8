package supervisor

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func (s *Supervisor) newNotifier() *notify.Notifier {
	return notify.New(notify.Config{Site: s.settings.targets.Site, Store: s.settings.targets, Log: s.in.Tools.Log, Observe: s.notifySources})
}

// notifySources reads the checks and plans of the supervisor, the agents and the coordinators, except during an ordinary start or stop.
func (s *Supervisor) notifySources(ctx context.Context) []notify.Source {
	if s.life.IsInTransition() {
		return nil
	}
	status := s.polledStatus(ctx)
	seen, _, _ := s.observer.snapshot()
	own := []notify.Source{{
		Name: notify.ClusterSource, Partial: status.State != statusapi.StateUp, FailedOSDs: seen.FailedOSDs(),
		// This code is already reported by the source that reads the coordinators.
		Checks: slices.DeleteFunc(status.Checks, func(c health.Check) bool { return c.Code == string(codes.CoordinatorDown) }),
	}}
	var coordinated []notify.Source
	if store, err := pki.Open(s.in.CoordinatorDir(installation.AdminDir)); err == nil {
		client := coordinatorapi.New(store, s.in.CoordinatorAddresses())
		defer client.Close()
		// The status already reports a machine or an agent that does not respond.
		coordinated = slices.DeleteFunc(notify.ReadCoordinators(ctx, client, nil), func(one notify.Source) bool { return one.SilentNode != "" })
	}
	return notify.Merge(own, notify.ReadAgent(ctx, s.in.Dir), coordinated) // the local agent also responds while the coordinators are down
}

// notifyChecks returns the checks of failing targets.
func (s *Supervisor) notifyChecks() []health.Check {
	list, _ := s.notifier.Statuses()
	return notify.Checks(list, s.notifier.Site)
}

// notifyTargets returns the notification targets with the state of their deliveries. The result contains no secret.
func (s *Supervisor) notifyTargets(ctx context.Context) ([]notify.Status, error) {
	err := s.notifier.Reload(ctx)
	list, _ := s.notifier.Statuses()
	return list, err
}
