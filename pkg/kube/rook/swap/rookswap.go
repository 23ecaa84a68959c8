// Package swap replaces the daemons of a Rook cluster with Holdfast's, one at a time, and back.
//
// Invariants: each step is derived from the objects that exist, so the operator can be killed at any time, and the direction can change
// after any step. Until the take-over is finished, Ceph's settings change only as listed in saved.
package swap

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// Controller carries out the requests of `kubectl holdfast takeover`.
type Controller struct {
	client.Client
	Dialer       ceph.Dialer
	Runner       command.Runner
	Log          *slog.Logger
	Jobs         *observe.Jobs
	Observer     *observe.Observer
	Workloads    *workloads.Controller
	Problems     *workloads.PodProblems
	Certificates *identity.Issuer

	// Objects returns the builder of a cluster's Kubernetes objects.
	Objects func(cluster *v1alpha1.CephCluster, fsid string) pods.Cluster
	// CephVersion returns the version in the builder's image.
	CephVersion func(context.Context, pods.Cluster) (config.Version, error)
	// DevicesOf returns the loop devices that count as a node's disks, in tests.
	DevicesOf func(node string) []string
	// Gateways creates the Ceph user of a store's gateways, and returns their objects.
	Gateways func(context.Context, ceph.Cluster, pods.Cluster, identity.Identity, *v1alpha1.CephObjectStore) (workloads.Gateways, error)
	// KeepKeys records that the daemons' keys already have the generation that the spec names.
	KeepKeys func(context.Context, *v1alpha1.CephCluster, identity.Identity) error
	// EditClusterMap replaces the cluster map of the CSI services with the result of a function.
	EditClusterMap func(ctx context.Context, namespace string, edit func(*corev1.ConfigMap) ([]byte, error)) error
}

const (
	stepInterval = 2 * time.Second
	stepTimeout  = 2 * time.Minute
	// dialTimeout is short, because `takeover back` must also proceed without a quorum.
	dialTimeout = 10 * time.Second
)

// Advance works on the current request in the background, until it has been carried out.
func (c *Controller) Advance(name client.ObjectKey, t *observe.Takeover) {
	_ = c.Jobs.Do("take-over", t.ConfigMap.ResourceVersion, func(ctx context.Context) error {
		var timer conditionTimer
		return wait.Until(ctx, stepInterval, func() (bool, error) {
			done, err := c.step(ctx, name, &timer)
			if err != nil && !apierrors.IsConflict(err) {
				c.Log.Warn("cannot report the progress of the take-over", logging.KeyError, err)
			}
			return done && err == nil, nil
		})
	}, func() { c.Observer.Notify(c.Jobs.Lifetime, name) })
}

// step returns an error only if it cannot report its result in the status.
func (c *Controller) step(ctx context.Context, name client.ObjectKey, timer *conditionTimer) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	s := &step{Controller: c, cluster: &v1alpha1.CephCluster{}, timer: timer}
	if s.Takeover, err = observe.TakeoverOf(ctx, c.Client, name); err != nil || !s.IsInProgress() {
		return true, err
	}
	if err := c.Get(ctx, name, s.cluster); err != nil || s.Request == state.Back && s.State.Status.Reached {
		return true, client.IgnoreNotFound(err)
	}
	timer.next()
	status := s.State.Status
	if status.Message, err = s.run(ctx); apierrors.IsConflict(err) {
		return false, err
	} else if err != nil {
		status.Message = err.Error()
	}
	status.Reached = status.Message == ""
	if s.view != nil {
		status.Swapped, status.CanFinish = s.view.countSwapped(s.Plan.Daemons), s.canFinish()
	}
	if status == s.State.Status {
		return status.Reached, nil
	}
	c.Log.Info("take-over from Rook", "request", s.Request, "swapped", status.Swapped, "waits", status.Message)
	return status.Reached, s.store(ctx, state.KeyStatus, status)
}

