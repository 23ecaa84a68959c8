package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/ceph/go-ceph/cephfs"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/tests/bench/median"
)

// cloneCase is the content of a CephFS volume, and the number of clones that are made of it at once.
type cloneCase struct {
	files  int
	size   storage.Bytes
	atOnce int
}

// clones compares restoring CephFS snapshots with the cloner of Ceph's manager, which has four threads.
func (b *bench) clones(ctx context.Context, cases ...cloneCase) error {
	for _, c := range cases {
		if err := b.compareClones(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) compareClones(ctx context.Context, c cloneCase) (err error) {
	source, err := b.client.Create(ctx, csiclient.Request{Name: "bench-source", Driver: storage.CephFS, Bytes: 10 * storage.GiB})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.client.Delete(ctx, source)) }()
	root := source.Context["subvolumePath"]
	if err := b.fill(root, c); err != nil {
		return err
	}
	snapshot, err := b.client.Snapshot(ctx, source, "bench-source")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.client.DeleteSnapshot(ctx, snapshot)) }()
	group, subvolume := b.cluster.Subvolumes("cephfs", clustermap.DefaultSubvolumeGroup), strings.Split(root, "/")[3]
	snapshots, err := group.Snapshots(ctx, subvolume)
	if err != nil {
		return err
	}
	var own, manager, ratios []float64
	for round := range min(b.rounds, 3) {
		x, err := b.timeClones(ctx, c, round, func(name string) (func() error, error) {
			v, err := b.create(ctx, csiclient.Request{Name: name, Driver: storage.CephFS, Bytes: source.Bytes, FromSnapshot: snapshot.ID})
			return func() error { return b.client.Delete(ctx, v) }, err
		})
		if err != nil {
			return err
		}
		y, err := b.timeClones(ctx, c, round, func(name string) (func() error, error) {
			return func() error { return group.Remove(ctx, name) }, b.cloneByManager(ctx, subvolume, snapshots[0], name)
		})
		if err != nil {
			return err
		}
		own, manager, ratios = append(own, x), append(manager, y), append(ratios, y/x)
	}
	fmt.Printf("%-8s %-16s %9d %10.1f s %10.1f s %7.2f   peak memory %s\n", "clones", fmt.Sprint(c.files, " x ", c.size), c.atOnce,
		median.Of(own), median.Of(manager), median.Of(ratios), processStatus(b.dir, "VmHWM:"))
	return nil
}

// create repeats the call while a copy runs.
func (b *bench) create(ctx context.Context, r csiclient.Request) (v csiclient.Volume, err error) {
	err = wait.Retry(ctx, time.Millisecond, time.Hour, func() (err error) {
		v, err = b.client.Create(ctx, r)
		return err
	}, func(err error) bool { return errors.Is(err, fault.Unavailable) })
	return v, err
}

// timeClones returns the seconds for all clones. It removes them afterwards, and waits until Ceph has freed their space.
func (b *bench) timeClones(
	ctx context.Context, c cloneCase, round int, clone func(name string) (remove func() error, _ error),
) (float64, error) {
	var all errgroup.Group
	removals, start := make([]func() error, c.atOnce), time.Now()
	for i := range removals {
		all.Go(func() (err error) {
			removals[i], err = clone(fmt.Sprint("bench-clone-", round, "-", i))
			return err
		})
	}
	err := all.Wait()
	took := time.Since(start)
	for _, remove := range removals {
		err = errors.Join(err, remove())
	}
	if err != nil {
		return 0, err
	}
	used := cpuTime(b.dir)
	return took.Seconds(), wait.Until(ctx, 2*time.Second, func() (bool, error) {
		before := used
		used = cpuTime(b.dir)
		return used > before && used-before < 0.3, nil
	})
}

func (b *bench) cloneByManager(ctx context.Context, subvolume, snapshot, name string) error {
	const group = clustermap.DefaultSubvolumeGroup
	if _, err := b.cluster.Mgr(ctx, map[string]any{
		"prefix": "fs subvolume snapshot clone", "vol_name": "cephfs", "group_name": group, "sub_name": subvolume, "snap_name": snapshot,
		"target_sub_name": name, "target_group_name": group,
	}, nil); err != nil {
		return err
	}
	return wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		query := map[string]any{"prefix": "fs clone status", "vol_name": "cephfs", "group_name": group, "clone_name": name}
		status, err := b.cluster.Mgr(ctx, query, nil)
		return strings.Contains(string(status), strconv.Quote(ceph.SubvolumeComplete)), err
	})
}

// fill writes random files, a hundred into each directory.
func (b *bench) fill(root string, c cloneCase) (err error) {
	fs, err := cephfs.CreateFromRados(b.library.conn)
	if err != nil {
		return err
	}
	if err := fs.MountWithRoot(root); err != nil {
		return errors.Join(err, fs.Release())
	}
	defer func() { err = errors.Join(err, fs.SyncFs(), fs.Unmount(), fs.Release()) }()
	data := make([]byte, min(c.size, 4*storage.MiB))
	for i := range c.files {
		dir := fmt.Sprint("/", i/100)
		if i%100 == 0 {
			if err := fs.MakeDir(dir, 0o755); err != nil {
				return err
			}
		}
		file, err := fs.Open(fmt.Sprint(dir, "/", i), os.O_WRONLY|os.O_CREATE, 0o644)
		if err != nil {
			return err
		}
		for written := 0; err == nil && written < int(c.size); written += len(data) {
			_, _ = rand.Read(data) // it never fails
			_, err = file.Write(data)
		}
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}
