package failover

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// loss describes a lost node.
type loss struct {
	node       string
	waiting    []string // PVCs
	why        string   // they wait
	blocksFS   bool     // it has a CephFS client that others may wait for
	unread     error    // why the PVCs are unknown
	isMoving   bool
	isFailover bool // the cluster has it turned on
}

// mdsEviction is the time after which the MDS evicts a silent client itself (session_autoclose).
const mdsEviction = 5 * time.Minute

func (in *inspector) describeLoss(ctx context.Context, s *site, isFailover bool, n *corev1.Node, j decide.Judgement) loss {
	ctx, cancel := context.WithTimeout(ctx, reportsTimeout)
	defer cancel()
	l := loss{node: n.Name, isFailover: isFailover}
	t, err := readTenants(ctx, in.API, n.Name)
	if err != nil {
		l.unread = err
		return l
	}
	stored, _ := in.obstacle.Load(n.Name)
	obstacle, _ := stored.(string)
	isFenced := taintOf(n, v1alpha1.TaintFailover) != nil && obstacle == ""
	for _, v := range t.volumes {
		if slices.ContainsFunc(v.pods, func(p *pod) bool { return !isOfDaemonSet(p) }) {
			l.waiting = append(l.waiting, v.String())
		}
		l.blocksFS = l.blocksFS || v.driver == storage.CephFS && !isFenced && j.Silent > 0 && j.Silent < mdsEviction
	}
	switch {
	case len(l.waiting) == 0:
	case !l.isFailover:
		l.why = "failover is off"
	case obstacle != "":
		l.why = "the failover has failed, and is repeated: " + obstacle
	case j.Life == decide.Silent:
		l.why = j.Why
	case j.Life != decide.Dead:
		l.why = "Ceph has not confirmed that the node is dead"
	default:
		if l.why, err = in.whyPodsStay(ctx, s, n); err != nil {
			l.why = "the Events of their pods have the reason"
		}
		l.isMoving = l.why == ""
	}
	return l
}

// whyPodsStay gives the reason of the first pod that a failover leaves, or "".
func (in *inspector) whyPodsStay(ctx context.Context, s *site, n *corev1.Node) (string, error) {
	c, err := in.dial(ctx, s)
	if err != nil {
		return "", err
	}
	todo, _, err := in.readScope(ctx, c, n)
	var reasons []string
	for p, why := range todo.kept {
		if !isOfDaemonSet(p) {
			reasons = append(reasons, fmt.Sprintf("pod %s stays, because %s", p, why))
		}
	}
	if len(reasons) == 0 {
		return "", err
	}
	return slices.Min(reasons), err
}
