package observe

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// Takeover is the state of a take-over from Rook.
type Takeover struct {
	state.State

	ConfigMap *corev1.ConfigMap
}

// IsInProgress reports whether the operator must leave everything alone that Rook could not take back. t may be nil.
func (t *Takeover) IsInProgress() bool { return t != nil && !t.IsFinished() }

// TakeoverOf returns nil for a cluster that Rook has not created.
func TakeoverOf(ctx context.Context, api client.Reader, cluster client.ObjectKey) (*Takeover, error) {
	if cluster.Name != state.ClusterName {
		return nil, nil
	}
	t := &Takeover{ConfigMap: &corev1.ConfigMap{}}
	err := api.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: state.Name}, t.ConfigMap)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the state of the take-over from Rook: %w", err)
	}
	t.State, err = state.Parse(t.ConfigMap.Data)
	return t, err
}
