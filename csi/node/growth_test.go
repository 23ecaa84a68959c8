package node

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// runner adapts a function to command.Runner.
type runner func(ctx context.Context, c command.Cmd) (command.Result, error)

func (r runner) Run(ctx context.Context, c command.Cmd) (command.Result, error) { return r(ctx, c) }

func TestAFileSystemGrowsToItsEndThoughTheCallerGaveUp(t *testing.T) {
	r := newRig(t)
	r.must(r.stageAs(mounted("ext4", rwo)))
	r.must(r.unstageIt())
	r.must(r.images.Resize(t.Context(), r.image, 128*storage.MiB))
	ctx, cancel := context.WithCancel(t.Context())
	r.fs.run = runner(func(ctx context.Context, c command.Cmd) (command.Result, error) {
		if c.Name == "e2fsck" {
			cancel() // kubelet's deadline
		}
		if err := ctx.Err(); err != nil { // the program is killed
			return command.Result{}, err
		}
		return r.machine.Run(ctx, c)
	})
	_, _ = r.NodeStageVolume(ctx, r.request(mounted("ext4", rwo)))
	checks := r.machine.count("e2fsck")
	r.must(r.stageAs(mounted("ext4", rwo)))
	if n := r.machine.count("resize2fs"); n != 1 {
		t.Errorf("resize2fs ran %d times, want once", n)
	}
	if n := r.machine.count("e2fsck"); n != checks {
		t.Errorf("the next call checked the file system again")
	}
}

func TestAllOfAnExt4IsCheckedOnlyWhereItCannotGrowMounted(t *testing.T) {
	for _, refused := range []bool{false, true} {
		r := newRig(t)
		r.must(r.stageAs(mounted("ext4", rwo)))
		r.must(r.unstageIt())
		r.must(r.images.Resize(t.Context(), r.image, 128*storage.MiB))
		full := 0
		r.fs.run = runner(func(ctx context.Context, c command.Cmd) (command.Result, error) {
			if c.Name == "e2fsck" && c.Args[0] == "-f" {
				full++
			}
			if at, _ := r.machine.At(r.staging); c.Name == "resize2fs" && at != nil && refused {
				return command.Result{}, &command.ExitError{Cmd: c.Name, Code: 1}
			}
			return r.machine.Run(ctx, c)
		})
		r.must(r.stageAs(mounted("ext4", rwo)))
		if want := refused || !mayGrowOnline(); full > 0 != want {
			t.Errorf("refused while mounted: %t: %d full checks", refused, full)
		}
		if at, _ := r.machine.At(r.staging); at == nil {
			t.Errorf("refused while mounted: %t: not mounted in the end", refused)
		}
	}
}

// mke2fs omits the last block group if it would be too short. Such a file system cannot grow further.
func TestWhatMke2fsLeavesUnusedIsNoRoomToGrow(t *testing.T) {
	tier.NeedPrograms(t, "mkfs.ext4")
	fs := filesystems{run: command.System{}}
	const group = 128 * storage.MiB
	// block group 243 = 3^5 holds a copy of the superblock
	for _, size := range []storage.Bytes{64 * storage.MiB, 20e9, 160*group + 2*storage.MiB, 243*group + 6*storage.MiB} {
		device := filepath.Join(t.TempDir(), "device")
		if err := os.WriteFile(device, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(device, int64(size)); err != nil {
			t.Fatal(err)
		}
		if err := fs.make(t.Context(), device, "ext4", "", false); err != nil {
			t.Fatal(err)
		}
		if small, err := canGrow(device, "ext4", size); err != nil || small {
			t.Errorf("%d bytes, just made: smaller than its device: %t, %v", size, small, err)
		}
		if small, err := canGrow(device, "ext4", size+size/10); err != nil || !small {
			t.Errorf("%d bytes, grown by a tenth: smaller than its device: %t, %v", size, small, err)
		}
	}
}
