package swap

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

const (
	// statisticsDelay is how long Ceph's report of clean PGs may still predate the last restart of an OSD.
	statisticsDelay = 8 * time.Second
	// routingDelay is how long nodes and load balancers may still send new connections to the previous pods of a Service.
	routingDelay = 10 * time.Second
)

func (s *step) isBack() bool { return s.Request == state.Back }

// swap takes the next action. It returns "" once all daemons work on the requested side.
func (s *step) swap(ctx context.Context) (waitsFor string, err error) {
	d := s.view.decide(s.Plan.Daemons, s.isBack())
	if d.action != done && (d.action != waitFor || s.view.countSwapped(s.Plan.Daemons) < len(s.Plan.Daemons)) {
		if err := s.blockEvictions(ctx); err != nil {
			return "", err
		}
	}
	switch d.action {
	case start:
		return s.start(ctx, d.Daemon)
	case begin:
		return s.begin(ctx, d.move)
	case handOver:
		return s.handOver(ctx, d.move)
	case waitFor:
		if d.ID != "" {
			return d.reason + s.explain(ctx, d.Name()), nil
		}
	case done:
	}
	return d.reason, nil
}

func (s *step) explain(ctx context.Context, name string) string { return s.Problems.Explain(ctx, name) }

// blockEvictions protects Holdfast's monitors and OSDs, which Rook's budgets do not select.
func (s *step) blockEvictions(ctx context.Context) error {
	var names []string
	for _, d := range s.Plan.Daemons {
		if d.Node != "" {
			names = append(names, d.Name())
		}
	}
	return s.Workloads.ApplyObject(ctx, s.objects.StorageBudget(names, 0))
}

func (s *step) begin(ctx context.Context, m move) (string, error) {
	if !s.isBack() {
		if err := s.checkUnchanged(ctx); err != nil {
			return "", err
		}
	}
	switch kind := config.Kind(m.Kind); {
	case m.overlaps():
		return s.start(ctx, m.Daemon)
	case kind == config.OSD && !s.view.isDown(m.Daemon, m.from) && !s.timer.hasLasted("clean before "+m.Name(), statisticsDelay):
		return m.Name() + " is next", nil
	}
	return "stopping " + m.Name(), s.remove(ctx, m.from)
}

// handOver moves a store's Service to the new gateways once they work, and then stops the old ones.
func (s *step) handOver(ctx context.Context, m move) (string, error) {
	if !m.to.isAvailable() {
		return "waiting for the new pods of " + m.Name() + s.explain(ctx, m.Name()), nil
	}
	if err := s.route(ctx, m.Daemon); err != nil {
		return "", err
	}
	if !s.timer.hasLasted(fmt.Sprint("routed ", m.Name(), s.Request), routingDelay) {
		return "moving the clients of " + m.Name(), nil
	}
	return "stopping the old pods of " + m.Name(), s.remove(ctx, m.from)
}

func (s *step) start(ctx context.Context, d state.Daemon) (waitsFor string, err error) {
	if hasStore(d) {
		if waitsFor, err := s.placeStore(ctx, d); err != nil || waitsFor != "" {
			return waitsFor, err
		}
	}
	isOnlyOne := !s.view.ofRook(d).exists() && !s.view.ofHoldfast(d.Name()).exists()
	if isOnlyOne {
		if err := s.route(ctx, d); err != nil {
			return "", err
		}
	}
	if s.isBack() {
		return "starting Rook's " + d.Name(), s.restoreDeployment(ctx, d)
	}
	return "starting " + d.Name(), s.applyDaemon(ctx, d)
}

// placeStore returns a store to Rook. In the other direction, the daemon's own pod takes the store.
func (s *step) placeStore(ctx context.Context, d state.Daemon) (waitsFor string, err error) {
	if s.isBack() {
		waitsFor, err = s.runHelper(ctx, returnStore, d)
		if s.view.isUnused(d) && slices.Contains(s.view.deadNodes, d.Node) { // the helper stays, in case the node returns
			return "", err
		}
		return waitsFor, err
	}
	if helper := s.view.ofHoldfast(helperName(returnStore, d)); !helper.isGone() {
		return "stopping the return of the store of " + d.Name(), s.remove(ctx, helper)
	}
	return "", nil
}

// route makes a daemon's Service select the pods of the requested side.
func (s *step) route(ctx context.Context, d state.Daemon) error {
	switch {
	case !hasService(d):
		return nil
	case s.isBack():
		return s.restoreService(ctx, d)
	case config.Kind(d.Kind) == config.Mon:
		return s.takeService(ctx, s.objects.MonitorService(monitorOf(d)))
	}
	gateways, err := s.gatewaysOf(ctx, d)
	if err != nil {
		return err
	}
	return s.takeService(ctx, gateways.Service)
}

// remove deletes a Deployment, but not a later one of the same name.
func (s *step) remove(ctx context.Context, w workload) error {
	if !w.exists() {
		return nil
	}
	if err := s.Delete(ctx, w.deployment, client.Preconditions{UID: &w.deployment.UID}); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete the Deployment %s: %w", w.deployment.Name, err)
	}
	return nil
}
