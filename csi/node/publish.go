package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// NodePublishVolume bind-mounts a staged volume at a pod's target path.
func (s *Server) NodePublishVolume(ctx context.Context, req *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	if req.GetVolumeId() == "" {
		return nil, fault.New(fault.Invalid, "volume_id is missing")
	}
	target, err := readPath("target_path", req.GetTargetPath())
	if err != nil {
		return nil, err
	}
	c, err := readCapability(s.cfg.Driver, req.GetVolumeCapability())
	if err != nil {
		return nil, err
	}
	staging, err := readPath("staging_target_path", req.GetStagingTargetPath())
	if err != nil {
		return nil, err
	}
	if _, err := s.readID(req.GetVolumeId()); err != nil {
		return nil, err
	}
	want := published{Mode: c.mode.String(), ReadOnly: req.GetReadonly() || c.readOnly(), Block: c.block}
	err = s.exclusive(ctx, req.GetVolumeId(), func() error { return s.publish(ctx, req.GetVolumeId(), staging, target, c, want) })
	if err != nil {
		return nil, fmt.Errorf("publish volume %s: %w", req.GetVolumeId(), err)
	}
	return &csi.NodePublishVolumeResponse{}, nil
}

func (s *Server) publish(ctx context.Context, volume, staging, target string, c access, want published) error {
	v, err := s.current(volume)
	switch {
	case err != nil:
		return err
	case v == nil || v.Staging != staging:
		return fault.New(fault.Precondition, "the volume is not staged at %s", staging)
	case v.Block != c.block:
		return fault.New(fault.Precondition, "the volume mode differs: the volume is staged with block=%t, but the request has block=%t",
			v.Block, c.block)
	}
	want.ReadOnly = want.ReadOnly || v.ReadOnly
	if err := s.prepareForUse(ctx, v); err != nil {
		return fault.As(fault.Precondition, fmt.Errorf("the staged volume is broken, stage it again: %w", err))
	}
	have, known := v.Published[target]
	want.Kept = have.Kept || !known && fits(target, v.Block) && !slices.Contains(v.Created, target)
	if known && s.isMountedAt(v, target, have.ReadOnly) {
		if have != want {
			return fault.New(fault.Exists, "the volume is already published at %s with options %+v, but the request specifies %+v",
				target, have, want)
		}
		return nil
	}
	if err := s.checkTargetConflict(v, target, c, want); err != nil {
		return err
	}
	// Save the state first, so that a crash cannot leave a mount that is not recorded.
	v.Published[target] = want
	if err := s.state.save(v); err != nil {
		return err
	}
	if err := s.bindTarget(v, target, want); err != nil {
		return err
	}
	s.cfg.Log.Info("volume published", logging.KeyVolume, volume, logging.KeyPath, target, "readonly", want.ReadOnly)
	return nil
}

// checkTargetConflict refuses a target that conflicts with the volume's other targets.
func (s *Server) checkTargetConflict(v *staged, target string, c access, want published) error {
	for path, other := range v.Published {
		if path == target || !s.isMountedAt(v, path, false) {
			continue
		}
		if c.oneTarget() || other.Mode != want.Mode && other.Mode == csi.VolumeCapability_AccessMode_SINGLE_NODE_SINGLE_WRITER.String() {
			return fault.New(fault.Precondition, "the volume is published at %s, and access mode %s allows only one target path", path, c.mode)
		}
		if v.Block && other.ReadOnly != want.ReadOnly && !v.ReadOnly {
			return fault.New(fault.Precondition,
				"the raw device is published at %s (read-only: %t): all target paths of a device must have the same read-only setting",
				path, other.ReadOnly)
		}
	}
	return nil
}

// isMountedAt reports whether the staged volume is mounted at target. If readOnly is true, the mount must also be read-only; a crash
// between the bind and the remount leaves it writable.
func (s *Server) isMountedAt(v *staged, target string, readOnly bool) bool {
	if v.Block {
		var a, b unix.Stat_t
		return unix.Stat(target, &a) == nil && unix.Stat(v.Device.Path, &b) == nil && a.Mode&unix.S_IFMT == unix.S_IFBLK && a.Rdev == b.Rdev
	}
	existing, err := s.mounts.At(target)
	if err != nil || existing == nil || readOnly && !slices.Contains(strings.Split(existing.Options, ","), "ro") {
		return false
	}
	here, err := s.mounts.At(v.Staging)
	return err == nil && here != nil && here.Major == existing.Major && here.Minor == existing.Minor && here.Root == existing.Root
}

