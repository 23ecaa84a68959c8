package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/ceph/go-ceph/rbd"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// writeMode is a way to write blocks of 1 MiB, one at a time.
type writeMode struct {
	name   string
	blocks int
	flags  int // of open(2)
}

// direct compares writes to a mounted volume with the same writes through librbd: with O_DIRECT, and buffered with one sync at the end.
func (b *bench) direct(ctx context.Context) (err error) {
	const image = "hf-bench-direct"
	if err := b.library.side().calls[0].run(ctx, image); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rbd.RemoveImage(b.library.pool, image)) }()
	return b.library.with(image, func(bare *rbd.Image) error {
		for _, mode := range []writeMode{{"direct", 64, unix.O_DIRECT}, {"buffered", 256, 0}} {
			if err := errors.Join(b.writeTo(ctx, storage.RBD, mode, bare), b.writeTo(ctx, storage.CephFS, mode, bare)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *bench) writeTo(ctx context.Context, driver storage.Driver, mode writeMode, bare *rbd.Image) (err error) {
	v, err := b.client.Create(ctx, csiclient.Request{Name: "bench-direct", Driver: driver, Bytes: storage.GiB})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.client.Unmount(ctx, v, ""), b.client.Delete(ctx, v)) }()
	target := filepath.Join(b.scratch, "direct")
	if err := b.client.Mount(ctx, v, csiclient.MountOptions{Target: target}); err != nil {
		return err
	}
	file, err := os.OpenFile(filepath.Join(target, "file"), os.O_CREATE|os.O_WRONLY|mode.flags, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	block, err := unix.Mmap(-1, 0, int(storage.MiB), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // aligned
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unix.Munmap(block)) }()
	_, _ = rand.Read(block)
	var through, library []figures
	var operations int64
	for round := range b.rounds + 1 { // the first round is a warm-up
		var x, y figures
		operations, err = b.operations(ctx, func() (err error) {
			x.rate, err = mode.write(file, block, nil, file.Sync)
			return err
		})
		if err != nil {
			return err
		}
		if y.rate, err = mode.write(bare, block, bare.Flush, bare.Flush); err != nil {
			return err
		}
		if round > 0 {
			through, library = append(through, x), append(library, y)
		}
	}
	fmt.Printf("%-8s %-26s %9.1f MB/s %7.1f MB/s %5.2f  %.1f OSD operations a write\n", mode.name, driver,
		middle(through, rate), middle(library, rate), ratio(through, library, rate), float64(operations)/float64(mode.blocks))
	return nil
}

// write returns the rate in MB/s. A direct write is followed by bypassCache, unless that is nil, and the last buffered write by sync.
func (m writeMode) write(to io.WriterAt, block []byte, bypassCache, sync func() error) (float64, error) {
	start, isDirect := time.Now(), m.flags&unix.O_DIRECT != 0
	for i := range m.blocks {
		_, err := to.WriteAt(block, int64(i*len(block)))
		if err == nil && isDirect && bypassCache != nil {
			err = bypassCache()
		} else if err == nil && !isDirect && i == m.blocks-1 {
			err = sync()
		}
		if err != nil {
			return 0, err
		}
	}
	return float64(m.blocks*len(block)) / 1e6 / time.Since(start).Seconds(), nil
}
