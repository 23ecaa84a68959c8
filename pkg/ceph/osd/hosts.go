package osd

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// HostsPrefix is the prefix of the config keys that record the node of each containerized OSD. HostsPrefix + "3" has the name of the node
// with the disk of osd.3.
const HostsPrefix = "holdfast/osd-node/"

// BucketsPrefix is followed by the name of a node whose host bucket in the CRUSH map has another name. The key has that name.
const BucketsPrefix = HostsPrefix + "bucket/"

// LeftPrefix is the prefix of the config keys that list each node's unused disks. The key LeftPrefix + "n1" holds the []Left of node n1.
const LeftPrefix = "holdfast/node-disks/"

// Left describes a disk that does not automatically become an OSD, and gives the reason.
type Left struct {
	Disk   string `json:"disk"`
	Size   string `json:"size"`
	Serial string `json:"serial,omitempty"`
	Why    string `json:"why"`
	// Mounted is true if the node itself uses the disk, so no OSD is expected on it.
	Mounted bool `json:"mounted,omitempty"`
	// Pending is set if the disk is becoming an OSD now.
	Pending bool `json:"pending,omitempty"`
	// Unselected is true if the disk is suitable but not selected. In that case, ID is set.
	Unselected bool           `json:"unselected,omitempty"`
	ID         storage.DiskID `json:"id,omitempty"`
	// NeedsApproval is true if the disk matches the selection but is still unselected, because it must be selected explicitly by name.
	NeedsApproval bool `json:"needs_approval,omitempty"`
}

// TellLeft records this node's unused disks in the cluster.
func (n *Env) TellLeft(ctx context.Context, left []Left) error {
	data, err := json.Marshal(left)
	if err != nil {
		return fmt.Errorf("encode disks: %w", err)
	}
	return commands.ConfigKeySet(ctx, n.Cluster, LeftPrefix+n.Host, string(data))
}

// recordHost records an OSD's node in the cluster, before its daemon has started.
func (n *Env) recordHost(ctx context.Context, id int) error {
	if n.Host == "" {
		return nil
	}
	bucket, err := n.CrushHost()
	if err == nil && bucket != n.Host {
		err = commands.ConfigKeySet(ctx, n.Cluster, BucketsPrefix+n.Host, bucket)
	}
	if err != nil {
		return err
	}
	return commands.ConfigKeySet(ctx, n.Cluster, HostsPrefix+strconv.Itoa(id), n.Host)
}
