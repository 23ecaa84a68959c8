package cephtest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// image is an image, visible or in the trash.
type image struct {
	info                  ceph.ImageInfo
	pool, namespace, name string
	metadata              map[string]string
	watchers              []ceph.Watcher
	blocks                blocks
	snapshots             []*snapshot
	parent                *snapshot
	unlisted              bool          // hidden from List until the image is renamed or trashed
	group                 ceph.GroupRef // the RBD group that the image belongs to
}

func (m *image) movePool(from, to string) {
	if m.pool == from {
		m.pool = to
	}
}

// idle returns an error if a client has the image open.
func (m *image) idle() error {
	if len(m.watchers) > 0 {
		return fault.New(fault.Busy, "image %s has watchers", m.name)
	}
	return nil
}

// ungrouped returns an error if the image belongs to an RBD group.
func (m *image) ungrouped() error {
	if m.group != (ceph.GroupRef{}) {
		return fault.New(fault.Precondition, "image %s is in the RBD group %s", m.name, m.group.Group)
	}
	return nil
}

// free detaches the image from its parent. It fails while the image has snapshots.
func (m *image) free() error {
	if err := m.ungrouped(); err != nil {
		return err
	}
	if err := m.idle(); err != nil {
		return err
	}
	if len(m.snapshots) > 0 {
		return fault.New(fault.Busy, "image %s has snapshots", m.name)
	}
	m.detach()
	return nil
}

type fakeImages struct {
	*connection
	poolName, namespace string
}

// begin calls enter and checks the pool. On success, it returns with the mutex held.
func (i *fakeImages) begin(ctx context.Context, op, name string) (*ceph.PoolInfo, error) {
	if name != "" {
		op += " " + name
	}
	if err := i.enter(ctx, "Images."+op); err != nil {
		return nil, err
	}
	pool, err := i.pool(i.poolName)
	if err != nil {
		i.mu.Unlock()
	}
	return pool, err
}

func (i *fakeImages) key(name string) string { return path(i.poolName, i.namespace, name) }

// idKey returns the key of the image's rbd_id object, which is named after the image.
func (i *fakeImages) idKey(name string) string { return i.key("rbd_id." + name) }

func (i *fakeImages) get(name string) (*image, error) {
	found, ok := i.images[i.key(name)]
	if !ok {
		return nil, fault.New(fault.NotFound, "image %s does not exist", name)
	}
	return found, nil
}

// with runs fn on the image under the mutex.
func (i *fakeImages) with(ctx context.Context, op, name string, fn func(*image) error) error {
	if _, err := i.begin(ctx, op, name); err != nil {
		return err
	}
	defer i.mu.Unlock()
	found, err := i.get(name)
	if err != nil {
		return err
	}
	return fn(found)
}

// withFreeSpace is like the method "with", but fails if the pool is full.
func (i *fakeImages) withFreeSpace(ctx context.Context, op, name string, fn func(*image) error) error {
	return i.with(ctx, op, name, func(m *image) error {
		if pool, _ := i.pool(i.poolName); pool.Full {
			return fault.New(fault.Exhausted, "pool %s is full", pool.Name)
		}
		return fn(m)
	})
}

// place stores a new image under its name, which must be free.
func (i *fakeImages) place(pool *ceph.PoolInfo, name string, spec ceph.ImageSpec) (*image, error) {
	if pool.Full {
		return nil, fault.New(fault.Exhausted, "pool %s is full", pool.Name)
	}
	if _, ok := i.images[i.key(name)]; ok {
		return nil, fault.New(fault.Exists, "image %s exists", name)
	}
	dataPool := pool.ID
	if spec.DataPool != "" {
		data, err := i.pool(spec.DataPool)
		if err != nil {
			return nil, err
		}
		dataPool = data.ID
	}
	if spec.Features == nil { // Ceph's default (rbd_default_features)
		spec.Features = []string{"layering", "exclusive-lock", "object-map", "fast-diff", "deep-flatten"}
	}
	i.serial++
	created := &image{
		pool: i.poolName, namespace: i.namespace, name: name, metadata: map[string]string{}, blocks: blocks{},
		info: ceph.ImageInfo{
			ID: fmt.Sprintf("%x", i.serial), Size: spec.Size, DataPool: dataPool, Features: spec.Features,
			StripeUnit: cmp.Or(spec.StripeUnit, spec.ObjectSize, fakeObject),
		},
	}
	i.images[i.key(name)] = created
	i.objects[i.idKey(name)] = &object{locks: map[string]heldLock{}}
	if directory := i.key(ceph.ImageDirectory); i.objects[directory] == nil {
		i.objects[directory] = &object{locks: map[string]heldLock{}}
	}
	return created, nil
}

