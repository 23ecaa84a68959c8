package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/request/capability"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// ControllerPublishVolume grants a node access to the volume, and records that. With a single-node access mode, only one node at a time has
// access.
func (s *Server) ControllerPublishVolume(
	ctx context.Context, request *csi.ControllerPublishVolumeRequest,
) (*csi.ControllerPublishVolumeResponse, error) {
	if request.GetNodeId() == "" {
		return nil, fault.New(fault.Invalid, "node id is missing")
	}
	if request.GetVolumeCapability() == nil {
		return nil, fault.New(fault.Invalid, "volume capability is missing")
	}
	h, err := s.handle(request.GetVolumeId())
	if err != nil {
		return nil, err
	}
	if err := capability.Check(s.Backend.Driver(), request.GetVolumeCapability()); err != nil {
		return nil, err
	}
	node := storage.NodeID(request.GetNodeId())
	if !strings.HasPrefix(string(node), fence.NodePrefix) {
		return nil, fault.New(fault.NotFound, "node %q does not exist: this driver's node IDs start with %q", node, fence.NodePrefix)
	}
	return edit(ctx, s.catalog, h, request.GetSecrets(),
		func(ctx context.Context, site clustermap.Site, held *record.Held) (*csi.ControllerPublishVolumeResponse, error) {
			mode := request.GetVolumeCapability().GetAccessMode().GetMode()
			wanted := record.Publication{Mode: capability.Name(mode), ReadOnly: request.GetReadonly(), Since: s.Now().UTC()}
			r := held.Record
			if err := cmp.Or(refuseStandby(r), volumeid.RefuseReplaced(r.Name, r.Context)); err != nil {
				return nil, err
			}
			block := request.GetVolumeCapability().GetBlock() != nil
			if r.Foreign != nil && len(r.Published) == 0 {
				r.Block = block // ceph-csi does not record the volume mode, so the first publication sets it
			}
			if block != r.Block {
				return nil, fault.New(fault.Invalid, "volume %q has a different volume mode (raw block: %v) than the request (raw block: %v): "+
					"check the claim's volumeMode or the --block flag", r.Name, r.Block, block)
			}
			if err := admit(r, node, mode, wanted); err != nil {
				return nil, err
			}
			if have, exists := r.Published[node]; exists {
				return s.republish(ctx, site, held, have), nil
			}
			if _, fenced := r.Fences[node]; fenced {
				// If the node has not confirmed the fence yet, the fence stays, and the node's stage call replaces the fenced clients with new ones.
				if _, err := s.Fencer.lift(ctx, site, held, node, h.String()); err != nil {
					return nil, err
				}
			}
			s.cancelRollback(ctx, site, held)
			if capability.SingleNode(mode) {
				s.enableLock(ctx, site, held)
			}
			nodes := maps.Clone(r.Published)
			if nodes == nil {
				nodes = map[storage.NodeID]record.Publication{}
			}
			nodes[node] = wanted
			moved := s.movedPath(ctx, site, r)
			r.MovedTo = cmp.Or(moved, r.MovedTo)
			r.SetPublished(nodes, wanted.Since)
			if err := held.Finish(ctx); err != nil {
				return nil, err
			}
			s.log(r).Info("volume published", logging.KeyNode, node)
			return publishContext(r, wanted, moved), nil
		})
}

// republish responds to a repeated publication. If the volume's path has changed, it records the new one, because the paths of snapshots
// are derived from it.
func (s *Server) republish(
	ctx context.Context, site clustermap.Site, held *record.Held, p record.Publication,
) *csi.ControllerPublishVolumeResponse {
	r := held.Record
	moved := s.movedPath(ctx, site, r)
	if moved != "" && moved != r.MovedTo {
		r.MovedTo = moved
		if err := held.Finish(ctx); err != nil {
			s.log(r).Warn("cannot record the volume's new path", logging.KeyError, err)
		}
	}
	return publishContext(r, p, moved)
}

// locateTimeout is how long a publication waits for the manager to report a volume's path.
const locateTimeout = 3 * time.Second

// movedPath returns the current path of a CephFS volume, or "" if the path has not changed. Nodes lack the caps to query the path
// themselves. If the manager does not respond, the node uses the original path.
func (s *Server) movedPath(ctx context.Context, site clustermap.Site, r *record.Record) string {
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	path, err := s.Backend.Locate(ctx, site, r)
	if err != nil {
		s.log(r).Warn("cannot look up the volume's current location; using its original location", logging.KeyError, err)
	}
	if err != nil || path == r.Context["subvolumePath"] {
		return ""
	}
	return path
}

