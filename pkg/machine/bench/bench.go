// Package bench measures what a cluster delivers to a volume on this machine.
//
// Invariant: the temporary volume is recorded in the data directory before it is created, and the record is removed last. The supervisor
// therefore finds the volume of a benchmark that was killed. The package must not import a service.
package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Result is the output of `holdfast bench`.
type Result struct {
	VolumeSize storage.Bytes `json:"volume_size_bytes"`
	// Written is the part of the volume that the tests have used. The OSDs' caches serve many reads of a small part.
	Written storage.Bytes `json:"written_bytes"`
	Health  health.Level  `json:"health"` // before the first test
	Tests   []Measurement `json:"tests"`
	OSDs    []OSDLatency  `json:"osds"`
	// OSDsUnknown is why the OSDs could not be compared.
	OSDsUnknown string `json:"osds_unknown,omitempty"`
}

// Benchmark is one run.
type Benchmark struct {
	Dir      string
	Ceph     commands.Conn
	Size     storage.Bytes // see VolumeSize
	Duration time.Duration // of each test
	Progress func(supervisorapi.Event)
}

const (
	minVolume, maxVolume = 64 * storage.MiB, 16 * storage.GiB
	// freeShare keeps an OSD that is at maxUsed below Ceph's nearfull ratio of 85 %.
	freeShare = 10
	maxUsed   = 0.8
)

// VolumeSize returns the size of the temporary volume. It returns fault.Precondition if a benchmark could harm the cluster.
func VolumeSize(st *statusapi.Status) (storage.Bytes, error) {
	refuse := func(format string, args ...any) (storage.Bytes, error) {
		return 0, fault.New(fault.Precondition, "no benchmark was started, because %s: see `holdfast status`", fmt.Sprintf(format, args...))
	}
	for _, c := range st.Checks {
		isFull := slices.Contains([]codes.Code{codes.PoolNearFull, codes.PoolFull, codes.HostNearFull, codes.HostFull}, codes.Code(c.Code))
		if isFull || c.Severity == health.Err {
			return refuse("%s (%s)", c.Message, c.Code)
		}
	}
	free := int64(-1)
	for _, p := range st.Pools {
		if slices.Contains(p.Applications, "rbd") && (free < 0 || p.MaxAvail < free) {
			free = p.MaxAvail
		}
	}
	if st.State != statusapi.StateUp || free < 0 {
		return refuse("the cluster's free space is unknown")
	}
	for _, osd := range st.OSDs.List {
		if osd.In && float64(osd.Used) > maxUsed*float64(osd.Size) {
			return refuse("the cluster is nearly full, with osd.%d at %d %%", osd.ID, 100*osd.Used/osd.Size)
		}
		if file, err := os.Stat(osd.Store); err == nil && file.Mode().IsRegular() { // it is sparse, and may get each of three copies
			free = min(free, st.Capacity.HostFree/3)
		}
	}
	size := min(storage.Bytes(free)/freeShare/largeBlock*largeBlock, maxVolume)
	if size < minVolume {
		return refuse("the cluster is nearly full, with %s free for volumes", storage.Bytes(free))
	}
	return size, nil
}

// Run creates the volume, runs the tests, and removes it, also if ctx is cancelled. It returns fault.Busy if another benchmark runs.
func (b Benchmark) Run(ctx context.Context) (r Result, err error) {
	v, err := claimVolume(b.Dir)
	if err != nil {
		return r, err
	}
	defer v.close()
	defer func() {
		if failed := b.step("cleanup", func() error { return v.remove(context.WithoutCancel(ctx)) }); failed != nil {
			err = errors.Join(err, fmt.Errorf("%w; the supervisor will retry", failed))
		}
	}()
	if err := b.step("volume", func() error { return v.create(ctx, b.Size) }); err != nil {
		return r, err
	}
	file, err := os.OpenFile(v.device(), os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		return r, fmt.Errorf("open the temporary volume: %w", err)
	}
	defer file.Close()
	return b.runTests(ctx, &device{file: file, size: int64(b.Size)})
}

func (b Benchmark) runTests(ctx context.Context, d *device) (Result, error) {
	r := Result{VolumeSize: b.Size, OSDs: []OSDLatency{}}
	for _, w := range workloads() {
		err := b.step(w.name, func() error {
			if w.comparesOSDs {
				compare := sampleOSDs(ctx, b.Ceph)
				defer func() { r.OSDs, r.OSDsUnknown = compare() }()
			}
			m, err := d.measure(ctx, w, b.Duration)
			r.Tests = append(r.Tests, m)
			return err
		})
		if err != nil {
			return r, fmt.Errorf("%s: %w", w.name, err)
		}
	}
	r.Written = storage.Bytes(d.written)
	return r, nil
}

func (b Benchmark) step(name string, do func() error) error {
	started := time.Now()
	b.Progress(supervisorapi.Event{Step: name, State: supervisorapi.EventStart})
	if err := do(); err != nil {
		b.Progress(supervisorapi.Event{Step: name, State: supervisorapi.EventFail})
		return err
	}
	b.Progress(supervisorapi.Event{Step: name, State: supervisorapi.EventDone, Took: time.Since(started).Seconds()})
	return nil
}
