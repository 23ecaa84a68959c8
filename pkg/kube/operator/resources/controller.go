// Package resources reconciles the resources that describe something inside a Ceph cluster: pools, file systems, users and buckets.
package resources

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// Controller has what the controllers of all kinds share.
type Controller struct {
	client.Client
	Namespace string
	Dialer    ceph.Dialer
	Runner    command.Runner
	Log       *slog.Logger
	Observer  *observe.Observer
	Jobs      *observe.Jobs
	Workloads *workloads.Controller
	Problems  *workloads.PodProblems

	// Objects returns the builder of a cluster's Kubernetes objects.
	Objects func(cluster *v1alpha1.CephCluster, fsid string) pods.Cluster
	// CountAgentNodes counts the nodes on which a spec selects disks.
	CountAgentNodes func(context.Context, v1alpha1.CephClusterSpec) (int, error)
	// PrepareForPools performs the steps that must precede the creation of the first pool.
	PrepareForPools func(context.Context, *Connection) error
	// PlacementProgress describes the active placement plan, or returns "".
	PlacementProgress func(ctx context.Context, id identity.Identity, monitors []daemon.Monitor, namespace string) (string, error)
	// EditClusterMap replaces the cluster map of the CSI services with the result of a function.
	EditClusterMap func(ctx context.Context, namespace string, edit func(*corev1.ConfigMap) ([]byte, error)) error
	// IsKeyRenewed reports whether a daemon has had its key renewed, or is about to.
	IsKeyRenewed func(*appsv1.Deployment) bool

	// capsMu serializes updates of the CSI users' capabilities, which depend on all file systems and pools.
	capsMu   sync.Mutex
	revokeMu sync.Mutex // limits the tool's memory use when many users are deleted at once
	// cleanupStarted has the time of this operator's first cleanup attempt, by UID.
	cleanupStarted sync.Map
}

// SetUp adds the controllers of all kinds. Each reconcile asks for the Controller of the present CephCluster.
func SetUp(manager ctrl.Manager, current func() *Controller) error {
	return errors.Join(
		setUp(manager, current, Filesystems), setUp(manager, current, BlockPools), setUp(manager, current, VolumeGroups),
		setUp(manager, current, CephClients), setUp(manager, current, ObjectStores), setUp(manager, current, ObjectStoreUsers),
		setUp(manager, current, BucketClaims))
}
