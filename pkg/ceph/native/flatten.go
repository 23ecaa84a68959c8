package native

import (
	"context"
	"sync"
	"syscall"

	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// progressGate forwards progress reports until the caller has returned.
type progressGate struct {
	mu    sync.Mutex
	to    func(done, total uint64)
	total uint64
}

func (p *progressGate) report(done, total uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total = total
	if p.to != nil {
		p.to(done, total)
	}
}

func (p *progressGate) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.to = nil
}

// aborted holds -ECANCELED, which a callback returns to abort a librbd operation.
const aborted = -125

// interruptible returns the callback result that lets librbd continue until ctx is done.
func interruptible(ctx context.Context) int {
	if ctx.Err() != nil {
		return aborted
	}
	return 0
}

func (i *images) Flatten(ctx context.Context, name string, progress func(done, total uint64)) error {
	gate := &progressGate{to: progress}
	defer gate.close()
	return i.open(ctx, "flatten", name, false, func(image *rbd.Image) error {
		if parent, err := parentOf(image); err != nil || parent == (ceph.ImageSnapshotRef{}) {
			return err
		}
		err := image.FlattenWithProgress(func(done, total uint64, _ any) int {
			gate.report(done, total)
			return interruptible(ctx)
		}, nil)
		if err == nil {
			gate.report(gate.total, gate.total) // librbd counts the objects that it has started, so its last count is one short
		}
		return err
	})
}

// sparseSize is the smallest run of zeros that is freed, in bytes. It is librbd's minimum (librbd.h, rbd_sparsify).
const sparseSize = 4 << 10

func (i *images) Sparsify(ctx context.Context, name string) error {
	err := i.open(ctx, "sparsify", name, false, func(image *rbd.Image) error {
		return image.SparsifyWithProgress(sparseSize, func(uint64, uint64, any) int { return interruptible(ctx) }, nil)
	})
	if errno(err) == syscall.EROFS { // librbd handed the exclusive lock to another client
		return fault.New(fault.Aborted,
			"sparsifying image %s was interrupted, because another client or request needed the image; try again when it is not in use",
			i.path(name))
	}
	return err
}
