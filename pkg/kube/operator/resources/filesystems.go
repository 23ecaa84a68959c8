package resources

import (
	"context"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// Filesystems reconciles CephFilesystems.
func Filesystems(c *Controller) *Reconciler[*v1alpha1.CephFilesystem] {
	return &Reconciler[*v1alpha1.CephFilesystem]{
		Controller: c, Kind: "CephFilesystem", HasDaemons: true, quickStart: true,
		NewObject: func() *v1alpha1.CephFilesystem { return &v1alpha1.CephFilesystem{} },
		newList:   func() client.ObjectList { return &v1alpha1.CephFilesystemList{} },
		Ensure:    c.EnsureFilesystem,
	}
}

// EnsureFilesystem creates a file system's pools, the file system, its metadata servers and the subvolume group for volumes.
func (c *Controller) EnsureFilesystem(ctx context.Context, s *Connection, fs *v1alpha1.CephFilesystem) error {
	if err := c.PrepareForPools(ctx, s); err != nil {
		return err
	}
	now, err := admin.FindFilesystem(ctx, s, fs.Name)
	if err != nil {
		return err
	}
	if now == nil || !now.IsJoinable() { // a recovery may be unfinished
		if err := EnsureFilesystemPools(ctx, s, fs); err != nil && !errors.As(err, new(*PendingChange)) {
			return err
		}
	}
	wanted := fs.Spec.MetadataServer.ActiveCount
	step, err := c.planMetadataServers(ctx, s.Builder, fs, now)
	if err != nil {
		return err
	}
	if err := c.startMetadataServers(ctx, s, fs, step); err != nil {
		return err
	}
	var limited error // the file system still works with the ranks that it has
	if now != nil {
		if limited = admin.EnsureRanks(ctx, s, now, step.ranks.Active, step.ranks.Replay); limited != nil &&
			!errors.Is(limited, admin.ErrForgottenRank) && !errors.Is(limited, admin.ErrRanksWait) {
			return limited
		}
	}
	if err := c.EnsureCSIUsers(ctx, s); err != nil {
		return err
	}
	active := 0
	if now != nil {
		active = now.Active()
		if err := c.guardFilesystem(ctx, s, fs, now); err != nil {
			return err
		}
	}
	fs.Status.Active = fmt.Sprintf("%d/%d", active, wanted)
	if limited != nil {
		return limited
	}
	if active < wanted {
		reason := c.Problems.Explain(ctx, "mds."+fs.Name+"-")
		if step.ranks.Active < wanted {
			reason = ": the remaining metadata servers become active once all metadata servers have restarted with the same image"
		}
		return conditions.WithReason(v1alpha1.ReasonDaemonsStarting,
			fault.New(fault.Precondition, "%d of %d metadata servers are active%s", active, wanted, reason))
	}
	if err := admin.ExpectStandbys(ctx, s, now, ranksOf(fs)); err != nil {
		return fmt.Errorf("set the number of standbys: %w", err)
	}
	if err := admin.EnsureCSIGroup(ctx, s, fs.Name); err != nil {
		return err
	}
	return EnsureFilesystemPools(ctx, s, fs)
}

func ranksOf(fs *v1alpha1.CephFilesystem) admin.Ranks {
	return admin.Ranks{Active: fs.Spec.MetadataServer.ActiveCount, Replay: fs.Spec.MetadataServer.ActiveStandby}
}

// guardFilesystem protects a CephFilesystem from deletion while it has volumes.
func (c *Controller) guardFilesystem(ctx context.Context, s *Connection, fs *v1alpha1.CephFilesystem, now *commands.Filesystem) error {
	holds, err := observe.DescribeVolumes(ctx, c.Client, c.Namespace, s.Builder.FSID, func(h volumeid.Handle) bool {
		return h.Driver == storage.CephFS && h.Pool == now.ID
	})
	if err != nil {
		return err
	}
	return workloads.SetDeletionGuard(ctx, c.Client, fs.DeepCopy(), holds)
}

// startMetadataServers runs the active servers and the standbys, all assigned to this file system.
func (c *Controller) startMetadataServers(ctx context.Context, s *Connection, fs *v1alpha1.CephFilesystem, step mdsStep) error {
	objects, wanted := workloads.MetadataServersOf(s.Builder, fs), map[string]bool{}
	for _, id := range ranksOf(fs).ServerIDs(fs.Name) {
		r := config.Ref{Kind: config.MDS, ID: id}
		wanted[objects.ObjectName(r)] = true
		server, err := admin.EnsureMDS(ctx, s, r, fs.Name)
		if err != nil {
			return err
		}
		if err := c.Workloads.ApplyObject(ctx, objects.Keyring(r,
			config.EncodeKeyring(config.Entity{Name: server.Name, Key: server.Key}))); err != nil {
			return err
		}
		if err := c.applyMDS(ctx, objects.MetadataServer(r.ID), step); err != nil {
			return err
		}
	}
	return c.removeExtraMetadataServers(ctx, fs, wanted)
}

// removeExtraMetadataServers deletes the Deployments of servers that are no longer needed.
func (c *Controller) removeExtraMetadataServers(ctx context.Context, fs *v1alpha1.CephFilesystem, wanted map[string]bool) error {
	var list appsv1.DeploymentList
	if err := c.List(ctx, &list, client.InNamespace(fs.Namespace), client.MatchingLabels{pods.LabelKind: string(config.MDS)}); err != nil {
		return fmt.Errorf("list the metadata servers: %w", err)
	}
	for i := range list.Items {
		d := &list.Items[i]
		if !metav1.IsControlledBy(d, fs) || wanted[d.Name] {
			continue
		}
		if err := c.Delete(ctx, d); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("end %s: %w", d.Name, err)
		}
	}
	return nil
}