// step reads the cluster once, and stops at most one daemon.
type step struct {
	*Controller
	*observe.Takeover

	cluster *v1alpha1.CephCluster
	timer   *conditionTimer
	saved   saved
	objects pods.Cluster
	id      identity.Identity
	view    *view
	// ceph is nil while the monitors do not respond.
	ceph ceph.Cluster
}

// run returns what the request is waiting for, or "" if it has been carried out.
func (s *step) run(ctx context.Context) (waitsFor string, err error) {
	if err := s.load(ctx); err != nil {
		return "", err
	}
	if s.Request == state.Back {
		return s.goBack(ctx)
	}
	if !s.saved.IsAdmitted {
		if waitsFor, err := s.prepare(ctx); err != nil || waitsFor != "" {
			return waitsFor, err
		}
	}
	if err := s.runAgents(ctx); err != nil {
		return "", err
	}
	if s.Request == state.Finish && s.canFinish() && s.ceph != nil {
		return "", s.finish(ctx)
	}
	if waitsFor, err = s.swap(ctx); err != nil || waitsFor != "" || s.saved.HasWorked {
		return waitsFor, err
	}
	s.saved.HasWorked = true
	return "all daemons work", s.store(ctx, state.KeySaved, s.saved)
}

// canFinish does not require that all daemons work now: only after the end can the operator replace those of a dead node.
func (s *step) canFinish() bool {
	return s.saved.HasWorked && s.view.countSwapped(s.Plan.Daemons) == len(s.Plan.Daemons)
}

func (s *step) load(ctx context.Context) (err error) {
	if text := s.ConfigMap.Data[state.KeySaved]; text != "" {
		if err := json.Unmarshal([]byte(text), &s.saved); err != nil {
			return fmt.Errorf("read the ConfigMap %s: %w", state.Name, err)
		}
	}
	s.objects = s.Objects(s.cluster, s.Plan.FSID)
	s.objects.Image = cmp.Or(s.saved.Image, s.objects.Image)
	if s.saved.IsAdmitted {
		if s.id, err = identity.Read(ctx, s.Client, client.ObjectKeyFromObject(s.cluster), s.Plan.FSID); err != nil {
			return err
		}
	}
	if s.view, err = readKubernetes(ctx, s.Client, s.cluster.Namespace); err != nil {
		return err
	}
	if err := s.view.readNodes(ctx, s.Client, s.Plan.Daemons); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	reached, err := s.dial(limited)
	if err == nil {
		err = s.view.readCeph(limited, reached)
	}
	s.view.cephErr = err
	if err == nil {
		s.ceph = reached
	}
	return nil
}

// dial uses Rook's Secret, which exists before Holdfast's identity does.
func (s *step) dial(ctx context.Context) (ceph.Cluster, error) {
	keys, err := s.rookKeys(ctx)
	if err != nil {
		return nil, err
	}
	return s.Dialer.Dial(ctx, ceph.Endpoint{ID: storage.ClusterID(s.Plan.FSID), Monitors: s.monitorList().Endpoints()},
		ceph.Credentials{User: "admin", Key: storage.NewSecret(keys[config.Admin])})
}

// store fails with a conflict if the request has changed since the step began.
func (s *step) store(ctx context.Context, key string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	before := s.ConfigMap.DeepCopy()
	s.ConfigMap.Data[key] = string(text)
	if err := s.Patch(ctx, s.ConfigMap, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		s.ConfigMap = before
		return fmt.Errorf("write the ConfigMap %s: %w", state.Name, err)
	}
	return nil
}

// conditionTimer measures how long a condition has held in consecutive steps.
type conditionTimer struct {
	previous, current string
	since             time.Time
}

func (t *conditionTimer) next() { t.previous, t.current = t.current, "" }

func (t *conditionTimer) hasLasted(condition string, d time.Duration) bool {
	t.current = condition
	if t.previous != condition {
		t.since = time.Now()
	}
	return time.Since(t.since) >= d
}
