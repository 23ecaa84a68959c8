// Package workloads writes the operator's Kubernetes objects. It changes none of another program, and restarts a daemon only when Ceph
// can spare it.
package workloads

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// Controller writes a cluster's objects, and lets a daemon restart only when Ceph can spare it.
type Controller struct {
	client.Client
	Log      *slog.Logger
	Observer *observe.Observer
	Jobs     *observe.Jobs
	Keys     DaemonKeys

	Restarts restartLog
	Images   imageHolds
	applied  applyCache
}

// DaemonKeys renews the keys of daemons as they restart.
type DaemonKeys interface {
	// MarkPod adds the generation of its key to a daemon's pod.
	MarkPod(d, existing *appsv1.Deployment)
	// RenewBeforeRestart is called just before a changed Deployment is applied.
	RenewBeforeRestart(ctx context.Context, api client.Client, d *appsv1.Deployment, tryApply func() error) error
}

// applyCache records the last applied state of each object, so that the request can be skipped if neither the desired nor the live object
// has changed.
type applyCache struct {
	mu   sync.Mutex
	last map[string]appliedRecord
}

type appliedRecord struct {
	wanted [sha256.Size]byte
	is     string // the object's version after the apply
}

// ApplyObject applies an object server-side. Fields that others have set are kept.
func (c *Controller) ApplyObject(ctx context.Context, object client.Object) error {
	what := object.GetObjectKind().GroupVersionKind().Kind + " " + object.GetName()
	if err := c.checkOwnershipOnce(ctx, what, object); err != nil {
		return err
	}
	if err := c.FitToNode(ctx, object); err != nil {
		return err
	}
	if err := c.followMonitors(ctx, object); err != nil {
		return err
	}
	if held, err := c.holdsAgent(ctx, object); err != nil || held {
		return err
	}
	// The web page and the servers of Shares may restart at any time: no data depends on them.
	if d, ok := object.(*appsv1.Deployment); ok && d.Labels[pods.LabelUI] == "" && d.Labels[pods.LabelShare] == "" {
		if waits, err := c.mustPostpone(ctx, d); err != nil || waits {
			return err
		}
	}
	data, err := json.Marshal(object)
	if err != nil {
		return fmt.Errorf("encode %s: %w", what, err)
	}
	now := appliedRecord{wanted: sha256.Sum256(data)}
	if now.is, err = c.currentVersion(ctx, object); err != nil {
		return err
	}
	c.applied.mu.Lock()
	same := now.is != "" && c.applied.last[what] == now
	c.applied.mu.Unlock()
	if same {
		return nil
	}
	if d, ok := object.(*appsv1.Deployment); ok {
		tryApply := func() error {
			_, err := c.send(ctx, what, d, client.DryRunAll)
			return err
		}
		if err := c.Keys.RenewBeforeRestart(ctx, c.Client, d, tryApply); err != nil {
			return err
		}
	}
	created, err := c.send(ctx, what, object)
	if err != nil {
		return err
	}
	now.is = versionOf(created)
	c.applied.mu.Lock()
	defer c.applied.mu.Unlock()
	if c.applied.last == nil {
		c.applied.last = map[string]appliedRecord{}
	}
	c.applied.last[what] = now
	return nil
}

// checkOwnershipOnce skips the request to the API server if the cache has the object with the operator's label, or if the operator has
// already written an object of a kind that it does not watch.
func (c *Controller) checkOwnershipOnce(ctx context.Context, what string, object client.Object) error {
	c.applied.mu.Lock()
	_, isKnown := c.applied.last[what]
	c.applied.mu.Unlock()
	if cached := emptyIfWatched(object); cached != nil {
		isKnown = c.Get(ctx, client.ObjectKeyFromObject(object), cached) == nil && IsOwn(cached)
	}
	if isKnown {
		return nil
	}
	return CheckOwnership(ctx, c.Client, object)
}

// send makes the request of ApplyObject, and returns the resulting object.
func (c *Controller) send(
	ctx context.Context, what string, object client.Object, options ...client.ApplyOption,
) (client.Object, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", what, err)
	}
	delete(fields, "status")
	created := &unstructured.Unstructured{Object: fields}
	err = c.Apply(ctx, client.ApplyConfigurationFromUnstructured(created), append(options, FieldOwner, client.ForceOwnership)...)
	if d, ok := object.(*appsv1.Deployment); ok {
		c.Restarts.recordRejection(d, err)
	}
	if err != nil {
		return nil, fmt.Errorf("apply %s: %w", what, err)
	}
	return created, nil
}

// emptyIfWatched returns an empty object of the same kind, or nil if the operator does not watch that kind.
func emptyIfWatched(object client.Object) client.Object {
	switch object.(type) {
	case *appsv1.Deployment:
		return &appsv1.Deployment{}
	case *appsv1.DaemonSet:
		return &appsv1.DaemonSet{}
	case *corev1.Service:
		return &corev1.Service{}
	}
	return nil
}

// currentVersion returns the cached version of an object. It is "" if the object does not exist, or if the operator does not watch its
// kind.
func (c *Controller) currentVersion(ctx context.Context, object client.Object) (string, error) {
	now := emptyIfWatched(object)
	if now == nil {
		return "", nil
	}
	err := c.Get(ctx, client.ObjectKeyFromObject(object), now)
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read %s: %w", object.GetName(), err)
	}
	return versionOf(now), nil
}

// versionOf returns a value that changes when an object's spec changes. For kinds without a generation it also changes with the status.
func versionOf(object client.Object) string {
	if generation := object.GetGeneration(); generation > 0 {
		return fmt.Sprint(object.GetUID(), " ", generation)
	}
	return object.GetResourceVersion()
}
