package native

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"strconv"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
)

// subvolumes implements ceph.Subvolumes using the commands of the manager's volumes module, unless it can act directly.
type subvolumes struct {
	cluster           *cluster
	filesystem, group string
}

var _ ceph.Subvolumes = (*subvolumes)(nil)

func (s *subvolumes) directory() string { return path.Join(subvolumedir.Root, s.group) }

func (s *subvolumes) mgr(ctx context.Context, prefix, name string, more map[string]any) ([]byte, error) {
	cmd := map[string]any{"prefix": prefix, "vol_name": s.filesystem, "group_name": s.group}
	if name != "" {
		cmd["sub_name"] = name
	}
	maps.Copy(cmd, more)
	out, err := s.cluster.Mgr(ctx, cmd, nil)
	if name != "" && lacksFiles(err) {
		if err = s.restoreFiles(ctx, prefix, name); err == nil {
			out, err = s.cluster.Mgr(ctx, cmd, nil)
		}
		if lacksFiles(err) { // without its class, which would end a deletion
			err = fault.New(fault.Unavailable, "another request is deleting it: try again: %v", err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("subvolume %s/%s/%s: %w", s.filesystem, s.group, name, err)
	}
	return out, nil
}

func (s *subvolumes) Create(ctx context.Context, name string, spec ceph.SubvolumeSpec) (string, error) {
	mounts := s.mounts()
	if mounts != nil && mounts.isFormatKnown.Load() {
		var created string // these are only read if the function has returned
		isStarted := false
		err := s.directly(ctx, "create", name, func(ctx context.Context, dir subvolumedir.Subvolume) (err error) {
			isStarted = true
			created, err = dir.Create(ctx, spec)
			return err
		})
		if err == nil {
			return created, nil
		}
		if !errors.Is(err, errUseManager) {
			return "", err
		}
		if isStarted {
			if err := s.remove(ctx, subvolumedir.StagedName(name), nil); err != nil && !errors.Is(err, fault.NotFound) {
				return "", err
			}
		}
	}
	if err := s.createByManager(ctx, name, spec); err != nil {
		return "", err
	}
	info, err := s.Info(ctx, name)
	if err == nil && mounts != nil && !mounts.isFormatKnown.Load() &&
		s.directly(ctx, "check", name, func(ctx context.Context, dir subvolumedir.Subvolume) error { return dir.Check(ctx) }) == nil {
		mounts.isFormatKnown.Store(true)
	}
	return info.Path, err
}

func (s *subvolumes) createByManager(ctx context.Context, name string, spec ceph.SubvolumeSpec) error {
	more := map[string]any{"mode": strconv.FormatUint(uint64(spec.Mode), 8)}
	if spec.Size > 0 {
		more["size"] = int64(spec.Size)
	}
	if spec.DataPool != "" {
		more["pool_layout"] = spec.DataPool
	}
	_, err := s.mgr(ctx, "fs subvolume create", name, more)
	if !errors.Is(err, fault.NotFound) {
		return err
	}
	// The group is missing, so create it. This call fails if the file system is missing too.
	if _, err := s.mgr(ctx, "fs subvolumegroup create", "", nil); err != nil {
		return err
	}
	_, err = s.mgr(ctx, "fs subvolume create", name, more)
	return err
}

func (s *subvolumes) Info(ctx context.Context, name string) (ceph.SubvolumeInfo, error) {
	info, err := s.queryInfo(ctx, name)
	if isAgain(err) { // the subvolume is an incomplete clone
		state, err := s.cloneState(ctx, name)
		return ceph.SubvolumeInfo{State: state}, err
	}
	if errno(err) == syscall.ENODATA && s.isMarked(ctx, name) { // the new directory for its files has no layout
		return ceph.SubvolumeInfo{State: ceph.SubvolumeRetained}, nil
	}
	return info, err
}

// queryInfo fails with EAGAIN for a clone that is not complete.
func (s *subvolumes) queryInfo(ctx context.Context, name string) (ceph.SubvolumeInfo, error) {
	out, err := s.mgr(ctx, "fs subvolume info", name, nil)
	if err != nil {
		return ceph.SubvolumeInfo{}, err
	}
	return decodeSubvolumeInfo(out)
}

func (s *subvolumes) Resize(ctx context.Context, name string, size storage.Bytes) error {
	info, err := s.Info(ctx, name)
	if err != nil {
		return err
	}
	if size < info.Quota {
		return fault.New(fault.Range, "resize subvolume %s to %d bytes: it has %d bytes and cannot be shrunk", name, size, info.Quota)
	}
	return s.SetQuota(ctx, name, size)
}

func (s *subvolumes) SetQuota(ctx context.Context, name string, size storage.Bytes) error {
	err := s.directly(ctx, "resize", name, func(ctx context.Context, dir subvolumedir.Subvolume) error { return dir.SetQuota(ctx, size) })
	if !errors.Is(err, errUseManager) {
		return err
	}
	_, err = s.mgr(ctx, "fs subvolume resize", name, map[string]any{"new_size": strconv.FormatInt(int64(size), 10), "no_shrink": true})
	return err
}

func (s *subvolumes) Remove(ctx context.Context, name string) error {
	err := s.directly(ctx, "remove", name, func(ctx context.Context, dir subvolumedir.Subvolume) error {
		defer s.mounts().purge.request()
		return dir.Remove(ctx)
	})
	if !errors.Is(err, errUseManager) {
		return err
	}
	if err = s.remove(ctx, name, nil); !errors.Is(err, fault.NotFound) {
		return err
	}
	if staged := s.remove(ctx, subvolumedir.StagedName(name), nil); !errors.Is(staged, fault.NotFound) {
		return staged // a direct creation was interrupted
	}
	return err
}

const removeCommand = "fs subvolume rm"

// remove removes a subvolume. The manager refuses that while it clones into the subvolume, and requires force afterwards.
func (s *subvolumes) remove(ctx context.Context, name string, more map[string]any) error {
	_, err := s.mgr(ctx, removeCommand, name, more)
	if !isAgain(err) {
		return err
	}
	switch state, stateErr := s.cloneState(ctx, name); {
	case errors.Is(stateErr, fault.Unsupported), state == ceph.SubvolumeComplete: // no clone was in the way
		return err
	case stateErr != nil:
		return stateErr
	}
	_, err = s.mgr(ctx, "fs clone cancel", "", map[string]any{"clone_name": name})
	if err != nil && !errors.Is(err, fault.Invalid) { // Invalid: the clone has finished
		return err
	}
	_, err = s.mgr(ctx, removeCommand, name, map[string]any{"force": true})
	return err
}

// cloneState returns fault.Unsupported for a subvolume that the manager did not clone.
func (s *subvolumes) cloneState(ctx context.Context, name string) (string, error) {
	out, err := s.mgr(ctx, "fs clone status", "", map[string]any{"clone_name": name})
	if err != nil {
		return "", err
	}
	return decodeCloneState(out)
}

// isAgain reports whether the manager has refused a command temporarily, because a clone is incomplete or the module is not ready.
func isAgain(err error) bool { return errno(err) == syscall.EAGAIN }

func (s *subvolumes) List(ctx context.Context) ([]string, error) {
	out, err := s.mgr(ctx, "fs subvolume ls", "", nil)
	if err != nil {
		return nil, err
	}
	return decodeNames(out)
}
