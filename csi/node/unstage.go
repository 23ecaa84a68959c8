package node

import (
	"context"
	"fmt"
	"sort"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// NodeUnstageVolume unmounts the staging path and detaches the volume.
func (s *Server) NodeUnstageVolume(ctx context.Context, req *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	if req.GetVolumeId() == "" {
		return nil, fault.New(fault.Invalid, "volume_id is missing")
	}
	target, err := readPath("staging_target_path", req.GetStagingTargetPath())
	if err != nil {
		return nil, err
	}
	handle, err := s.readKnown(req.GetVolumeId())
	if err != nil {
		return nil, err
	}
	err = s.exclusive(ctx, req.GetVolumeId(), func() error { return s.unstage(ctx, req.GetVolumeId(), handle, target) })
	if err != nil {
		return nil, fmt.Errorf("unstage volume %s: %w", req.GetVolumeId(), err)
	}
	s.evictions.forget(req.GetVolumeId())
	s.problems.Delete(req.GetVolumeId())
	return &csi.NodeUnstageVolumeResponse{}, nil
}

func (s *Server) unstage(ctx context.Context, volume string, handle volumeid.Handle, target string) error {
	v, err := s.current(volume)
	if err != nil {
		return err
	}
	if v != nil && v.Staging != target {
		// The volume is staged elsewhere, so only this path is unmounted.
		return unmountOne(s.mounts, target)
	}
	if v != nil {
		if at := s.stillPublished(v); at != "" {
			return fault.New(fault.Precondition, "the volume is still published at %s: unpublish it first", at)
		}
	}
	if err := unmountOne(s.mounts, target); err != nil {
		return err
	}
	if err := s.detach(ctx, volume, handle, v); err != nil {
		return err
	}
	s.settleLater(ctx, volume, time.Time{})
	if v != nil {
		s.cfg.Log.Info("volume unstaged", logging.KeyVolume, volume, "mounter", v.mounter(), logging.KeyPath, target)
	}
	return s.state.remove(volume)
}

// stillPublished returns a target path that is still mounted, or "" if there is none.
func (s *Server) stillPublished(v *staged) string {
	var paths []string
	for path := range v.Published {
		paths = append(paths, path)
	}
	sort.Strings(paths)
	for _, path := range paths {
		if at, err := s.mounts.At(path); err == nil && at != nil {
			return path
		}
	}
	return ""
}

// detach removes the attachment behind the staging path. If the state was lost or the machine rebooted, it searches for the attachment.
func (s *Server) detach(ctx context.Context, volume string, handle volumeid.Handle, v *staged) error {
	if s.cfg.Driver == storage.CephFS {
		mounter := ""
		if v != nil {
			mounter = v.mounter()
		}
		if mounter == attach.UserFS && (s.evictions.has(volume) || s.fencedSince(ctx, volume) != nil) {
			return s.cfg.Directories.Discard(ctx, volume) // a fenced ceph-fuse would wait forever to flush
		}
		return s.cfg.Directories.Release(ctx, volume, mounter)
	}
	if v != nil && v.Device != nil {
		return s.cfg.Devices.Detach(ctx, *v.Device)
	}
	image := volumeid.BackendName(handle.Incarnation)
	if uuid := handle.Foreign.UUID; uuid != "" {
		image = "csi-vol-" + uuid // assumes the default prefix, because the StorageClass is unknown
	}
	dev, found, err := s.cfg.Devices.Guess(ctx, volume, image)
	if err != nil || !found {
		return err
	}
	return s.cfg.Devices.Detach(ctx, dev)
}
