package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// heldDevice keeps a raw device open, so that unstaging fails. It then checks that closing the device does not detach it while the next pod
// uses it.
func heldDevice(t *testing.T, env Env) {
	for _, c := range []struct {
		name    string
		forget  bool // the record is lost, too
		unstage func(ctx context.Context, v *volume, held *os.File) error
	}{
		{"it is told so", false, justUnstage},
		{"the plugin crashed in it", false, crashInDetach},
		{"the plugin crashed in it and its record is lost", true, crashInDetach},
		{"the plugin crashed after the device and before its export", false, clearDevice},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBench(t, env)
			ctx := t.Context()
			v, raw := b.imageVolume(64*storage.MiB), blockCap(rwo)
			target := b.path("device")
			b.must(v.stage(ctx, b.rbd, raw))
			b.must(v.publish(ctx, b.rbd, raw, target, false))
			var st unix.Stat_t
			b.must(unix.Stat(target, &st))
			held, err := os.Open(fmt.Sprintf("/dev/loop%d", unix.Minor(st.Rdev))) // as udev and similar programs do
			b.must(err)
			defer held.Close()
			b.must(v.unpublish(ctx, b.rbd, target))
			unstage := func(how func(context.Context, *volume, *os.File) error) error {
				short, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				return how(short, v, held)
			}
			err = unstage(c.unstage)
			for tries := 0; tries < 20 && errors.Is(err, fault.Unavailable); tries++ { // retry after a timeout
				err = unstage(justUnstage)
			}
			if !errors.Is(err, fault.Busy) || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("unstage: got %v, want busy, and not that time ran out", err)
			}
			if c.forget {
				b.forget()
			}
			b.must(v.stage(ctx, b.rbd, raw))
			b.must(v.publish(ctx, b.rbd, raw, target, false))
			b.must(held.Close())
			content := bytes.Repeat([]byte("Holdfast"), 1<<10)
			b.must(writeDevice(target, content))
			got := make([]byte, len(content))
			f, err := os.Open(target)
			b.must(err)
			if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, content) {
				t.Errorf("the device after its previous user closed it: %v", err)
			}
			b.must(f.Close())
			b.must(v.unpublish(ctx, b.rbd, target))
			b.must(v.unstage(ctx, b.rbd))
			b.unwatched(v)
		})
	}
}

func justUnstage(ctx context.Context, v *volume, _ *os.File) error { return v.unstage(ctx, v.b.rbd) }

// crashInDetach leaves a loop device in the state of an interrupted unstage.
func crashInDetach(ctx context.Context, v *volume, held *os.File) error {
	own, err := os.Open(held.Name())
	if err != nil {
		return err
	}
	defer own.Close()
	return clearDevice(ctx, v, own)
}

func clearDevice(_ context.Context, _ *volume, held *os.File) error {
	if _, err := unix.IoctlRetInt(int(held.Fd()), unix.LOOP_CLR_FD); err != nil {
		return err
	}
	return fault.New(fault.Busy, "crashed")
}
