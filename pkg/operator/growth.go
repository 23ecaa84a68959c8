package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/executor"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/pools"
	"github.com/holdfast-storage/holdfast/pkg/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi/coordinatorv1"
)

// limitOfPlanning bounds how long the coordinators may take to plan.
const limitOfPlanning = 5 * time.Minute

// placedKey is where the cluster keeps which OSDs have had a weight: the UUID of each by its number. One without a weight that is not in the list is new,
// and one that is has been emptied by somebody.
const placedKey = "holdfast/osds-placed"

// member is an OSD in the CRUSH map.
type member struct {
	ID     int     `json:"id"`
	Type   string  `json:"type"`
	Status string  `json:"status"`
	Weight float64 `json:"crush_weight"`
}

// grow has the coordinators move data to OSDs that are newer than the pools. Those begin without a weight (ensureRecords), so nothing moves before there is a
// plan. It returns what is under way as fault.Busy.
func (c *clusters) grow(ctx context.Context, s *site, id identity, monitors []cephd.Monitor) error {
	ctx, cancel := context.WithTimeout(ctx, limitOfPlanning)
	defer cancel()
	fresh, err := unplaced(ctx, s)
	if err != nil {
		return err
	}
	nodes := s.seen.nodes()
	maps.DeleteFunc(nodes, func(osd int, _ string) bool { return slices.Contains(fresh, osd) }) // without a weight they get no data
	if err := fitManagerPools(ctx, s, nodes); err != nil {
		return err
	}
	api, err := coordinators(id, monitors)
	if err != nil {
		return err
	}
	defer api.Close()
	list, err := plans(ctx, api)
	if err != nil {
		return err
	}
	if err := approveSuccessors(ctx, api, list); err != nil {
		return err
	}
	waiting, err := s.settleProposals(ctx, api, list)
	if err != nil {
		return err
	}
	c.waiting.set(types.NamespacedName{Namespace: s.objects.Namespace, Name: s.objects.Name}, waiting)
	if under, err := placing(ctx, api, list); err != nil || under != "" {
		return errors.Join(err, busy(under))
	}
	if len(fresh) == 0 {
		return raiseOwn(ctx, s)
	}
	request := &coordinatorv1.PlanRebalanceRequest{}
	for _, osd := range fresh {
		request.Changes = append(request.Changes, &coordinatorv1.OSDChange{Verb: coordinatorv1.OSDChange_VERB_PLACE, Osd: new(int32(osd))})
	}
	made, err := coordinatorapi.Once(ctx, api, func(ctx context.Context, api coordinatorv1.CoordinatorClient, o ...coordinatorapi.CallOption) (*coordinatorv1.Plan, error) {
		return api.PlanRebalance(ctx, request, o...)
	})
	if err != nil {
		return fmt.Errorf("plan to give data to new OSDs: %w", err)
	}
	if err := approve(ctx, api, made); err != nil { // whoever selects disks wants them used
		return err
	}
	c.Log.Info("data moves to new OSDs", "osds", fresh, "plan", made.GetId())
	return busy(made.GetWhat())
}

// ruleOverOSDs is the CRUSH rule that keeps copies on different OSDs.
const ruleOverOSDs = "holdfast-osds"

// ruleOfCeph is the one that pools get of which Ceph is told nothing.
const ruleOfCeph = "replicated_rule"

