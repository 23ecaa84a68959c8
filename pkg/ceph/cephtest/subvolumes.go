package cephtest

import (
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// subvolume is a fake CephFS subvolume. After Retire, only its snapshots remain.
type subvolume struct {
	info      ceph.SubvolumeInfo
	mode      uint32                        // the mode of the root directory
	snapshots map[string]ceph.SubvolumeInfo // the subvolume's info when each was taken
}

// ready returns an error if the subvolume is retired.
func (v *subvolume) ready(name string) error {
	if v.retired() {
		return fault.New(fault.NotFound, "subvolume %s has only snapshots left", name)
	}
	return nil
}

func (v *subvolume) retired() bool { return v.info.State == ceph.SubvolumeRetained }

type fakeSubvolumes struct {
	*connection
	filesystem, group string
}

// begin calls enter and checks the file system. On success, it returns with the mutex held.
func (s *fakeSubvolumes) begin(ctx context.Context, op, name string) error {
	if err := s.enter(ctx, "Subvolumes."+op+" "+name); err != nil {
		return err
	}
	if s.filesystem != "cephfs" {
		s.mu.Unlock()
		return fault.New(fault.NotFound, "file system %s does not exist", s.filesystem)
	}
	return nil
}

func (s *fakeSubvolumes) key(name string) string { return path(s.filesystem, s.group, name) }

func (s *fakeSubvolumes) get(name string) (*subvolume, error) {
	found, ok := s.subvolumes[s.key(name)]
	if !ok {
		return nil, fault.New(fault.NotFound, "subvolume %s does not exist", name)
	}
	return found, nil
}

// with runs fn on the subvolume under the mutex.
func (s *fakeSubvolumes) with(ctx context.Context, op, name string, fn func(*subvolume) error) error {
	if err := s.begin(ctx, op, name); err != nil {
		return err
	}
	defer s.mu.Unlock()
	found, err := s.get(name)
	if err != nil {
		return err
	}
	return fn(found)
}

// place stores a subvolume under its name, which must be free.
func (s *fakeSubvolumes) place(name string, spec ceph.SubvolumeSpec) (*subvolume, error) {
	dataPool := spec.DataPool
	if dataPool == "" {
		dataPool = "cephfs.data"
	}
	if dataPool != "cephfs.data" {
		return nil, fault.New(fault.Invalid, "pool %s is not a data pool of %s", dataPool, s.filesystem)
	}
	s.serial++
	created := &subvolume{snapshots: map[string]ceph.SubvolumeInfo{}, info: ceph.SubvolumeInfo{
		Path:  fmt.Sprintf("/volumes/%s/%s/%08x", s.group, name, s.serial),
		Quota: spec.Size, DataPool: dataPool, State: ceph.SubvolumeComplete,
	}}
	s.subvolumes[s.key(name)] = created
	return created, nil
}

func (s *fakeSubvolumes) Create(ctx context.Context, name string, spec ceph.SubvolumeSpec) (string, error) {
	if err := s.begin(ctx, "Create", name); err != nil {
		return "", err
	}
	defer s.mu.Unlock()
	found, err := s.get(name)
	if err != nil {
		if found, err = s.place(name, spec); err != nil {
			return "", err
		}
	}
	if found.retired() {
		return "", fault.New(fault.Exists, "subvolume %s is retired", name)
	}
	found.info.Quota, found.mode = spec.Size, spec.Mode
	return found.info.Path, nil
}

// Purge has nothing to do, because Remove frees the space.
func (s *fakeSubvolumes) Purge(context.Context) (bool, error) { return false, nil }

// MoveSubvolumes changes the paths of all subvolumes, as a Ceph upgrade with a new layout might.
func (f *Fake) MoveSubvolumes() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, v := range f.subvolumes {
		v.info.Path += "/moved"
	}
}

// Mode returns the mode of a subvolume's root directory.
func (f *Fake) Mode(filesystem, group, name string) uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.subvolumes[path(filesystem, group, name)].mode
}

// SetMode changes the mode of a subvolume's root directory, as a pod can.
func (f *Fake) SetMode(filesystem, group, name string, mode uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.subvolumes[path(filesystem, group, name)].mode = mode
}

func (s *fakeSubvolumes) Info(ctx context.Context, name string) (info ceph.SubvolumeInfo, err error) {
	err = s.with(ctx, "Info", name, func(v *subvolume) error {
		info = v.info
		return nil
	})
	return info, err
}

// Resize reads the size and then sets it in a separate step, like the real implementation, so another client can change it in between.
func (s *fakeSubvolumes) Resize(ctx context.Context, name string, size storage.Bytes) error {
	err := s.with(ctx, "Resize", name, func(v *subvolume) error {
		if err := v.ready(name); err != nil {
			return err
		}
		if size < v.info.Quota {
			return fault.New(fault.Range, "shrinking subvolume %s is refused", name)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.SetQuota(ctx, name, size)
}

func (s *fakeSubvolumes) SetQuota(ctx context.Context, name string, size storage.Bytes) error {
	return s.with(ctx, "SetQuota", name, func(v *subvolume) error {
		if err := v.ready(name); err != nil {
			return err
		}
		if size < v.info.Used {
			return fault.New(fault.Invalid, "the files of subvolume %s take more than %d bytes", name, size)
		}
		v.info.Quota = size
		return nil
	})
}

func (s *fakeSubvolumes) Remove(ctx context.Context, name string) error {
	return s.with(ctx, "Remove", name, func(v *subvolume) error { return s.remove(name, v) })
}

func (s *fakeSubvolumes) remove(name string, v *subvolume) error {
	if len(v.snapshots) > 0 {
		return fault.New(fault.Busy, "subvolume %s has snapshots", name)
	}
	delete(s.subvolumes, s.key(name))
	return nil
}

func (s *fakeSubvolumes) Retire(ctx context.Context, name string) error {
	return s.with(ctx, "Retire", name, func(v *subvolume) error {
		if len(v.snapshots) == 0 {
			return s.remove(name, v)
		}
		v.info = ceph.SubvolumeInfo{State: ceph.SubvolumeRetained}
		return nil
	})
}

func (s *fakeSubvolumes) IsRetired(ctx context.Context, name string) (bool, error) {
	info, err := s.Info(ctx, name)
	return info.State == ceph.SubvolumeRetained, err
}

func (s *fakeSubvolumes) List(ctx context.Context) ([]string, error) {
	if err := s.begin(ctx, "List", ""); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	return under(s.subvolumes, s.key("")), nil
}
