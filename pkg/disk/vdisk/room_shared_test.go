package vdisk_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/transfer"
)

// On a file system with reflinks, a VDI larger than half the free space fits, but a compressed image does not.
func TestThereIsRoomForACopyThatShares(t *testing.T) {
	at := xfs(t, 400*mib)
	var fs unix.Statfs_t
	must(t, unix.Statfs(at, &fs))
	most := int64(fs.Bavail) * fs.Frsize / 4 * 3
	for target, fits := range map[vdisk.Target]bool{
		{Format: vdisk.Raw}: true, {Format: vdisk.VDI}: true, {Format: vdisk.VMDK}: true,
		{Format: vdisk.VMDK, Subformat: "streamOptimized"}: false,
	} {
		target.Path = filepath.Join(at, "disk")
		p := openPartial(t, target.Path)
		must(t, p.Start(400*mib, "1"))
		r := p.Room(target)
		r.Add(content.Span{Length: most})
		if err := r.Check(); fits != (err == nil) || err != nil && !errors.Is(err, fault.Exhausted) {
			t.Errorf("%s %s: %v", target.Format, target.Subformat, err)
		}
		closePartial(t, p)
		must(t, vdisk.Discard(target.Path))
	}
}

// A conversion that passed the space check succeeds, even if each MiB of the disk has a hole smaller than a grain.
func TestASharedCopyTakesNoMoreThanWasSaid(t *testing.T) {
	at := xfs(t, 400*mib)
	var fs unix.Statfs_t
	must(t, unix.Statfs(at, &fs))
	target := vdisk.Target{Path: filepath.Join(at, "disk"), Format: vdisk.VMDK}
	p := openPartial(t, target.Path)
	defer closePartial(t, p)
	data := bytes.Repeat([]byte("data"), transfer.ChunkSize/4)
	for at := 512 << 10; at < len(data); at += mib {
		clear(data[at : at+32<<10])
	}
	chunks := int64(fs.Bavail) * fs.Frsize / 4 * 3 / transfer.ChunkSize
	size := chunks * transfer.ChunkSize
	must(t, p.Start(size, "1"))
	r := p.Room(target)
	r.Add(content.Span{Length: size})
	must(t, r.Check())
	for n := range chunks {
		must(t, p.Write(t.Context(), transfer.Chunk{Offset: n * transfer.ChunkSize, Length: len(data)}, data))
	}
	must(t, p.Keep(t.Context(), transfer.Mark{UpTo: size, Digest: "d"}))
	must(t, p.Become(t.Context(), target, nil))
}
