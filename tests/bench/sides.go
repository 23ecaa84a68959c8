package main

import (
	"context"
	"encoding/json"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// known stores the results of earlier calls, by volume name.
type known[T any] struct {
	mu sync.Mutex
	of map[string]T
}

func newKnown[T any]() *known[T] { return &known[T]{of: map[string]T{}} }

func (k *known[T]) put(name string, value T) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.of[name] = value
}

func (k *known[T]) get(name string) T {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.of[name]
}

// csi returns the side that uses the CSI services.
func (b *bench) csi(driver storage.Driver) side {
	ids := newKnown[string]()
	create := func(ctx context.Context, name string, r csiclient.Request) error {
		r.Name, r.Driver = name, driver
		v, err := b.create(ctx, r)
		ids.put(name, v.ID)
		return err
	}
	remove := func(ctx context.Context, name string) error {
		return b.client.Delete(ctx, csiclient.Volume{ID: ids.get(name), Driver: driver})
	}
	calls := []call{
		{"create", func(ctx context.Context, v string) error {
			return create(ctx, v, csiclient.Request{Bytes: storage.GiB})
		}},
		{"expand", func(ctx context.Context, v string) error {
			_, err := b.client.Expand(ctx, csiclient.Volume{ID: ids.get(v), Driver: driver}, 2*storage.GiB)
			return err
		}},
		{"snapshot", func(ctx context.Context, v string) error {
			s, err := b.client.Snapshot(ctx, csiclient.Volume{ID: ids.get(v), Driver: driver}, v)
			ids.put("snapshot "+v, s.ID)
			return err
		}},
		{"restore", func(ctx context.Context, v string) error {
			return create(ctx, v+"-restored", csiclient.Request{FromSnapshot: ids.get("snapshot " + v)})
		}},
		{"delete restored", func(ctx context.Context, v string) error { return remove(ctx, v+"-restored") }},
		{"delete snapshot", func(ctx context.Context, v string) error {
			return b.client.DeleteSnapshot(ctx, csiclient.Snapshot{ID: ids.get("snapshot " + v), Driver: driver})
		}},
	}
	if driver == storage.RBD { // a CephFS clone is a snapshot and a restore
		calls = append(calls,
			call{"clone", func(ctx context.Context, v string) error {
				return create(ctx, v+"-clone", csiclient.Request{FromVolume: ids.get(v)})
			}},
			call{"delete clone", func(ctx context.Context, v string) error { return remove(ctx, v+"-clone") }},
		)
	}
	settle := b.settle
	if driver == storage.CephFS {
		settle = b.awaitPurge
	}
	return side{settle: settle, calls: append(calls, call{"delete", remove})}
}

// settle waits until background work has freed the deleted images.
func (b *bench) settle(ctx context.Context) error {
	images := b.cluster.Images("rbd", "")
	return wait.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		trash, err := images.Trashed(ctx)
		if err != nil || len(trash) > 0 {
			return false, err
		}
		list, err := images.List(ctx)
		for _, name := range list {
			if strings.HasPrefix(name, "hf-gone-") {
				return false, nil
			}
		}
		return true, err
	})
}

// awaitPurge waits until the trash of the subvolumes is empty. The manager purges only four of them a second.
func (b *bench) awaitPurge(ctx context.Context) error {
	return wait.Until(ctx, time.Second, func() (bool, error) {
		result, err := b.runner.Run(ctx, command.Cmd{
			Name: "ceph", Args: []string{"--conf", filepath.Join(b.dir, "ceph.conf"), "fs", "volume", "info", "cephfs", "-f", "json"},
		})
		var info struct {
			Pending int `json:"pending_subvolume_deletions"`
		}
		if err == nil {
			err = json.Unmarshal(result.Stdout, &info)
		}
		return info.Pending == 0, err
	})
}

func nothing(context.Context) error { return nil }

// subvolumes returns the side that calls the manager directly.
func (b *bench) subvolumes() side {
	list := b.cluster.Subvolumes("cephfs", clustermap.DefaultSubvolumeGroup)
	return side{settle: b.awaitPurge, calls: []call{
		{"create", func(ctx context.Context, v string) error {
			_, err := list.Create(ctx, v, ceph.SubvolumeSpec{Size: storage.GiB, Mode: 0o777})
			return err
		}},
		{"expand", func(ctx context.Context, v string) error { return list.SetQuota(ctx, v, 2*storage.GiB) }},
		{"snapshot", func(ctx context.Context, v string) error { return list.EnsureSnapshot(ctx, v, "s") }},
		{"restore", func(ctx context.Context, v string) error { return b.cloneByManager(ctx, v, "s", v+"-restored") }},
		{"delete restored", func(ctx context.Context, v string) error { return list.Remove(ctx, v+"-restored") }},
		{"delete snapshot", func(ctx context.Context, v string) error { return list.RemoveSnapshot(ctx, v, "s") }},
		{"delete", list.Remove},
	}}
}
