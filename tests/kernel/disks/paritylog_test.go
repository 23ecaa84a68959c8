//go:build umlguest

package disks

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
)

// TestParityLogIsRemovedDuringWrites crashes the kernel unless the writes are drained first.
func TestParityLogIsRemovedDuringWrites(t *testing.T) {
	const uuid = "11111111-2222-3333-4444-555555555555"
	tool := md.Tool{Run: command.System{}, Sys: "/sys"}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	find := func() md.Array {
		t.Helper()
		a, err := tool.Find(uuid)
		must(err)
		return a
	}
	must(tool.Create(t.Context(), md.Creation{
		Name: "log", UUID: uuid, Level: "raid5", Component: 32 * storage.MiB, DataOffset: 8 * storage.MiB, Chunk: 64 * storage.KiB,
		AssumeClean: true, Members: []string{"/dev/ubda", "/dev/ubdb", "/dev/ubdc"},
	}))
	device, err := os.OpenFile(find().Path(), os.O_WRONLY|syscall.O_DIRECT, 0)
	must(err)
	defer device.Close()
	block, err := unix.Mmap(-1, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	must(err)
	write := func() error {
		_, err := device.WriteAt(block, rand.Int64N(16000)*4096)
		return err
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var writers errgroup.Group
	for range 8 {
		writers.Go(func() (err error) {
			for err == nil && ctx.Err() == nil {
				err = write()
			}
			return err
		})
	}
	for range 60 {
		must(tool.Protect(ctx, find(), "ppl"))
		time.Sleep(20 * time.Millisecond)
		must(tool.Protect(ctx, find(), "resync"))
	}
	stop()
	must(writers.Wait())

	// This is what a process leaves that is killed while it waits for the writes.
	must(errors.Join(tool.Protect(t.Context(), find(), "ppl"),
		os.WriteFile("/sys/block/"+find().Device+"/md/suspend_hi", []byte("4611686018427387903"), 0)))
	writers.Go(write)
	if !find().WritesBlocked {
		t.Error("the blocked writes are not reported")
	}
	must(errors.Join(tool.Protect(t.Context(), find(), "resync"), writers.Wait()))
	if a := find(); a.WritesBlocked || a.Consistency != "resync" {
		t.Errorf("the array is %+v", a)
	}
}
