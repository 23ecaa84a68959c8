package cephtest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// imageGroup is an RBD group, with the snapshots that it took of its members.
type imageGroup struct{ snapshots []*snapshot }

type fakeImageGroups struct {
	*connection
	pool, namespace string
}

func (c *connection) ImageGroups(pool, namespace string) ceph.ImageGroups {
	return &fakeImageGroups{c, pool, namespace}
}

// Supported always succeeds, as on the newest Ceph.
func (g *fakeImageGroups) Supported(ctx context.Context) error {
	if err := g.enter(ctx, "ImageGroups.Supported"); err != nil {
		return err
	}
	defer g.mu.Unlock()
	return nil
}

// Snapshot takes two steps, as in Ceph. An interruption in between leaves members in a group without snapshots.
func (g *fakeImageGroups) Snapshot(ctx context.Context, group string, members []ceph.ImageRef) (string, error) {
	if err := g.form(ctx, group, members); err != nil {
		return "", err
	}
	if err := g.enter(ctx, "ImageGroups.Snapshot "+group); err != nil {
		return "", err
	}
	defer g.mu.Unlock()
	g.serial++
	name, created := fmt.Sprintf(".group.1_%s_%x", group, g.serial), g.groups[path(g.pool, g.namespace, group)]
	if created == nil { // removed since the first step
		return "", fault.New(fault.NotFound, "group %s does not exist", group)
	}
	for _, m := range members {
		of := g.images[path(m.Pool, g.namespace, m.Image)]
		g.serial++
		s := &snapshot{of: of, name: name, id: uint64(g.serial), size: of.info.Size, blocks: maps.Clone(of.blocks), inGroup: true}
		of.snapshots, created.snapshots = append(of.snapshots, s), append(created.snapshots, s)
		of.group = ceph.GroupRef{}
	}
	return name, nil
}

func (g *fakeImageGroups) form(ctx context.Context, group string, members []ceph.ImageRef) error {
	if err := g.enter(ctx, "ImageGroups.Form "+group); err != nil {
		return err
	}
	defer g.mu.Unlock()
	key := path(g.pool, g.namespace, group)
	if g.groups[key] != nil {
		return fault.New(fault.Exists, "group %s exists", group)
	}
	g.groups[key] = &imageGroup{}
	for _, m := range members {
		of := g.images[path(m.Pool, g.namespace, m.Image)]
		if of == nil {
			return fault.New(fault.NotFound, "image %s/%s does not exist", m.Pool, m.Image)
		}
		if err := of.ungrouped(); err != nil {
			return err
		}
		of.group = ceph.GroupRef{Pool: g.pool, Group: group}
	}
	return nil
}

func (g *fakeImageGroups) Remove(ctx context.Context, group string) error {
	if err := g.enter(ctx, "ImageGroups.Remove "+group); err != nil {
		return err
	}
	defer g.mu.Unlock()
	key := path(g.pool, g.namespace, group)
	found := g.groups[key]
	if found == nil {
		return fault.New(fault.NotFound, "group %s does not exist", group)
	}
	for _, s := range found.snapshots {
		g.retire(s)
		s.reap()
	}
	for _, m := range g.images {
		if m.group == (ceph.GroupRef{Pool: g.pool, Group: group}) {
			m.group = ceph.GroupRef{}
		}
	}
	delete(g.groups, key)
	return nil
}

func (g *fakeImageGroups) Leave(ctx context.Context, group string, image ceph.ImageRef) error {
	if err := g.enter(ctx, "ImageGroups.Leave "+group); err != nil {
		return err
	}
	defer g.mu.Unlock()
	if m := g.images[path(image.Pool, g.namespace, image.Image)]; m != nil && m.group == (ceph.GroupRef{Pool: g.pool, Group: group}) {
		m.group = ceph.GroupRef{}
	}
	return nil
}

// Groups lists the RBD groups.
func (f *Fake) Groups() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.groups))
}

func (i *fakeImages) Group(ctx context.Context, name string) (at ceph.GroupRef, err error) {
	err = i.with(ctx, "Group", name, func(m *image) error {
		at = m.group
		return nil
	})
	return at, err
}

// CanQuiesce always succeeds, as on the newest Ceph.
func (s *fakeSubvolumes) CanQuiesce(ctx context.Context) error {
	if err := s.begin(ctx, "CanQuiesce", ""); err != nil {
		return err
	}
	defer s.mu.Unlock()
	return nil
}

// Quiesce records when the quiesce expires. The fake has no clients to pause.
func (s *fakeSubvolumes) Quiesce(ctx context.Context, set string, names []string, limit time.Duration) error {
	if err := s.begin(ctx, "Quiesce", set); err != nil {
		return err
	}
	defer s.mu.Unlock()
	for _, name := range names {
		if _, err := s.get(name); err != nil {
			return err
		}
	}
	s.quiesced[set] = s.now().Add(limit)
	return nil
}

func (s *fakeSubvolumes) Resume(ctx context.Context, set string) error {
	if err := s.begin(ctx, "Resume", set); err != nil {
		return err
	}
	defer s.mu.Unlock()
	until, known := s.quiesced[set]
	delete(s.quiesced, set)
	if !known || !s.now().Before(until) {
		return fault.New(fault.Aborted, "the clients of set %s were resumed too early", set)
	}
	return nil
}

// Quiesced lists the active quiesce sets.
func (f *Fake) Quiesced() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.quiesced, func(_ string, until time.Time) bool { return !f.now().Before(until) })
	return slices.Sorted(maps.Keys(f.quiesced))
}
