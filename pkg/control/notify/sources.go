package notify

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

const (
	nodePrefix    = "node "
	memberTimeout = 3 * time.Second
	listTimeout   = 15 * time.Second
	// maxReportAge is the age at which a node's report no longer counts. Agents report every minute.
	maxReportAge = 3 * time.Minute
)

// ReadAgent returns the sources of the agent with the data directory dir. It returns none if the agent does not respond.
func ReadAgent(ctx context.Context, dir string) []Source {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	client := agentapi.NewClient(dir)
	status, err := client.Status(ctx)
	if err != nil {
		return nil
	}
	node := nodeSource(status.Node, status.Health(), status.Coordinated)
	if status.Coordinated { // this node's plans are read from the coordinators
		return []Source{node}
	}
	list, err := client.Plans(ctx)
	if err != nil {
		return []Source{node}
	}
	plans := Source{Name: "plans of " + node.Name}
	for _, p := range list {
		one := Plan{ID: string(p.Plan.ID), Subject: p.Plan.Subject, What: p.Plan.What, Phase: p.Status.Phase}
		if p.Status.Phase.Final() {
			one.Ended = p.Status.Moved
		}
		plans.Plans = append(plans.Plans, one)
	}
	return []Source{node, plans}
}

func nodeSource(node string, report agentapi.Health, coordinated bool) Source {
	s := Source{Name: nodePrefix + node, Partial: report.Partial}
	for _, c := range report.Checks {
		// The coordinators already report failed plans. They cannot report an unreadable plan, which is recognized by its check having no action.
		if !coordinated || c.Code != string(codes.PlanStopped) || c.Action == "" {
			s.Checks = append(s.Checks, c)
		}
	}
	return s
}

// ReadCoordinators returns the coordinators' checks, their plans, and the checks that the nodes' agents have reported to them. The
// approval function returns Plan.Approval for a proposed plan; it may be nil.
func ReadCoordinators(ctx context.Context, client *coordinatorapi.Client, approval func(*v1.Plan) string) []Source {
	members, leader := readMembers(ctx, client)
	sources := []Source{members}
	if leader == nil {
		return sources
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	if plans, err := readPlans(ctx, leader, approval); err == nil { // an unreadable source is omitted
		sources = append(sources, plans)
	}
	return append(sources, readNodes(ctx, leader)...)
}

// readMembers queries all members. The leader is nil if it does not respond.
func readMembers(ctx context.Context, client *coordinatorapi.Client) (s Source, leader v1.CoordinatorClient) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	addresses := slices.Sorted(slices.Values(client.Addresses(ctx)))
	apis, statuses := make([]v1.CoordinatorClient, len(addresses)), make([]*v1.Status, len(addresses))
	var queries sync.WaitGroup
	for i, address := range addresses {
		if api, err := client.At(address); err == nil {
			apis[i] = api
			queries.Go(func() { statuses[i], _ = api.GetStatus(ctx, &v1.GetStatusRequest{}) })
		}
	}
	queries.Wait()
	s.Name = "coordinators"
	add := func(code, message string, subjects ...string) {
		if !slices.ContainsFunc(s.Checks, func(c health.Check) bool { return c.Code == code && c.Message == message }) {
			s.Checks = append(s.Checks, health.Check{Code: code, Severity: health.Warn, Message: message, Subjects: subjects})
		}
	}
	for i, status := range statuses {
		if status == nil {
			add(string(codes.CoordinatorDown), "the coordinator at "+addresses[i]+" does not respond", "coordinator "+addresses[i])
			s.Unread = []codes.Code{codes.CertificateExpires}
			continue
		}
		if status.GetLeader().GetName() == status.GetName() {
			leader = apis[i]
		}
		for _, c := range status.GetChecks() {
			add(c.GetCode(), c.GetMessage())
		}
	}
	s.Partial = leader == nil
	return s, leader
}

func readPlans(ctx context.Context, leader v1.CoordinatorClient, approval func(*v1.Plan) string) (Source, error) {
	s := Source{Name: "plans"}
	for request := (&v1.ListPlansRequest{Over: true}); ; {
		page, err := leader.ListPlans(ctx, request)
		if err != nil {
			return s, err
		}
		for _, p := range page.GetPlans() {
			one := Plan{
				ID: p.GetId(), Subject: p.GetSubject(), What: p.GetWhat(), Phase: coordinatorapi.PhaseOf(p),
				Advice: p.GetProposedBy() == fsm.Adviser,
			}
			// A withdrawn proposal never ran, and the work of a superseded plan continues in its successor.
			if p.GetEnded() != nil && p.GetApproved() != nil && p.GetSupersededBy() == "" {
				one.Ended = p.GetEnded().AsTime()
			}
			if approval != nil && one.Phase == plan.Proposed {
				one.Approval = approval(p)
			}
			s.Plans = append(s.Plans, one)
		}
		request.PageToken = page.GetNextPageToken()
		if request.GetPageToken() == "" {
			return s, nil
		}
	}
}

// silentNode returns the source of a node whose agent has stopped reporting. The node's earlier problems stay open.
func silentNode(node string, last time.Time) Source {
	return Source{Name: nodePrefix + node, Partial: true, SilentNode: node, Checks: []health.Check{{
		Code: string(codes.DaemonDown), Severity: health.Warn,
		Message: "the agent has not reported since " + formatTime(last) + ", so the node's disks are not monitored",
		Action:  "check that the node and its agent are running, and that the agent can reach the coordinators",
	}}}
}

// readNodes returns the nodes' reported checks. It omits the nodes whose reports are unreadable, or come from an agent that is too old to
// send its checks.
func readNodes(ctx context.Context, leader v1.CoordinatorClient) (sources []Source) {
	for request := (&v1.ListNodesRequest{Inventory: true}); ; {
		page, err := leader.ListNodes(ctx, request)
		if err != nil {
			return sources
		}
		for _, node := range page.GetNodes() {
			var report agentapi.Inventory
			switch last := node.GetReported().AsTime(); {
			case json.Unmarshal(node.GetInventory(), &report) != nil || report.Health == nil:
			case time.Since(last) < maxReportAge:
				sources = append(sources, nodeSource(node.GetName(), *report.Health, true))
			case node.GetMaintenance() == "":
				sources = append(sources, silentNode(node.GetName(), last))
			}
		}
		request.PageToken = page.GetNextPageToken()
		if request.GetPageToken() == "" {
			return sources
		}
	}
}

// Merge concatenates lists of sources. If a source occurs several times, its first report is used.
func Merge(lists ...[]Source) (all []Source) {
	seen := map[string]bool{}
	for _, s := range slices.Concat(lists...) {
		if !seen[s.Name] {
			seen[s.Name], all = true, append(all, s)
		}
	}
	return all
}