// fitManagerPools gives the pools that Ceph makes for its manager copies that there is a place for. Ceph makes three on three hosts, whatever there is, and
// plans wait for copies that are missing. nodes has the node of each OSD that takes data.
func fitManagerPools(ctx context.Context, s *site, nodes map[int]string) error {
	osds := map[string]int{}
	for _, node := range nodes {
		osds[node]++
	}
	keeper := pools.Keeper{Connected: func() (ceph.Cluster, error) { return s, nil }}
	known, err := keeper.List(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	fits := placement.CopiesFor(slices.Collect(maps.Values(osds)))
	for _, p := range known {
		if !placement.OfManager(p.GetName()) || p.GetRule() != ruleOfCeph || len(osds) == 0 || int(p.GetSize()) <= len(osds) {
			continue
		}
		commands := []map[string]any{
			{"prefix": "osd crush rule create-replicated", "name": ruleOverOSDs, "root": "default", "type": "osd"},
			{"prefix": "osd pool set", "pool": p.GetName(), "var": "crush_rule", "val": ruleOverOSDs},
		}
		if fits.Size == 1 {
			commands = append(commands, map[string]any{"prefix": "config set", "who": "mon", "name": "mon_allow_pool_size_one", "value": "true"})
		}
		if int(p.GetSize()) > fits.Size {
			commands = append(commands, map[string]any{"prefix": "osd pool set", "pool": p.GetName(), "var": "size", "val": strconv.Itoa(fits.Size), "yes_i_really_mean_it": fits.Size == 1})
		}
		for _, command := range commands {
			if _, err := s.Mon(ctx, command, nil); err != nil {
				return fmt.Errorf("give pool %s the copies that there is a place for: %w", p.GetName(), err)
			}
		}
	}
	return nil
}

// raiseOwn gives the small pools that no object describes the copies that there are disks for.
func raiseOwn(ctx context.Context, s *site) error {
	known, err := s.Pools(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	keeper := pools.Keeper{Connected: func() (ceph.Cluster, error) { return s, nil }}
	for _, own := range known {
		if own.Name != daemon.PoolRecords && !placement.OfManager(own.Name) || own.Stored > littleData {
			continue
		}
		p, _, err := keeper.Plan(ctx, &coordinatorv1.PlanPoolRequest{Name: own.Name, Raise: true}, func(string) []byte { return nil })
		if errors.Is(err, fault.Precondition) { // it has them
			continue
		}
		if err == nil {
			err = carryOut(ctx, pools.Steps(s), p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func busy(what string) error {
	if what == "" {
		return nil
	}
	return fault.New(fault.Busy, "%s", what)
}

// unplaced lists the new OSDs, and keeps note of those that have a weight.
func unplaced(ctx context.Context, cluster ceph.Cluster) (fresh []int, err error) {
	var tree struct {
		Nodes []member `json:"nodes"`
	}
	var dump struct {
		OSDs []struct {
			ID   int    `json:"osd"`
			UUID string `json:"uuid"`
			In   int    `json:"in"`
		} `json:"osds"`
	}
	if err := ask(ctx, cluster, &tree, map[string]any{"prefix": "osd tree"}); err != nil {
		return nil, fmt.Errorf("list the OSDs: %w", err)
	}
	if err := ask(ctx, cluster, &dump, map[string]any{"prefix": "osd dump"}); err != nil {
		return nil, fmt.Errorf("list the OSDs: %w", err)
	}
	had := map[int]string{}
	if err := ask(ctx, cluster, &had, map[string]any{"prefix": "config-key get", "key": placedKey}); err != nil && !errors.Is(err, fault.NotFound) {
		return nil, fmt.Errorf("read which OSDs have had data: %w", err)
	}
	placed := map[int]string{}
	for _, osd := range dump.OSDs {
		i := slices.IndexFunc(tree.Nodes, func(m member) bool { return m.Type == "osd" && m.ID == osd.ID })
		switch {
		case i < 0:
		case tree.Nodes[i].Weight > 0 || had[osd.ID] == osd.UUID:
			placed[osd.ID] = osd.UUID
		case tree.Nodes[i].Status == "up" && osd.In == 1:
			fresh = append(fresh, osd.ID)
		}
	}
	if maps.Equal(had, placed) {
		return fresh, nil
	}
	return fresh, keep(ctx, cluster, placedKey, placed)
}

// keep stores a value with the monitors.
func keep(ctx context.Context, cluster ceph.Cluster, key string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode %s: %w", key, err)
	}
	if _, err := cluster.Mon(ctx, map[string]any{"prefix": "config-key set", "key": key, "val": string(data)}, nil); err != nil {
		return fmt.Errorf("keep %s: %w", key, err)
	}
	return nil
}

// approve lets a plan run.
func approve(ctx context.Context, api *coordinatorapi.Client, p *coordinatorv1.Plan) error {
	if p.GetPhase() != proposed {
		return nil // by a policy
	}
	_, err := coordinatorapi.Once(ctx, api, func(ctx context.Context, api coordinatorv1.CoordinatorClient, o ...coordinatorapi.CallOption) (*coordinatorv1.Plan, error) {
		return api.ChangePlan(ctx, &coordinatorv1.ChangePlanRequest{Id: p.GetId(), Verb: coordinatorv1.ChangePlanRequest_VERB_APPROVE, Token: p.GetToken()}, o...)
	})
	if err != nil {
		return fmt.Errorf("approve plan %s: %w", p.GetId(), err)
	}
	return nil
}

// proposed is the phase of a plan that waits for approval.
const proposed = "proposed"

// approveSuccessors lets plans run that the coordinators have made in the place of one that the operator had approved.
func approveSuccessors(ctx context.Context, api *coordinatorapi.Client, list []*coordinatorv1.Plan) error {
	for _, p := range list {
		after := func(earlier *coordinatorv1.Plan) bool {
			return earlier.GetSupersededBy() == p.GetId() && earlier.GetApprovedBy() == operatorItself.String()
		}
		if p.GetPhase() == proposed && slices.ContainsFunc(list, after) {
			if err := approve(ctx, api, p); err != nil {
				return err
			}
		}
	}
	return nil
}

func plans(ctx context.Context, api *coordinatorapi.Client) ([]*coordinatorv1.Plan, error) {
	list, err := coordinatorapi.Once(ctx, api, func(ctx context.Context, api coordinatorv1.CoordinatorClient, o ...coordinatorapi.CallOption) (*coordinatorv1.ListPlansResponse, error) {
		return api.ListPlans(ctx, &coordinatorv1.ListPlansRequest{}, o...)
	})
	if err != nil {
		return nil, fmt.Errorf("list the plans: %w", err)
	}
	return list.GetPlans(), nil
}

// operatorItself is who the coordinators know the operator as.
var operatorItself = certs.Identity{Role: certs.Operator, Name: "kubernetes"}

// coordinators connects to those of a cluster.
func coordinators(id identity, monitors []cephd.Monitor) (*coordinatorapi.Client, error) {
	pair, err := id.ca.Issue(operatorItself, time.Now())
	if err != nil {
		return nil, err
	}
	store, err := certs.Hold(id.ca.Cert, pair)
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, pods.CoordinatorAddresses(monitors)), nil
}

// placing says what a plan for the placement of data is at, "" if none of the list is under way.
func placing(ctx context.Context, api *coordinatorapi.Client, list []*coordinatorv1.Plan) (string, error) {
	for _, p := range list {
		if p.GetSubject() != rebalance.Subject || p.GetEnded() != nil {
			continue
		}
		var s executor.Status
		if err := json.Unmarshal(p.GetStatus(), &s); err != nil {
			return "", fmt.Errorf("read how far plan %s is: %w", p.GetId(), err)
		}
		text := fmt.Sprintf("plan %s is %s: step %d of %d, %s", p.GetId(), p.GetPhase(), min(s.Step+1, s.Steps), s.Steps, strings.TrimSuffix(s.What, "."))
		body, err := bodyOf(ctx, api, p)
		if err != nil {
			return "", err
		}
		whole := describe(p, body)
		text += fmt.Sprintf(" (in all: %s to copy; time: %s; capacity: %s)", whole.Copies, whole.Lasts, cmp.Or(whole.Capacity, "stays"))
		return text + hint(p), nil
	}
	return "", nil
}

// hint says what a plan needs from a person.
func hint(p *coordinatorv1.Plan) string {
	switch {
	case p.GetPausedWhy() != "":
		return "; it is paused: " + p.GetPausedWhy()
	case p.GetPhase() == "stopped", p.GetPhase() == "cancelled":
		return "; `holdfast plan resume " + p.GetId() + "` has it go on, and `holdfast plan abandon` gives it up"
	case p.GetPhase() == proposed:
		return "; `holdfast plan approve " + p.GetId() + "` lets it run"
	default:
		return ""
	}
}
