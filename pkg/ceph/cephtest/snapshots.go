package cephtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// snapshot is a snapshot of an image. A removed snapshot is kept for as long as it has clones.
type snapshot struct {
	of         *image
	name       string
	id         uint64
	size       storage.Bytes
	blocks     blocks
	removed    bool
	formerName string // the snapshot's name before the removal
	clones     int

	inGroup bool // the snapshot belongs to a group snapshot
}

func (s *snapshot) ref() ceph.ImageSnapshotRef {
	return ceph.ImageSnapshotRef{Pool: s.of.pool, Namespace: s.of.namespace, Image: s.of.name, Snapshot: s.name}
}

// reap deletes a removed snapshot that has no clones.
func (s *snapshot) reap() {
	if s.removed && s.clones == 0 {
		s.of.snapshots = slices.DeleteFunc(s.of.snapshots, func(other *snapshot) bool { return other == s })
	}
}

// detach removes the image's link to its parent.
func (m *image) detach() {
	if m.parent != nil {
		m.parent.clones--
		m.parent.reap()
		m.parent, m.info.Overlap = nil, 0
	}
}

func (m *image) snapshot(name string) (*snapshot, error) {
	for _, s := range m.snapshots {
		if s.name == name && !s.removed {
			return s, nil
		}
	}
	return nil, fault.New(fault.NotFound, "image %s has no snapshot %s", m.name, name)
}

func (i *fakeImages) CreateSnapshot(ctx context.Context, name, snap string) error {
	return i.withFreeSpace(ctx, "CreateSnapshot", name, func(m *image) error {
		if _, err := m.snapshot(snap); err == nil {
			return fault.New(fault.Exists, "image %s has a snapshot %s", name, snap)
		}
		i.serial++
		m.snapshots = append(m.snapshots, &snapshot{of: m, name: snap, id: uint64(i.serial), size: m.info.Size, blocks: maps.Clone(m.blocks)})
		return nil
	})
}

func (i *fakeImages) RemoveSnapshot(ctx context.Context, name, snap string) error {
	return i.with(ctx, "RemoveSnapshot", name, func(m *image) error {
		s, err := m.snapshot(snap)
		if err == nil && s.inGroup {
			return fault.New(fault.NotFound, "snapshot %s belongs to a group", snap)
		}
		if err != nil {
			m.snapshots = slices.DeleteFunc(m.snapshots, func(s *snapshot) bool {
				return s.removed && s.clones == 0 && (s.name == snap || s.formerName == snap)
			})
			return err
		}
		i.retire(s)
		s.reap()
		return nil
	})
}

// retire hides a removed snapshot.
func (f *Fake) retire(s *snapshot) {
	f.serial++
	s.removed, s.formerName, s.name = true, s.name, fmt.Sprintf("removed-%d", f.serial)
}

// HalfRemoveSnapshot implements Outside.
func (f *Fake) HalfRemoveSnapshot(t *testing.T, pool, image, snap string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	s, err := f.images[path(pool, "", image)].snapshot(snap)
	if err != nil {
		t.Fatal(err)
	}
	f.retire(s)
}

func (i *fakeImages) Snapshots(ctx context.Context, name string) (list []ceph.ImageSnapshot, err error) {
	err = i.with(ctx, "Snapshots", name, func(m *image) error {
		for _, s := range m.snapshots {
			list = append(list, ceph.ImageSnapshot{Name: s.name, ID: s.id, Size: s.size, Removed: s.removed, Unneeded: s.removed && s.clones == 0})
		}
		return nil
	})
	return list, err
}

func (i *fakeImages) Clone(ctx context.Context, name string, from ceph.ImageSnapshotRef, spec ceph.ImageSpec) error {
	pool, err := i.begin(ctx, "Clone", name)
	if err != nil {
		return err
	}
	defer i.mu.Unlock()
	source := &fakeImages{i.connection, from.Pool, from.Namespace}
	if _, err := i.pool(from.Pool); err != nil {
		return err
	}
	parent, err := source.get(from.Image)
	if err == nil && parent.unlisted {
		err = fault.New(fault.NotFound, "image %s is not listed", from.Image)
	}
	if err != nil {
		return err
	}
	s, err := parent.snapshot(from.Snapshot)
	if err != nil {
		return err
	}
	spec.Size = s.size
	if spec.Features == nil {
		spec.Features = parent.info.Features
	}
	created, err := i.place(pool, name, spec)
	if err != nil {
		return err
	}
	created.metadata, created.blocks, created.parent, created.info.Overlap = maps.Clone(parent.metadata), maps.Clone(s.blocks), s, s.size
	s.clones++
	return nil
}

func (i *fakeImages) Flatten(ctx context.Context, name string, progress func(done, total uint64)) error {
	return i.withFreeSpace(ctx, "Flatten", name, func(m *image) error {
		if m.parent == nil {
			return nil
		}
		objects := (uint64(m.info.Size) + fakeObject - 1) / fakeObject
		for done := range objects {
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("flatten image %s: %w", name, err)
			}
			if progress != nil {
				progress(done+1, objects)
			}
		}
		m.detach()
		return nil
	})
}

func (i *fakeImages) Sparsify(ctx context.Context, name string) error {
	return i.with(ctx, "Sparsify", name, func(*image) error { return nil })
}

func (i *fakeImages) Diff(ctx context.Context, name, since, snap string, from, to uint64, fn func(ceph.Extent) error) error {
	var changed []ceph.Extent
	err := i.with(ctx, "Diff", name, func(m *image) error {
		end, err := &snapshot{blocks: m.blocks, size: m.info.Size}, error(nil)
		if snap != "" {
			end, err = m.snapshot(snap)
		}
		if err != nil {
			return err
		}
		start := blocks{}
		if since != "" {
			s, err := m.snapshot(since)
			if err != nil {
				return err
			}
			if snap != "" && slices.Index(m.snapshots, s) > slices.Index(m.snapshots, end) {
				return fault.New(fault.Invalid, "snapshot %s is newer than %s", since, snap)
			}
			start = s.blocks
		}
		if to == 0 || to > uint64(end.size) {
			to = uint64(end.size)
		}
		changed = diff(start, end.blocks, from, to)
		return nil
	})
	for _, extent := range changed {
		err = errors.Join(err, ctx.Err())
		if err == nil {
			err = fn(extent)
		}
	}
	return err
}

func (i *fakeImages) SnapshotCount(ctx context.Context, name string) (n int, err error) {
	err = i.with(ctx, "SnapshotCount", name, func(m *image) error {
		n = len(m.snapshots)
		return nil
	})
	return n, err
}
