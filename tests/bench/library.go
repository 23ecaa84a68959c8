package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// library is the baseline that uses only go-ceph, with Ceph's default settings.
type library struct {
	conn *rados.Conn
	pool *rados.IOContext // "rbd"
}

func openLibrary(to ceph.Endpoint, as ceph.Credentials) (*library, error) {
	conn, err := rados.NewConnWithUser(as.User)
	if err != nil {
		return nil, fmt.Errorf("make a client: %w", err)
	}
	err = errors.Join(conn.SetConfigOption("mon_host", strings.Join(to.Monitors, ",")), conn.SetConfigOption("key", as.Key.Reveal()))
	if err == nil {
		err = conn.Connect()
	}
	if err != nil {
		return nil, fmt.Errorf("connect to cluster %s: %w", to.ID, err)
	}
	pool, err := conn.OpenIOContext("rbd")
	if err != nil {
		conn.Shutdown()
		return nil, fmt.Errorf("open pool rbd: %w", err)
	}
	return &library{conn, pool}, nil
}

func (l *library) close() {
	l.pool.Destroy()
	l.conn.Shutdown()
}

// with runs fn on the opened image.
func (l *library) with(image string, fn func(*rbd.Image) error) error {
	opened, err := rbd.OpenImage(l.pool, image, rbd.NoSnapshot)
	if err != nil {
		return err
	}
	return errors.Join(fn(opened), opened.Close())
}

// clone creates the image child from a snapshot.
func (l *library) clone(parent, snapshot, child string) error {
	options := rbd.NewRbdImageOptions()
	defer options.Destroy()
	if err := options.SetUint64(rbd.ImageOptionCloneFormat, 2); err != nil {
		return err
	}
	return rbd.CloneImage(l.pool, parent, snapshot, l.pool, child, options)
}

func (l *library) side() side {
	remove := func(_ context.Context, v string) error { return rbd.RemoveImage(l.pool, v) }
	return side{settle: nothing, calls: []call{
		{"create", func(_ context.Context, v string) error {
			options := rbd.NewRbdImageOptions()
			defer options.Destroy()
			return rbd.CreateImage(l.pool, v, uint64(storage.GiB), options)
		}},
		{"expand", func(_ context.Context, v string) error {
			return l.with(v, func(image *rbd.Image) error { return image.Resize(uint64(2 * storage.GiB)) })
		}},
		{"snapshot", func(_ context.Context, v string) error {
			return l.with(v, func(image *rbd.Image) error {
				_, err := image.CreateSnapshot("s")
				return err
			})
		}},
		{"restore", func(_ context.Context, v string) error { return l.clone(v, "s", v+"-restored") }},
		{"delete restored", func(ctx context.Context, v string) error { return remove(ctx, v+"-restored") }},
		{"delete snapshot", func(_ context.Context, v string) error {
			return l.with(v, func(image *rbd.Image) error { return image.GetSnapshot("s").Remove() })
		}},
		{"clone", func(_ context.Context, v string) error {
			return l.with(v, func(image *rbd.Image) error {
				snapshot, err := image.CreateSnapshot("c")
				if err != nil {
					return err
				}
				return errors.Join(l.clone(v, "c", v+"-clone"), snapshot.Remove())
			})
		}},
		{"delete clone", func(ctx context.Context, v string) error { return remove(ctx, v+"-clone") }},
		{"delete", remove},
	}}
}