func (i *fakeImages) Create(ctx context.Context, name string, spec ceph.ImageSpec) error {
	pool, err := i.begin(ctx, "Create", name)
	if err != nil {
		return err
	}
	defer i.mu.Unlock()
	created, err := i.place(pool, name, spec)
	if err != nil {
		return err
	}
	maps.Copy(created.metadata, spec.Metadata)
	return nil
}

func (i *fakeImages) Size(ctx context.Context, name string) (size storage.Bytes, err error) {
	err = i.with(ctx, "Size", name, func(m *image) error {
		size = m.info.Size
		return nil
	})
	return size, err
}

func (i *fakeImages) Info(ctx context.Context, name string) (info ceph.ImageInfo, err error) {
	err = i.with(ctx, "Info", name, func(m *image) error {
		info = m.info
		if m.parent != nil {
			info.Parent = m.parent.ref()
		}
		return nil
	})
	return info, err
}

func (i *fakeImages) HasLock(ctx context.Context, name string) (has bool, err error) {
	err = i.with(ctx, "HasLock", name, func(m *image) error {
		has = slices.Contains(m.info.Features, "exclusive-lock")
		return nil
	})
	return has, err
}

func (i *fakeImages) EnableLock(ctx context.Context, name string) error {
	return i.with(ctx, "EnableLock", name, func(m *image) error {
		m.info.Features = append(slices.Clone(m.info.Features), "exclusive-lock")
		return nil
	})
}

func (i *fakeImages) Resize(ctx context.Context, name string, size storage.Bytes) error {
	return i.with(ctx, "Resize", name, func(m *image) error {
		m.info.Size = size
		m.info.Overlap = min(m.info.Overlap, size)
		m.blocks.truncate(uint64(size))
		return nil
	})
}

func (i *fakeImages) Grow(ctx context.Context, name string, size storage.Bytes) error {
	return i.with(ctx, "Grow", name, func(m *image) error {
		m.info.Size = max(m.info.Size, size)
		return nil
	})
}

func (i *fakeImages) Write(ctx context.Context, name string, offset uint64, data []byte) error {
	return i.withFreeSpace(ctx, "Write", name, func(m *image) error {
		if offset+uint64(len(data)) > uint64(m.info.Size) {
			return fault.New(fault.Invalid, "write beyond the end of image %s", name)
		}
		i.serial++
		for n := offset / fakeBlock; n*fakeBlock < offset+uint64(len(data)); n++ {
			m.blocks[n] = i.serial
		}
		return nil
	})
}

func (i *fakeImages) Remove(ctx context.Context, name string) error {
	return i.with(ctx, "Remove", name, func(m *image) error {
		if err := m.free(); err != nil {
			return err
		}
		delete(i.images, i.key(name))
		delete(i.objects, i.idKey(name))
		return nil
	})
}

func (i *fakeImages) Rename(ctx context.Context, name, to string) error {
	return i.with(ctx, "Rename", name, func(m *image) error {
		if other, err := i.get(to); err == nil && other != m {
			return fault.New(fault.Exists, "image %s exists", to)
		}
		delete(i.images, i.key(name))
		delete(i.objects, i.idKey(name))
		i.objects[i.idKey(to)] = &object{locks: map[string]heldLock{}}
		m.name, m.unlisted = to, false
		i.images[i.key(to)] = m
		return nil
	})
}

func (i *fakeImages) Watchers(ctx context.Context, name string) (list []ceph.Watcher, err error) {
	err = i.with(ctx, "Watchers", name, func(m *image) error {
		list = slices.Clone(m.watchers)
		return nil
	})
	return list, err
}

func (i *fakeImages) Unused(ctx context.Context, name string) error {
	return i.with(ctx, "Unused", name, func(m *image) error {
		if err := m.ungrouped(); err != nil {
			return err
		}
		if len(m.watchers) > 0 {
			return fault.New(fault.Busy, "client %s has it open", m.watchers[0].Address)
		}
		return nil
	})
}

func (i *fakeImages) Metadata(ctx context.Context, name string) (pairs map[string]string, err error) {
	err = i.with(ctx, "Metadata", name, func(m *image) error {
		pairs = maps.Clone(m.metadata)
		return nil
	})
	return pairs, err
}

func (i *fakeImages) SetMetadata(ctx context.Context, name string, pairs map[string]string) error {
	return i.with(ctx, "SetMetadata", name, func(m *image) error {
		maps.Copy(m.metadata, pairs)
		return nil
	})
}

func (i *fakeImages) List(ctx context.Context) ([]string, error) {
	if _, err := i.begin(ctx, "List", ""); err != nil {
		return nil, err
	}
	defer i.mu.Unlock()
	names := under(i.images, i.key(""))
	return slices.DeleteFunc(names, func(name string) bool { return i.images[i.key(name)].unlisted }), nil
}