// bindTarget bind-mounts the volume to target. Anything that is mounted there is stale, and is dropped first.
func (s *Server) bindTarget(v *staged, target string, want published) error {
	if err := s.checkKubeletDir(filepath.Dir(target)); err != nil {
		return err
	}
	if err := s.mounts.Drop(target); err != nil {
		return err
	}
	if err := makeTarget(target, v.Block); err != nil {
		return err
	}
	if !v.Block {
		return s.mounts.Bind(v.Staging, target, want.ReadOnly)
	}
	// A read-only mount of a device node does not prevent writes to the device, so the device itself is set read-only.
	if !v.ReadOnly {
		if err := attach.SetReadOnly(v.Device.Path, want.ReadOnly); err != nil {
			return err
		}
	}
	return s.mounts.Bind(v.Device.Path, target, false)
}

// checkKubeletDir fails if dir, which kubelet created, is not visible in this container. Creating it would confine the mount to this
// container, and the pod would write to the node's own disk.
func (s *Server) checkKubeletDir(dir string) error {
	if !s.cfg.Kubelet {
		return nil
	}
	if _, err := os.Lstat(dir); errors.Is(err, os.ErrNotExist) {
		return fault.New(fault.Precondition, "kubelet passed the path %s, which does not exist in this container: kubelet's directory on this "+
			"node differs from the one that the DaemonSet holdfast-csi-node mounts (docs/guides/kubernetes.md, \"Where kubelet keeps its files\")",
			dir)
	}
	return nil
}

// fits reports whether a target path already exists with the type that makeTarget would create.
func fits(target string, block bool) bool {
	info, err := os.Lstat(target)
	return err == nil && (block && info.Mode().IsRegular() || !block && info.IsDir())
}

// makeTarget creates the mount point: a file for a raw block volume, otherwise a directory.
func makeTarget(target string, block bool) error {
	if err := os.MkdirAll(filepath.Dir(target), 0o750); err != nil {
		return fmt.Errorf("create target path: %w", err)
	}
	if !block {
		if err := os.Mkdir(target, 0o750); err != nil && !errors.Is(err, os.ErrExist) {
			return fmt.Errorf("create target path: %w", err)
		}
		return nil
	}
	if info, err := os.Lstat(target); err == nil && info.IsDir() {
		_ = os.Remove(target) // some callers create a directory here; if it was not empty, OpenFile fails
	}
	f, err := os.OpenFile(target, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return fmt.Errorf("create target path: %w", err)
	}
	return f.Close()
}

// NodeUnpublishVolume unmounts and removes a target path. It succeeds if the path does not exist.
func (s *Server) NodeUnpublishVolume(ctx context.Context, req *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	if req.GetVolumeId() == "" {
		return nil, fault.New(fault.Invalid, "volume_id is missing")
	}
	target, err := readPath("target_path", req.GetTargetPath())
	if err != nil {
		return nil, err
	}
	if _, err := s.readKnown(req.GetVolumeId()); err != nil {
		return nil, err
	}
	err = s.exclusive(ctx, req.GetVolumeId(), func() error { return s.unpublish(req.GetVolumeId(), target) })
	if err != nil {
		return nil, fmt.Errorf("unpublish volume %s: %w", req.GetVolumeId(), err)
	}
	return &csi.NodeUnpublishVolumeResponse{}, nil
}

func (s *Server) unpublish(volume, target string) error {
	if err := unmountOne(s.mounts, target); err != nil {
		return err
	}
	v, err := s.state.load(volume) // load the state even if it predates a reboot
	if err != nil {
		return err
	}
	if v == nil || !v.Published[target].Kept {
		// Do not use RemoveAll: any files in the directory belong to another program.
		if err := os.Remove(target); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("remove target path: %w", err)
		}
	}
	if !s.ofThisBoot(v) {
		return nil
	}
	if _, known := v.Published[target]; !known && !slices.Contains(v.Created, target) {
		return nil
	}
	delete(v.Published, target)
	v.Created = slices.DeleteFunc(v.Created, func(path string) bool { return path == target })
	s.cfg.Log.Info("volume unpublished", logging.KeyVolume, volume, logging.KeyPath, target)
	return s.state.save(v)
}
