package csiclient

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

var (
	// ErrAttachedElsewhere is part of the error of Mount if another node's attachment excludes this one.
	ErrAttachedElsewhere = errors.New("attached on another machine")
	// ErrTaken is part of the error of Restore if the volume was unpublished from this machine while it was mounted.
	ErrTaken = errors.New("taken from this machine")
)

// OtherNodes returns the IDs of the nodes that the volume is published to, except for this one.
func (c *Client) OtherNodes(ctx context.Context, v Volume) ([]string, error) {
	info, err := c.node(v.Driver).NodeGetInfo(ctx, &csi.NodeGetInfoRequest{})
	if err != nil {
		return nil, wrapRPCError("read the node's id", err)
	}
	return without(v.Nodes, info.GetNodeId()), nil
}

// CheckPublished returns an error with ErrTaken if the volume is no longer published to this machine, and one with ErrDeleted or
// ErrReplaced if it no longer exists.
func (c *Client) CheckPublished(ctx context.Context, v Volume) error {
	current, err := c.findRemembered(ctx, v)
	if err != nil {
		return err
	}
	return c.requirePublishedHere(ctx, current)
}

func without(nodes []string, node string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return n == node })
}

// OtherMachines names the machines other than the given one that have the volume attached.
func (v Volume) OtherMachines(machine string) []string {
	return slices.DeleteFunc(MachineNames(v.Nodes...), func(name string) bool { return name == machine })
}

// MachineNames returns the names of the machines that have these node IDs. A node ID is a prefix, a colon and the name.
func MachineNames(nodes ...string) []string {
	names := slices.Clone(nodes)
	for i, node := range nodes {
		if _, name, found := strings.Cut(node, ":"); found {
			names[i] = name
		}
	}
	return names
}

// PublishTo publishes a file system volume to a user that does not mount it through a node service, so that the volume counts as in use.
// It returns the volume's path if that differs from the path in its context.
func (c *Client) PublishTo(ctx context.Context, v Volume, node storage.NodeID) (moved string, err error) {
	published, err := c.controller(v.Driver).ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{
		VolumeId: v.ID, NodeId: string(node), VolumeCapability: capability(v.Driver, false, "", false), VolumeContext: v.Context,
		Secrets: c.secrets["ControllerPublishVolumeSecret"],
	})
	return published.GetPublishContext()[volumeid.PublishPath], wrapRPCError("publish volume "+v.Name, err)
}
