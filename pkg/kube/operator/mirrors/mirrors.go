// Package mirrors runs package mirror in the leading operator. It reconciles MirrorPeers, and does the mirrors' part of VolumeProtections
// and VolumeRestores.
//
// Invariant: a tenant's object reaches only the mirrors whose claim is in its namespace.
//
// A cluster that has never had a peer pays only for a list of the MirrorPeers now and then.
package mirrors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
)

const (
	idleInterval = 20 * time.Second
	passInterval = 5 * time.Second
	passTimeout  = time.Minute
)

// Cluster is the operator's Ceph cluster.
type Cluster struct {
	FSID     string
	Endpoint ceph.Endpoint
	Admin    ceph.Credentials
}

// Controller implements backups.Mirrors.
type Controller struct {
	// API must not be cached.
	API       client.Client
	Namespace string
	Pod       string // the operator's own
	Dialer    ceph.Dialer
	// FindCluster returns fault.Precondition if there is none.
	FindCluster func(context.Context) (Cluster, error)
	Log         *slog.Logger

	current atomic.Pointer[service]
	// isNeeded is set by a restore, because copies outlive their peers and their keys.
	isNeeded atomic.Bool
	// isUnused is set once it is known that the cluster has no mirrors.
	isUnused atomic.Bool
}

// service is the mirrors of one Ceph cluster.
type service struct {
	*Controller

	fsid     string
	mirrors  *mirror.Service
	commands mirror.Commands
	drivers  *drivers
	tasks    tasks
	// isKnown is set once the state has been read.
	isKnown atomic.Bool
	passes  int
	// unlocking limits the memory for deriving keys.
	unlocking sync.Mutex
}

// Run works until ctx is done.
func (c *Controller) Run(ctx context.Context) error {
	for pause := time.Duration(0); wait.For(ctx, pause); pause = idleInterval {
		isUsed, err := c.isUsed(ctx)
		var cluster Cluster
		if isUsed {
			cluster, err = c.FindCluster(ctx)
			c.reportToPeers(ctx, err)
		}
		if err == nil || errors.Is(err, fault.Precondition) {
			c.isUnused.Store(!isUsed || err != nil)
		}
		if err != nil {
			c.Log.Debug("the mirrors cannot start", logging.KeyError, err)
		} else if isUsed {
			c.serve(ctx, cluster.FSID)
		}
	}
	return nil
}

func (c *Controller) listPeers(ctx context.Context) ([]v1alpha1.MirrorPeer, error) {
	var list v1alpha1.MirrorPeerList
	if err := c.API.List(ctx, &list, client.InNamespace(c.Namespace)); err != nil {
		return nil, fmt.Errorf("list the MirrorPeers: %w", err)
	}
	return list.Items, nil
}

func (c *Controller) isUsed(ctx context.Context) (bool, error) {
	peers, err := c.listPeers(ctx)
	if conditions.IsNotInstalled(err) {
		return false, nil
	}
	if err != nil || len(peers) > 0 || c.isNeeded.Load() {
		return err == nil, err
	}
	err = c.API.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: keysSecret}, &corev1.Secret{})
	return err == nil, client.IgnoreNotFound(err)
}

// serve returns when the Ceph cluster has been deleted or replaced.
func (c *Controller) serve(ctx context.Context, fsid string) {
	ctx, stop := context.WithCancel(ctx)
	s := &service{Controller: c, fsid: fsid}
	s.drivers, s.tasks.lifetime = newDrivers(s), ctx
	s.mirrors = mirror.New(mirror.Config{
		Keys: keys{c}, Open: func(context.Context) (mirror.Controller, error) { return s.drivers, nil }, Place: s.place, IsKubernetes: true,
		Pods: pods{s}, FSID: fsid, Machine: "Kubernetes", Connect: s.connect, Ready: func() bool { return true },
		Schedule: func(storage.Driver, string) retention.Rule { return retention.Rule{} },
		Command:  func(words ...string) string { return "holdfast " + shell.Join(words...) }, Now: time.Now, Log: c.Log,
	})
	s.commands = s.mirrors.Commands()
	var running sync.WaitGroup
	running.Go(func() { s.mirrors.Run(ctx) })
	c.current.Store(s)
	for pause := time.Duration(0); wait.For(ctx, pause); pause = passInterval {
		if cluster, err := c.FindCluster(ctx); errors.Is(err, fault.Precondition) || err == nil && cluster.FSID != fsid {
			break
		}
		if err := s.pass(ctx); err != nil && ctx.Err() == nil {
			c.Log.Warn("cannot update the mirrors", logging.KeyError, err)
		}
	}
	c.current.Store(nil)
	stop()
	running.Wait()
	s.tasks.wait()
	s.drivers.wait()
}

func (s *service) cluster(ctx context.Context) (Cluster, error) {
	cluster, err := s.FindCluster(ctx)
	if err != nil || cluster.FSID != s.fsid {
		return cluster, fault.New(fault.Unavailable, "find the Ceph cluster: %v", cmp.Or(err, errors.New("it was replaced")))
	}
	return cluster, nil
}

func (s *service) connect(ctx context.Context) (ceph.Cluster, error) {
	cluster, err := s.cluster(ctx)
	if err != nil {
		return nil, err
	}
	return s.Dialer.Dial(ctx, cluster.Endpoint, cluster.Admin)
}

func (s *service) pass(outer context.Context) error {
	ctx, cancel := context.WithTimeout(outer, passTimeout)
	defer cancel()
	stored, err := s.mirrors.Overview(ctx) // before the list, so that a new peer is not removed
	if err != nil {
		s.reportToPeers(outer, err)
		return err
	}
	s.isKnown.Store(true)
	objects, err := s.listPeers(ctx)
	if err != nil {
		return err
	}
	for _, p := range stored.Peers { // an object that was deleted and created again has revoked its peer too
		if !slices.ContainsFunc(objects, func(object v1alpha1.MirrorPeer) bool { return string(object.UID) == p.Owner }) {
			_, err := s.commands.Remove(ctx, mirrorapi.PeerRequest{Name: p.Name})
			return err
		}
	}
	for _, object := range objects {
		err = errors.Join(err, s.reconcilePeer(ctx, &object, stored))
	}
	return errors.Join(err, s.stopUnprotected(ctx))
}

var errStarting = fault.New(fault.Unavailable,
	"the operator has not read the mirrors yet: it has just started, or its CephCluster is not ready")

// running returns nil, and no error, if the cluster has no mirrors.
func (c *Controller) running() (*service, error) {
	s := c.current.Load()
	if s == nil && !c.isUnused.Load() || s != nil && !s.isKnown.Load() {
		return nil, errStarting
	}
	return s, nil
}

// Status returns the last known mirrors, under the names of their claims. A new leader returns an error until it has read them.
func (c *Controller) Status() ([]statusapi.Mirror, []health.Check, error) {
	s, err := c.running()
	if s == nil {
		return nil, nil, err
	}
	rows, checks := s.mirrors.Status()
	return rows, checks, nil
}
