package agent

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
)

// bodyLimit is the maximum size of a request, in bytes. A plan for 60 disks is about 2 MB.
const bodyLimit = 16 << 20

// Serve handles requests on listener until ctx is done.
func (a *Agent) Serve(ctx context.Context, listener net.Listener) error {
	return jsonrpc.Serve(ctx, listener, a.Handler())
}

// Handler routes the API's paths.
func (a *Agent) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+agentapi.PathStatus, jsonrpc.HandleRequest(a.Log, bodyLimit, func(*http.Request) (agentapi.Status,
		error) {
		return a.Status()
	}))
	mux.HandleFunc("GET "+agentapi.PathInventory, jsonrpc.HandleRequest(a.Log, bodyLimit, a.inventory))
	mux.HandleFunc("GET "+agentapi.PathPlans, jsonrpc.HandleRequest(a.Log, bodyLimit, func(*http.Request) ([]agentapi.Plan,
		error) {
		return a.Plans()
	}))
	mux.HandleFunc("POST "+agentapi.PathPlans, jsonrpc.HandleRequest(a.Log, bodyLimit, a.propose))
	mux.HandleFunc("GET "+agentapi.PathPlans+"/{id}/"+agentapi.PathWatch, a.watch)
	mux.HandleFunc("POST "+agentapi.PathPlans+"/{id}/{verb}", jsonrpc.HandleRequest(a.Log, bodyLimit, a.verb))
	mux.Handle("POST "+agentapi.PathNode, jsonrpc.Handle(a.report))
	mux.Handle("POST "+agentapi.PathAct, jsonrpc.Handle(a.act))
	if a.OSDs != nil {
		a.osdRoutes(mux)
	}
	return mux
}

func (a *Agent) inventory(*http.Request) (agentapi.Inventory, error) {
	i := a.Inventory()
	if i.Generation == 0 {
		return agentapi.Inventory{}, fault.New(fault.Unavailable, "the first disk scan is still running: retry later")
	}
	return agentapi.Inventory{Generation: i.Generation, Scanned: i.Scanned, Disks: i.Disks}, nil
}

// Plans lists all plans: the approved ones, oldest first, and then the proposals.
func (a *Agent) Plans() ([]agentapi.Plan, error) {
	list, err := a.Ledger.List()
	plans := make([]agentapi.Plan, 0, len(list))
	for _, e := range list {
		plans = append(plans, a.view(e))
	}
	return plans, err
}

// view adds the live status to an entry, because progress is journalled only occasionally.
func (a *Agent) view(e ledger.Entry) agentapi.Plan {
	a.mu.Lock()
	defer a.mu.Unlock()
	p := agentapi.Plan{Plan: e.Plan, Status: e.Status, Pausing: e.Pausing, Cancelling: e.Cancelling}
	if s, ok := a.live[e.Plan.ID]; ok {
		p.Status = s
	}
	if e.Err != nil {
		p.Error = e.Err.Error()
	} else if p.Status.Phase == plan.Cancelled {
		p.Status.Note = osd.DescribeCancelled(e.Plan, p.Status.Step)
	}
	if err := a.refused[e.Plan.ID]; err != nil && !p.Status.Phase.Final() && p.Status.Error == "" {
		p.Status.Phase, p.Status.Error = plan.Stopped, err.Error() // the plan failed to start
	}
	return p
}

func (a *Agent) propose(r *http.Request) (agentapi.Plan, error) {
	var raw json.RawMessage
	if err := json.NewDecoder(r.Body).Decode(&raw); err != nil {
		return agentapi.Plan{}, fault.New(fault.Invalid, "the request body is not a valid plan: %w", err)
	}
	p, err := plan.Parse(raw)
	if err != nil {
		return agentapi.Plan{}, err
	}
	return a.Take(r.Context(), Order{Do: agentapi.Propose, Plan: &p})
}

func (a *Agent) verb(r *http.Request) (agentapi.Plan, error) {
	var o agentapi.Order
	if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
		return agentapi.Plan{}, fault.New(fault.Invalid, "the request body is not a valid plan command: %w", err)
	}
	return a.Take(r.Context(), Order{Do: agentapi.Verb(r.PathValue("verb")), ID: plan.ID(r.PathValue("id")), Token: o.Token})
}

// watch streams a plan's status on each change, until the plan is finished or waits for an administrator.
func (a *Agent) watch(w http.ResponseWriter, r *http.Request) {
	encoder, control := json.NewEncoder(w), http.NewResponseController(w)
	for last := ""; ; {
		changed := a.Changed()
		e, err := a.Ledger.Find(plan.ID(r.PathValue("id")))
		if err != nil && last == "" {
			jsonrpc.Respond(w, nil, err)
			return
		}
		if err != nil {
			return
		}
		p := a.view(e)
		if text := p.Status.String(); text != last {
			if errors.Join(encoder.Encode(p.Status), control.Flush()) != nil {
				return // the client disconnected
			}
			last = text
		}
		if isDoneOrWaiting(p) {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-changed:
		}
	}
}

// isDoneOrWaiting reports whether an approved plan is finished or waits for an administrator.
func isDoneOrWaiting(p agentapi.Plan) bool {
	return !p.Status.Phase.Moves() && p.Status.Phase != plan.Proposed
}

// Status returns the data that `holdfast agent status` shows.
func (a *Agent) Status() (agentapi.Status, error) {
	list, err := a.Ledger.List()
	if err != nil {
		return agentapi.Status{}, err
	}
	term, err := a.terms.newest()
	if err != nil {
		return agentapi.Status{}, err
	}
	i, partial := a.Inventory(), a.Examined != nil && !a.Examined() // read these first, so that the checks are at least as recent
	s := agentapi.Status{
		Version: a.Version, Node: a.Node, DataDir: a.DataDir, Term: term, Coordinated: a.Coordinated, MetricsURL: a.MetricsURL,
		Generation: i.Generation, Scanned: i.Scanned, Checks: a.checks(list), Partial: partial,
	}
	for _, e := range list {
		if e.Err == nil && e.Status.Phase == plan.Proposed {
			s.Proposed = append(s.Proposed, agentapi.Proposal{ID: e.Plan.ID, Subject: e.Plan.Subject, What: e.Plan.What})
		}
	}
	for _, d := range i.Disks {
		if !d.Because(storage.ReasonKind) {
			s.Disks++
		}
		if d.Free() {
			s.Free++
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.Running, s.Waiting = a.running, a.waiting
	return s, nil
}
