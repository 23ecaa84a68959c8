package disk

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	// DefaultPatience is the timeout for reading a disk. Spinning up takes about ten seconds. After 30 seconds the kernel aborts a SCSI
	// command, and then retries it for minutes.
	DefaultPatience = 40 * time.Second
	// scanStaggerDelay is how long a scan waits for one disk before it starts the next one concurrently.
	scanStaggerDelay = 2 * time.Second
)

// deviceRead is a read of a device. A hung read cannot be cancelled, and blocks a thread.
type deviceRead struct {
	started time.Time
	done    chan struct{}
}

// pendingReads are the unfinished reads of all Scanners, by path.
var pendingReads sync.Map

// startRead calls the function do, which reads the device at path, in a goroutine. If an earlier read of the device has been blocked for
// longer than timeout, startRead returns the earlier read instead of starting another.
func startRead(path string, timeout time.Duration, do func()) (v *deviceRead, requested bool) {
	v = &deviceRead{started: time.Now(), done: make(chan struct{})}
	if earlier, exists := pendingReads.LoadOrStore(path, v); exists && time.Since(earlier.(*deviceRead).started) >= timeout {
		return earlier.(*deviceRead), false
	}
	go func() {
		defer close(v.done)
		defer pendingReads.CompareAndDelete(path, v)
		do()
	}()
	return v, true
}

// waitFor waits for the read to finish and reports whether it did. The given timeout is measured from the start of the read.
func (v *deviceRead) waitFor(ctx context.Context, long time.Duration) bool {
	timeout := time.NewTimer(long - time.Since(v.started))
	defer timeout.Stop()
	select {
	case <-v.done:
	case <-timeout.C:
	case <-ctx.Done():
	}
	select { // a finished read wins over a timeout
	case <-v.done:
		return true
	default:
		return false
	}
}

// deviceScan is the scan of one device.
type deviceScan struct {
	*deviceRead
	requested   bool
	timedOut    bool  // set by Scanner.disks
	kernelFacts facts // the facts that the kernel reports
	probedFacts facts // kernelFacts plus the device's contents, once the read finishes
}

func (s *Scanner) startScan(ctx context.Context, k kernel, name string) *deviceScan {
	f := s.readFacts(k, name)
	g := &deviceScan{kernelFacts: f, probedFacts: f}
	g.probedFacts.failedChecks = slices.Clone(f.failedChecks)
	used := s.eye
	g.deviceRead, g.requested = startRead(s.path(name), s.cfg.Patience, func() { s.probeDisk(used, k, &g.probedFacts) })
	if g.requested && !g.waitFor(ctx, scanStaggerDelay) {
		s.eye = new(scanBuffers) // the slow read is still using the old buffers
	}
	return g
}

// disks waits for the result of the scan: the device, and its partitions that count as parts. After a timeout it returns only the kernel's
// data, and marks the disk as not free.
func (s *Scanner) disks(ctx context.Context, g *deviceScan) []storage.Disk {
	if g.requested && g.waitFor(ctx, s.cfg.Patience) {
		return append([]storage.Disk{g.probedFacts.Disk}, g.probedFacts.parts...)
	}
	g.timedOut = true
	f := g.kernelFacts
	f.failedChecks = append(f.failedChecks, fmt.Sprintf("reading the device has not finished after %s", s.cfg.Patience))
	f.Reasons = reasons(f, s.cfg.MinSize, s.cfg.FSID)
	return []storage.Disk{f.Disk}
}

// await waits for the device until ctx is done. A caller that acts on a disk must not mistake an unresponsive one for a blank one.
func (s *Scanner) await(ctx context.Context, k kernel, name string) (storage.Disk, error) {
	for {
		g := s.startScan(ctx, k, name)
		select {
		case <-g.done:
			if g.requested {
				return g.probedFacts.Disk, nil
			}
		case <-ctx.Done():
			return storage.Disk{}, fault.New(fault.Unavailable, "disk %s (%s) does not respond: %w", g.kernelFacts.ID, name, ctx.Err())
		}
	}
}
