package steps

import (
	"cmp"
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/check"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// daemonKinds are the resources that own daemons. The others are created at the end: deleting a user's resource would revoke its keys.
var daemonKinds = []string{"CephCluster", "CephFilesystem", "CephObjectStore"}

// Start stops Rook's operator, and returns when Holdfast runs all daemons.
func (t *Takeover) Start(ctx context.Context) error {
	err := t.request(ctx, state.Start, func() error {
		if t.Request == state.Back && t.Status.Reached {
			return fault.New(fault.Precondition,
				"Rook's daemons run again: complete that with `kubectl holdfast takeover back`, and then check again")
		}
		return t.CheckNotFinished()
	})
	if err != nil {
		return err
	}
	return t.run(ctx,
		step{"protecting Rook's objects from deletion", t.installPolicies},
		step{"stopping Rook's operator", t.stopRook},
		step{"creating Holdfast's resources", func(ctx context.Context) error { return t.createAll(ctx, daemonKinds...) }},
		step{"replacing the daemons", t.follow},
	)
}

// CheckNotFinished returns an error if the take-over can no longer be undone.
func (t *Takeover) CheckNotFinished() error {
	if t.Request == state.Finish {
		return fault.New(fault.Precondition, "`kubectl holdfast takeover finish` has made the take-over final; repeat it if it was interrupted")
	}
	return nil
}

func (t *Takeover) scaleRook(ctx context.Context, replicas int) error {
	client, target := t.in(t.Plan.Operator.Namespace), "deployment/"+t.Plan.Operator.Name
	if exists, err := client.Exists(ctx, target); err != nil || !exists && replicas == 0 {
		return err
	}
	return client.Patch(ctx, target, fields{"spec": fields{"replicas": replicas}})
}

func (t *Takeover) stopRook(ctx context.Context) error {
	if err := t.scaleRook(ctx, 0); err != nil {
		return err
	}
	return await(ctx, func() error {
		pods, err := list[item](ctx, t.in(t.Plan.Operator.Namespace), "pods", "--selector=app=rook-ceph-operator",
			"--field-selector=status.phase!=Failed,status.phase!=Succeeded")
		if err == nil && len(pods) > 0 {
			err = fault.New(fault.Busy, "the pod %s still exists", pods[0].Metadata.Name)
		}
		return err
	})
}

// Back returns the daemons to Rook, removes everything that the take-over has created, and starts Rook's operator.
func (t *Takeover) Back(ctx context.Context) error {
	if err := t.request(ctx, state.Back, t.CheckNotFinished); err != nil {
		return err
	}
	return t.run(ctx,
		step{"returning the daemons", t.awaitReturn},
		step{"removing the policies", func(ctx context.Context) error {
			return t.removePolicies(ctx, policyOperator, policyShared, policyCephCSI, policyHold)
		}},
		step{"removing Holdfast's resources", t.removeResources},
		step{"starting Rook's operator", t.startRook},
		step{"removing the saved objects", func(ctx context.Context) error {
			if err := t.client.Delete(ctx, "configmaps", "--selector="+state.Label+"=daemon"); err != nil {
				return err
			}
			return t.client.Delete(ctx, stateTarget)
		}},
	)
}

// awaitReturn needs no operator if the start was interrupted before it created the CephCluster.
func (t *Takeover) awaitReturn(ctx context.Context) error {
	if t.Status.Reached {
		return nil
	}
	hasCluster, err := t.client.Exists(ctx, "cephclusters.holdfast.io/"+state.ClusterName)
	if err != nil {
		return err
	}
	if !hasCluster && t.entries[state.KeySaved] == "" {
		return t.client.Patch(ctx, stateTarget, fields{"data": fields{state.KeyStatus: `{"reached":true}`}})
	}
	if err := t.createAll(ctx, "CephCluster"); err != nil {
		return err
	}
	return t.follow(ctx)
}

func (t *Takeover) removeResources(ctx context.Context) error {
	var targets []string
	for _, o := range t.planned(daemonKinds...) {
		targets = append(targets, fmt.Sprintf("%s.holdfast.io/%s", o["kind"], check.NameOf(o)))
	}
	if err := t.client.Delete(ctx, targets...); err != nil {
		return err
	}
	for _, target := range []string{"secret/" + check.OwnIdentity, "configmap/" + check.OwnMonitorList} {
		exists, err := t.client.Exists(ctx, target)
		if err == nil && exists { // the check has found neither, so the take-over has created it
			err = t.client.Patch(ctx, target, fields{"metadata": fields{"finalizers": nil, "annotations": fields{"holdfast.io/delete": "yes"}}})
		}
		if err == nil {
			err = t.client.Delete(ctx, target)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startRook scales down first, because a ReplicaSet whose pods the policy has refused waits for minutes before it tries again.
func (t *Takeover) startRook(ctx context.Context) error {
	client, target := t.in(t.Plan.Operator.Namespace), "deployment/"+t.Plan.Operator.Name
	if exists, err := client.Exists(ctx, target); err != nil || !exists {
		return cmp.Or(err, fault.New(fault.Precondition, "its Deployment is missing: install Rook's operator again, and repeat this command"))
	}
	if err := t.scaleRook(ctx, 0); err != nil {
		return err
	}
	if err := t.scaleRook(ctx, 1); err != nil {
		return err
	}
	_, err := client.Run(ctx, nil, "rollout", "status", target)
	return err
}
