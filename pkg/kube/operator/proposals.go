package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// proposals holds the coordinators' plans that wait for approval, and those that run, by cluster.
type proposals struct {
	mu   sync.Mutex
	all  map[types.NamespacedName][]v1alpha1.ProposedPlan
	jobs sync.Map // of jobList
}

type jobList struct {
	jobs []health.Job
	at   time.Time
}

// jobsOf returns none if the last list is old, because the coordinators do not respond.
func (p *proposals) jobsOf(cluster types.NamespacedName) []health.Job {
	stored, _ := p.jobs.Load(cluster)
	if list, ok := stored.(jobList); ok && time.Since(list.at) < 2*observe.ResyncInterval {
		return list.jobs
	}
	return nil
}

func (p *proposals) of(cluster types.NamespacedName) []v1alpha1.ProposedPlan {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.all[cluster]
}

func (p *proposals) set(cluster types.NamespacedName, list []v1alpha1.ProposedPlan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil {
		p.all = map[types.NamespacedName][]v1alpha1.ProposedPlan{}
	}
	p.all[cluster] = list
}

// reconcileProposals approves each proposed plan whose token the user has supplied, or that the CephCluster approves in advance. It returns
// the plans that are still waiting.
func reconcileProposals(
	ctx context.Context, s *resources.Connection, api *coordinatorapi.Client, list []*coordinatorv1.Plan,
) (waiting []v1alpha1.ProposedPlan, err error) {
	for _, p := range list {
		if coordinatorapi.PhaseOf(p) != plan.Proposed {
			continue
		}
		token, err := approval.PlanToken(p)
		if err != nil {
			return nil, err
		}
		body, err := api.Body(ctx, p.GetId())
		if err != nil {
			return nil, err
		}
		allowed := slices.Contains(s.Approved, token)
		if !allowed {
			if allowed, err = isPreapproved(ctx, s, body); err != nil {
				return nil, err
			}
		}
		one := describePlan(p, body)
		if allowed {
			err := api.Approve(ctx, p)
			if err == nil {
				continue
			}
			if !errors.Is(err, fault.Precondition) && !errors.Is(err, fault.Busy) {
				return nil, err
			}
			// Such a plan does not block other plans or new OSDs.
			one.Reasons = append([]string{fmt.Sprintf("the plan is approved but cannot run yet: %v", err)}, one.Reasons...)
		}
		one.Token = token
		waiting = append(waiting, one)
	}
	return waiting, nil
}

// isPreapproved reports whether a plan needs no approval: it only removes an OSD, the CephCluster allows that, and Ceph currently reports
// the OSD as safe to destroy.
func isPreapproved(ctx context.Context, s *resources.Connection, p plan.Plan) (bool, error) {
	id, only := osd.Removes(p)
	if !only || !s.RemovesOSDs {
		return false, nil
	}
	safe, err := osd.OutAndSafe(ctx, s, id)
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check whether osd.%d is safe to destroy: %w", id, err)
	}
	return safe, nil
}

// describePlan summarizes a plan for the status.
func describePlan(p *coordinatorv1.Plan, body plan.Plan) v1alpha1.ProposedPlan {
	one := v1alpha1.ProposedPlan{ID: p.GetId(), Node: p.GetNode(), Lasts: plan.Duration(body.Forecast)}
	one.What, one.Copies, one.Reasons = body.What, body.Sync.String(), body.Notes
	if body.After != body.Before {
		one.Capacity = fmt.Sprintf("%s, then %s", body.Before, body.After)
	}
	for _, d := range body.Disks {
		one.Disks = append(one.Disks, string(d.ID))
	}
	return one
}

// approvalRequest returns the message that asks for approval of the first waiting plan, or "".
func approvalRequest(cluster *v1alpha1.CephCluster, waiting []v1alpha1.ProposedPlan) string {
	if len(waiting) == 0 {
		return ""
	}
	text := fmt.Sprintf("your approval of plan %s (%s): %s", waiting[0].ID, waiting[0].What, approval.Command(cluster, waiting[0].Token))
	if len(waiting) > 1 {
		text += fmt.Sprintf("; status.plans has %d more", len(waiting)-1)
	}
	return text
}
