package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// planEstimate is the result of a dry run of a placement plan.
type planEstimate struct {
	plan    v1alpha1.ProposedPlan
	refusal error
	expires time.Time
}

// estimateTTL is how long a successful dry run stays valid. Planning takes minutes in a large cluster.
const estimateTTL = time.Hour

func estimatePlan(ctx context.Context, api *coordinatorapi.Client, changes []*coordinatorv1.OSDChange) (planEstimate, error) {
	started := time.Now()
	dry, err := planRebalance(ctx, api, &coordinatorv1.PlanRebalanceRequest{Changes: changes, DryRun: true})
	if errors.Is(err, fault.Precondition) || errors.Is(err, fault.Invalid) { // the planner refuses these changes
		return planEstimate{refusal: err, expires: time.Now().Add(20 * time.Since(started))}, nil
	}
	if err != nil {
		return planEstimate{}, err
	}
	body, err := plan.Parse(dry.GetPlan())
	if err != nil {
		return planEstimate{}, fmt.Errorf("read the plan: %w", err)
	}
	return planEstimate{plan: describePlan(dry, body), expires: started.Add(estimateTTL)}, nil
}
