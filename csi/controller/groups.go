package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// GroupSnapshots implements csi.GroupControllerServer: snapshots of several volumes at one point in time.
type GroupSnapshots struct {
	csi.UnimplementedGroupControllerServer
	*catalog
	cleaner *Cleaner
}

var _ csi.GroupControllerServer = (*GroupSnapshots)(nil)

// capabilityTimeout is the timeout for querying the clusters' capabilities.
const capabilityTimeout = 10 * time.Second

// Possible reports whether any cluster in the cluster map supports group snapshots. A cluster that does not respond is assumed to support
// them.
func (g *GroupSnapshots) Possible(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, capabilityTimeout)
	defer cancel()
	clusters, err := g.Clusters.Clusters()
	if err != nil {
		return true
	}
	return slices.ContainsFunc(clusters, func(c clustermap.Cluster) bool {
		site, err := g.connect(ctx, c.ID, nil)
		if err == nil {
			err = g.Backend.CanSnapshotTogether(ctx, site)
		}
		return !errors.Is(err, fault.Unsupported)
	})
}

// GroupControllerGetCapabilities announces group snapshots if a cluster supports them.
func (g *GroupSnapshots) GroupControllerGetCapabilities(
	ctx context.Context, _ *csi.GroupControllerGetCapabilitiesRequest,
) (*csi.GroupControllerGetCapabilitiesResponse, error) {
	response := &csi.GroupControllerGetCapabilitiesResponse{}
	if g.Possible(ctx) {
		response.Capabilities = []*csi.GroupControllerServiceCapability{{Type: &csi.GroupControllerServiceCapability_Rpc{
			Rpc: &csi.GroupControllerServiceCapability_RPC{Type: csi.GroupControllerServiceCapability_RPC_CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT},
		}}}
	}
	return response, nil
}

// groupRecords holds a group's record and the records of its members.
type groupRecords struct {
	group   *record.Record
	members []*record.Record
}

// CreateVolumeGroupSnapshot takes snapshots of all volumes at one point in time, or returns the existing ones.
func (g *GroupSnapshots) CreateVolumeGroupSnapshot(
	ctx context.Context, request *csi.CreateVolumeGroupSnapshotRequest,
) (*csi.CreateVolumeGroupSnapshotResponse, error) {
	fresh, cluster, err := g.freshGroup(request)
	if err != nil {
		return nil, err
	}
	key := volumeid.Hash(fresh.Driver, fresh.Kind, fresh.Name)
	taken, err := keylock.Do(ctx, g.flights, key, func(ctx context.Context) (groupRecords, error) {
		site, err := g.connect(ctx, cluster, request.GetSecrets())
		if err != nil {
			return groupRecords{}, err
		}
		return g.takeGroup(ctx, site, key, fresh)
	})
	if err != nil {
		return nil, err
	}
	return &csi.CreateVolumeGroupSnapshotResponse{GroupSnapshot: groupSnapshotOf(taken, cluster)}, nil
}

// freshGroup validates the request. It returns a new record for the requested group, and the cluster that the group's volumes are in.
func (g *GroupSnapshots) freshGroup(request *csi.CreateVolumeGroupSnapshotRequest) (*record.Record, storage.ClusterID, error) {
	if err := checkName(request.GetName()); err != nil {
		return nil, "", err
	}
	if len(request.GetSourceVolumeIds()) == 0 {
		return nil, "", fault.New(fault.Invalid, "source_volume_ids is empty: specify at least one volume")
	}
	volumes, err := g.distinct(request.GetSourceVolumeIds())
	if err != nil {
		return nil, "", err
	}
	first := volumes[0]
	var members []record.Member
	for _, h := range volumes {
		if h.Cluster != first.Cluster {
			return nil, "", fault.New(fault.Precondition,
				"the volumes are in different clusters, %s and %s: all volumes of a group snapshot must be in the same cluster",
				first.Cluster, h.Cluster)
		}
		members = append(members, record.Member{Volume: h.String()})
	}
	parameters, owner, err := snapshotParameters(request.GetParameters(), first.Cluster)
	if err != nil {
		return nil, "", err
	}
	return &record.Record{
		Version: 1, Kind: record.KindGroup, Driver: g.Backend.Driver(), Name: request.GetName(),
		Incarnation: newIncarnation(), State: record.Creating, PoolID: first.Pool,
		Parameters: parameters, Owner: owner, Created: g.Now().UTC(), Members: members,
	}, first.Cluster, nil
}

