package nodetest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// mountUntilCleanup stages and publishes a CephFS volume on the bench's node, and returns the path of a file in it.
func (b *bench) mountUntilCleanup(of *volume, c *csi.VolumeCapability) string {
	v, target := &volume{b: b, id: of.id, context: of.context, staging: b.path("staging")}, b.path("pod")
	b.must(v.stage(b.t.Context(), b.cephfs, c))
	b.t.Cleanup(func() {
		ctx := context.WithoutCancel(b.t.Context())
		b.must(errors.Join(v.unpublish(ctx, b.cephfs, target), v.unstage(ctx, b.cephfs)))
	})
	b.must(v.publish(b.t.Context(), b.cephfs, c, target, false))
	return filepath.Join(target, "file")
}

// onTwoNodes returns the paths of one file on two nodes.
func onTwoNodes(t *testing.T, env Env) (first, second string) {
	one, two := newBench(t, env), newBench(t, env)
	two.cephfs = two.newNode("n2", storage.CephFS)
	v, c := one.directoryVolume(256*storage.MiB), mountCap("", rwx)
	return one.mountUntilCleanup(v, c), two.mountUntilCleanup(v, c)
}

func openUntilCleanup(t *testing.T, path string, flags int) *os.File {
	t.Helper()
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|flags, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}

func twoMountsAgree(t *testing.T, env Env) {
	first, second := onTwoNodes(t, env)
	exercise(t, first, second)
}

// directAndBufferedAgree uses a volume for one node, whose mount has the page cache.
func directAndBufferedAgree(t *testing.T, env Env) {
	b := newBench(t, env)
	exercise(t, b.mountUntilCleanup(b.directoryVolume(256*storage.MiB), mountCap("", rwo)))
}

// exercise changes and reads one file at random, in the manner of fsx, and compares each read with a copy in memory. It keeps the file
// open at each path, with and without O_DIRECT.
func exercise(t *testing.T, paths ...string) {
	const steps, window, object = 1500, 128 << 10, 4 << 20
	var files []*os.File
	for _, path := range paths {
		files = append(files, openUntilCleanup(t, path, 0), openUntilCleanup(t, path, syscall.O_DIRECT))
	}
	random := rand.New(rand.NewPCG(tier.Seed(t, "HOLDFAST_FSX_SEED"), 0))
	var model []byte
	resize := func(size int) {
		model = append(model[:min(size, len(model))], make([]byte, max(0, size-len(model)))...)
	}
	for step := range steps {
		n := random.IntN(len(files))
		at, data := random.IntN(window)+random.IntN(2)*(object-window/2), make([]byte, 1+random.IntN(window/2))
		var err error
		switch kind := random.IntN(40); {
		case kind == 0:
			resize(at)
			err = files[n].Truncate(int64(at))
		case kind < 16:
			if kind < 4 {
				at = len(model)
			}
			for i := range data {
				data[i] = byte(random.Uint32())
			}
			resize(max(len(model), at+len(data)))
			copy(model[at:], data)
			_, err = files[n].WriteAt(data, int64(at))
		default:
			err = compareRead(files[n], model, at, data)
		}
		if err != nil {
			t.Fatalf("step %d, mount %d, O_DIRECT %t: %v", step, n/2, n%2 == 1, err)
		}
	}
	for _, file := range files {
		if err := compareRead(file, model, 0, make([]byte, len(model)+1)); err != nil {
			t.Errorf("at the end: %v", err)
		}
	}
}

func compareRead(file *os.File, model []byte, at int, buffer []byte) error {
	n, err := file.ReadAt(buffer, int64(at))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if want := model[min(at, len(model)):min(at+len(buffer), len(model))]; !bytes.Equal(buffer[:n], want) {
		return fmt.Errorf("the %d bytes at offset %d differ from the %d that were written", n, at, len(want))
	}
	return nil
}

// readDuringAppends reads a file while another node appends to it. Each 8 bytes contain their offset.
func readDuringAppends(t *testing.T, env Env) {
	const records, record = 600, 3000
	first, second := onTwoNodes(t, env)
	var model []byte
	for len(model) < records*record {
		model = binary.BigEndian.AppendUint64(model, uint64(len(model)))
	}
	writer, reader := openUntilCleanup(t, first, os.O_APPEND), openUntilCleanup(t, second, 0)
	group, ctx := errgroup.WithContext(t.Context())
	group.Go(func() (err error) {
		for at := 0; at < len(model) && err == nil && ctx.Err() == nil; at += record {
			_, err = writer.Write(model[at : at+record])
		}
		return err
	})
	group.Go(func() error {
		buffer := make([]byte, 64<<10)
		for seen := 0; seen < len(model) && ctx.Err() == nil; {
			at := max(0, seen-2*record)
			n, err := reader.ReadAt(buffer, int64(at))
			if err != nil && !errors.Is(err, io.EOF) {
				return err
			}
			if !bytes.Equal(buffer[:n], model[at:at+n]) {
				return fmt.Errorf("the %d bytes at offset %d are wrong", n, at)
			}
			seen = at + n
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		t.Error(err)
	}
}

// sharedMappings checks which mounts have the page cache, by the call that needs it.
func sharedMappings(t *testing.T, env Env) {
	for name, c := range map[string]struct {
		capability *csi.VolumeCapability
		want       error
	}{
		"several nodes":   {mountCap("", rwx), syscall.ENODEV},
		"with the option": {mountCap("", rwx, attach.PageCacheOption), nil},
		"one node":        {mountCap("", rwo), nil},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, env)
			file := openUntilCleanup(t, b.mountUntilCleanup(b.directoryVolume(64*storage.MiB), c.capability), 0)
			b.must(file.Truncate(1))
			mapped, err := syscall.Mmap(int(file.Fd()), 0, 1, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
			if err == nil {
				b.must(syscall.Munmap(mapped))
			}
			if !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
