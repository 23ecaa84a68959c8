package coordinator

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// check describes a failing health check.
type check struct {
	Code    codes.Code
	Message string
}

// leaderContactTimeout is how long a member may go without contact with a leader before it reports a problem.
const leaderContactTimeout = 10 * time.Second

// checks returns all failing health checks of this member.
func (s *Server) checks() []check { return append(s.ownChecks(), s.planChecks()...) }

// ownChecks returns the failing checks that do not concern plans.
func (s *Server) ownChecks() (list []check) {
	add := func(code codes.Code, format string, args ...any) {
		list = append(list, check{code, fmt.Sprintf(format, args...)})
	}
	if last := s.members.LastContact(); s.members.Leader().Name == "" || s.now().Sub(last) > leaderContactTimeout {
		add(codes.CoordinatorNoLeader, "%s has no known leader", s.members.Name())
	}
	if left := s.certs.Expires().Sub(s.now()); left < pki.Soon {
		add(codes.CertificateExpires, "the certificate of %s expires in %s", s.members.Name(), left.Round(time.Hour))
	}
	if s.planner != nil && s.planner.Balancer() == "on" {
		add(codes.BalancerOn, "the Ceph manager's balancer is enabled and conflicts with the coordinators' balancing")
	}
	return list
}

// planChecks returns the failing health checks for all nodes' plans.
func (s *Server) planChecks() (list []check) {
	add := func(code codes.Code, format string, args ...any) {
		list = append(list, check{code, fmt.Sprintf(format, args...)})
	}
	s.log.View(func(state *fsm.State) {
		for _, id := range slices.Sorted(maps.Keys(state.Plans)) {
			switch e := state.Plans[id]; {
			case e.Phase == plan.Stopped:
				add(codes.PlanStopped, "plan %s: %s", id, e.Status())
			case e.Held() && e.Pause != nil && e.Pause.By == fsm.Coordinator:
				add(codes.PlanWaits, "plan %s is waiting: %s", id, e.Pause.Why)
			}
		}
	})
	return list
}