// distinct returns one handle per volume, sorted by record key, which is the order in which leases must be taken. Sorting by ID would not
// work, because a ceph-csi volume has a different ID for each alias of its cluster.
func (g *GroupSnapshots) distinct(ids []string) ([]volumeid.Handle, error) {
	var volumes []volumeid.Handle
	for _, id := range ids {
		h, err := g.handle(id)
		if err != nil {
			return nil, err
		}
		volumes = append(volumes, h)
	}
	slices.SortFunc(volumes, func(a, b volumeid.Handle) int {
		return cmp.Or(strings.Compare(a.NameHash, b.NameHash), strings.Compare(a.String(), b.String()))
	})
	return slices.CompactFunc(volumes, func(a, b volumeid.Handle) bool {
		return a.NameHash == b.NameHash && a.Incarnation == b.Incarnation && a.Cluster == b.Cluster
	}), nil
}

// groupSnapshotOf converts a group to CSI's type.
func groupSnapshotOf(taken groupRecords, cluster storage.ClusterID) *csi.VolumeGroupSnapshot {
	created := &csi.VolumeGroupSnapshot{
		GroupSnapshotId: taken.group.Handle(cluster).String(), CreationTime: timestamppb.New(taken.group.Created),
		ReadyToUse: taken.group.State == record.Ready,
	}
	for _, r := range taken.members {
		created.Snapshots = append(created.Snapshots, snapshotOf(r, cluster))
	}
	return created
}

// GetVolumeGroupSnapshot returns one group.
func (g *GroupSnapshots) GetVolumeGroupSnapshot(
	ctx context.Context, request *csi.GetVolumeGroupSnapshotRequest,
) (*csi.GetVolumeGroupSnapshotResponse, error) {
	h, err := g.handle(request.GetGroupSnapshotId())
	if err != nil {
		return nil, err
	}
	site, err := g.connect(ctx, h.Cluster, request.GetSecrets())
	if err != nil {
		return nil, err
	}
	group, err := g.groups(site).Read(ctx, h.NameHash)
	if err != nil {
		return nil, err
	}
	if err := checkHandle(group, h); err != nil {
		return nil, err
	}
	if group.State == record.Creating {
		return nil, fault.New(fault.NotFound, "group snapshot %s has not been taken yet", h)
	}
	if err := sameMembers(group, request.GetSnapshotIds()); err != nil {
		return nil, err
	}
	members, err := g.members(ctx, site, group)
	if err != nil {
		return nil, err
	}
	return &csi.GetVolumeGroupSnapshotResponse{GroupSnapshot: groupSnapshotOf(groupRecords{group, members}, h.Cluster)}, nil
}

// sameMembers returns an error if ids differs from the IDs of the group's snapshots. An empty list is accepted.
func sameMembers(group *record.Record, ids []string) error {
	var own []string
	for _, m := range group.Members {
		own = append(own, m.Snapshot)
	}
	given := slices.Compact(slices.Sorted(slices.Values(ids)))
	slices.Sort(own)
	if len(given) > 0 && !slices.Equal(own, given) {
		return fault.New(fault.Invalid, "group snapshot %q consists of the snapshots %v, but the request lists %v", group.Name, own, given)
	}
	return nil
}

// DeleteVolumeGroupSnapshot removes a group and its snapshots. It succeeds if the group does not exist. Volumes created from the snapshots
// survive.
func (g *GroupSnapshots) DeleteVolumeGroupSnapshot(
	ctx context.Context, request *csi.DeleteVolumeGroupSnapshotRequest,
) (*csi.DeleteVolumeGroupSnapshotResponse, error) {
	done := &csi.DeleteVolumeGroupSnapshotResponse{}
	h, err := g.handle(request.GetGroupSnapshotId())
	if errors.Is(err, fault.NotFound) {
		return done, nil
	}
	if err != nil {
		return nil, err
	}
	return keylock.Do(ctx, g.flights, h.NameHash, func(ctx context.Context) (*csi.DeleteVolumeGroupSnapshotResponse, error) {
		site, err := g.connect(ctx, h.Cluster, request.GetSecrets())
		if err != nil {
			return nil, err
		}
		work, held, err := g.groups(site).Hold(ctx, h.NameHash)
		if errors.Is(err, fault.NotFound) {
			return done, nil
		}
		if err != nil {
			return nil, err
		}
		defer held.Release(ctx)
		if checkHandle(held.Record, h) != nil {
			return done, nil
		}
		if err := sameMembers(held.Record, request.GetSnapshotIds()); err != nil {
			return nil, err
		}
		if err := g.cleaner.dropGroup(work, site, held); err != nil {
			return nil, held.Outcome(err)
		}
		g.log(held.Record).Info("group snapshot deleted", "snapshots", len(held.Record.Members))
		return done, nil
	})
}
