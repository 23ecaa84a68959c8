package coordinator

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
)

// These are a coordinator's metrics. A state has one series for each value, and only the current value's series is 1.
var (
	descInfo    = metrics.Describe("holdfast_coordinator_info", "The running coordinator.", "member")
	descState   = metrics.Describe("holdfast_raft_state", "Raft state of this coordinator (1 for the current state).", "state")
	descTerm    = metrics.Describe("holdfast_raft_term", "The latest Raft term that this coordinator has seen.")
	descCommit  = metrics.Describe("holdfast_raft_commit_index", "The newest log entry that this coordinator knows to be committed.")
	descLag     = metrics.Describe("holdfast_raft_apply_lag_entries", "Committed entries that this coordinator has not applied yet.")
	descContact = metrics.Describe("holdfast_raft_leader_contact_seconds", "The time since this coordinator's last contact with its leader.")
	descMembers = metrics.Describe("holdfast_raft_members", "Members in the Raft configuration.")
	descPlans   = metrics.Describe("holdfast_plans", "Plans by phase.", "state")
	descLeft    = metrics.Describe("holdfast_plan_left_bytes", "Bytes that a running plan still has to copy.", "plan", "subject")
	descBytes   = metrics.Describe("holdfast_plan_bytes", "Bytes that a running plan copies in total.", "plan")
	descRate    = metrics.Describe("holdfast_plan_rate_bytes_per_second", "The speed of a running plan, and its stage.", "plan", "stage")
	descUsable  = metrics.Describe("holdfast_cluster_usable_ratio",
		"Fraction of the raw capacity that is usable before the fullest OSD becomes full, as of the last check.")
	descBound = metrics.Describe("holdfast_cluster_usable_bound_ratio",
		"Fraction of the raw capacity that would be usable with the best balance that the CRUSH rules allow.")
	descBalancer = metrics.Describe("holdfast_manager_balancer_state", "State of the Ceph manager's balancer (1 for the current state).",
		"state")
	descCheck = metrics.Describe("holdfast_coordinator_check", "The number of failing checks, by health code.", "code")
)

// collect collects the current metrics.
func (s *Server) collect(v metrics.Values) {
	m := s.members
	v.Set(descInfo, 1, m.Name())
	v.OneHot(descState, m.State(), []string{"leader", "candidate", "follower", "shutdown"})
	v.Set(descTerm, float64(m.Term()))
	commit, applied := m.CommitIndex(), m.AppliedIndex()
	v.Set(descCommit, float64(commit))
	v.Set(descLag, float64(commit-min(commit, applied)))
	if last := m.LastContact(); !last.IsZero() {
		v.Set(descContact, s.now().Sub(last).Seconds())
	}
	if members, err := m.Members(); err == nil {
		v.Set(descMembers, float64(len(members)))
	}
	if s.Watch != nil && m.State() == "leader" { // only one member exports Ceph's metrics
		s.ceph.currentMetrics(context.Background(), s.Watch.Connected).Tell(v)
	}
	s.collectPlans(v)
	if s.planner != nil {
		v.OneHot(descBalancer, s.planner.Balancer(), []string{"on", "off", ""})
		if usable, bound, at := s.planner.Balance(); !at.IsZero() {
			v.Set(descUsable, usable)
			v.Set(descBound, bound)
		}
	}
	count := map[string]float64{}
	for _, check := range s.checks() {
		count[string(check.Code)]++
	}
	for code, n := range count {
		v.Set(descCheck, n, code)
	}
}

// collectPlans collects the number of plans in each phase, and the progress of running plans.
func (s *Server) collectPlans(v metrics.Values) {
	phases := map[plan.Phase]float64{
		plan.Proposed: 0, plan.Approved: 0, plan.Running: 0, plan.Stopped: 0, plan.Cancelled: 0, plan.Completed: 0, plan.Abandoned: 0,
	}
	type atWork struct {
		plan    plan.Plan
		subject string
		records []executor.Record
	}
	var list []atWork
	s.log.View(func(state *fsm.State) {
		for _, e := range state.Plans {
			phases[e.Phase]++
			if e.Phase == plan.Running {
				list = append(list, atWork{e.Plan, e.Subject(), append([]executor.Record(nil), e.Records...)})
			}
		}
	})
	for phase, n := range phases {
		v.Set(descPlans, n, string(phase))
	}
	for _, e := range list {
		id := string(e.plan.ID)
		f, ok := executor.ForecastOf(e.plan, e.records)
		at := executor.StatusOf(e.plan, e.records)
		done, total := at.Bytes(e.plan)
		v.Set(descLeft, float64(total-done), id, e.subject)
		v.Set(descBytes, float64(total), id)
		v.Set(descRate, float64(at.Progress.Rate), id, string(at.Progress.Stage))
		if !ok && at.Progress.Left > 0 {
			v.Set(metrics.PlanForecast, float64(at.Forecast), id, "likely")
		}
		if ok {
			v.Set(metrics.PlanForecast, float64(f.Low), id, "low")
			v.Set(metrics.PlanForecast, float64(f.Likely), id, "likely")
			v.Set(metrics.PlanForecast, float64(f.High), id, "high")
		}
	}
}

// MetricsHandler serves /metrics and /healthz. The latter only shows that the process responds.
func (s *Server) MetricsHandler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics.Collector(s.collect))
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{Timeout: 10 * time.Second}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	return pki.RevokedKeys(func(key string) bool { return s.checkNotRevoked("the reader", key) != nil }).Handler(mux)
}