// publishContext builds the publish context: the node's access, and the volume's path if it has moved.
func publishContext(r *record.Record, p record.Publication, moved string) *csi.ControllerPublishVolumeResponse {
	told := map[string]string{volumeid.PublishID: p.Since.UTC().Format(time.RFC3339Nano)}
	if p.ReadOnly {
		told[volumeid.PublishReadOnly] = "true"
	}
	if moved != "" {
		told[volumeid.PublishPath] = moved
	}
	if r.Foreign != nil {
		told[volumeid.PublishVolume] = volumeid.EncodePublished(r.Context)
	}
	return &csi.ControllerPublishVolumeResponse{PublishContext: told}
}

// admit returns an error unless the volume may be published to node.
func admit(r *record.Record, node storage.NodeID, mode capability.Mode, wanted record.Publication) error {
	if r.ReadOnly && !wanted.ReadOnly && !capability.ReadOnly(mode) {
		return fault.New(fault.Invalid, "volume %q is backed by a snapshot and is read-only: mount it read-only, or create a writable "+
			"volume from the snapshot (in a StorageClass, without %s)", r.Name, backingSnapshot)
	}
	for _, other := range slices.Sorted(maps.Keys(r.Published)) {
		have := r.Published[other]
		if other == node {
			if have.Mode != wanted.Mode || have.ReadOnly != wanted.ReadOnly {
				return fault.New(fault.Exists, "volume %q is published to %s as %s (read-only %v), but the request is for %s (read-only %v)",
					r.Name, node, have.Mode, have.ReadOnly, wanted.Mode, wanted.ReadOnly)
			}
			continue
		}
		haveMode := capability.Mode(csi.VolumeCapability_AccessMode_Mode_value[have.Mode])
		if capability.SingleNode(mode) || capability.SingleNode(haveMode) {
			return fault.New(fault.Precondition, "volume %q is published to %s as %s: it must be unpublished there before %s can use it%s",
				r.Name, other, have.Mode, node, unpublishAdvice(r, other))
		}
	}
	return nil
}

// unpublishAdvice returns advice for the case where Kubernetes has lost the VolumeAttachment and so will never unpublish the volume.
func unpublishAdvice(r *record.Record, node storage.NodeID) string {
	return fmt.Sprintf("; if that node cannot release the volume, run `holdfast volume unpublish %s %s`",
		shell.Quote(r.Name), shell.Quote(string(node)))
}

// Unpublish is the administrator's variant of ControllerUnpublishVolume. It uses the service's own credentials.
func (s *Server) Unpublish(ctx context.Context, id string, node storage.NodeID) error {
	if node == "" {
		return fault.New(fault.Invalid, "specify the node to unpublish the volume from")
	}
	_, err := s.ControllerUnpublishVolume(ctx, &csi.ControllerUnpublishVolumeRequest{VolumeId: id, NodeId: string(node)})
	return err
}

// ControllerUnpublishVolume revokes a node's access to the volume, or every node's access if the request names no node. A node that still
// uses the volume is fenced first. The call succeeds if the volume was deleted.
func (s *Server) ControllerUnpublishVolume(
	ctx context.Context, request *csi.ControllerUnpublishVolumeRequest,
) (*csi.ControllerUnpublishVolumeResponse, error) {
	done := &csi.ControllerUnpublishVolumeResponse{}
	h, err := s.handle(request.GetVolumeId())
	if errors.Is(err, fault.NotFound) {
		return done, nil
	}
	if err != nil {
		return nil, err
	}
	if known, err := s.hasRecord(ctx, h, request.GetSecrets()); err != nil || !known {
		return done, err
	}
	node := storage.NodeID(request.GetNodeId())
	response, err := edit(ctx, s.catalog, h, request.GetSecrets(),
		func(ctx context.Context, site clustermap.Site, held *record.Held) (*csi.ControllerUnpublishVolumeResponse, error) {
			r := held.Record
			left := maps.Clone(r.Published)
			maps.DeleteFunc(left, func(n storage.NodeID, _ record.Publication) bool { return node == "" || n == node })
			if len(left) == len(r.Published) {
				return done, nil
			}
			for _, n := range slices.Sorted(maps.Keys(r.Published)) {
				if _, stays := left[n]; stays {
					continue
				}
				if err := s.Fencer.fenceNode(ctx, site, held, h, n); err != nil {
					return nil, fmt.Errorf("fence node %s to block its writes: %w", n, err)
				}
			}
			r.SetPublished(left, s.Now().UTC())
			if err := held.Finish(ctx); err != nil {
				return nil, err
			}
			s.log(r).Info("volume unpublished", logging.KeyNode, node)
			return done, nil
		})
	if errors.Is(err, fault.NotFound) {
		return done, nil
	}
	return response, err
}
