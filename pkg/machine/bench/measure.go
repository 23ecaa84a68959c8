package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const smallBlock, largeBlock = 4 * storage.KiB, 4 * storage.MiB

type workload struct {
	name                                  string
	block                                 storage.Bytes
	parallel                              int
	writes, isRandom, syncs, comparesOSDs bool
}

// workloads lists the tests. The first one writes the data that the others use.
func workloads() []workload {
	return []workload{
		{name: "sequential write", block: largeBlock, parallel: 4, writes: true},
		{name: "sequential read", block: largeBlock, parallel: 4},
		{name: "random write", block: smallBlock, parallel: 16, writes: true, isRandom: true, comparesOSDs: true},
		{name: "random read", block: smallBlock, parallel: 16, isRandom: true},
		{name: "synced write", block: smallBlock, parallel: 1, writes: true, isRandom: true, syncs: true},
	}
}

// Measurement is the result of one test.
type Measurement struct {
	Name           string        `json:"name"`
	BlockSize      storage.Bytes `json:"block_size_bytes"`
	Parallel       int           `json:"parallel"`
	BytesPerSecond float64       `json:"bytes_per_second"`
	IOPS           float64       `json:"iops"`
	MedianLatency  float64       `json:"median_latency_seconds"`
	P99Latency     float64       `json:"p99_latency_seconds"`
}

// device is the open volume.
type device struct {
	file    *os.File
	size    int64
	written int64 // the length of its start that has data; Ceph responds to a read of the rest without reading a disk
}

// measure runs a workload for a time, and at least once for each worker.
func (d *device) measure(ctx context.Context, w workload, duration time.Duration) (Measurement, error) {
	block := int64(w.block)
	blocks := cmp.Or(d.written, d.size) / block
	var next atomic.Int64
	offset := func() int64 {
		if w.isRandom {
			return mathrand.Int64N(blocks) * block //nolint:gosec // offsets need not be unpredictable
		}
		return (next.Add(1) - 1) % blocks * block
	}
	var workers sync.WaitGroup
	latencies, errs, started := make([][]time.Duration, w.parallel), make([]error, w.parallel), time.Now()
	for i := range w.parallel {
		workers.Go(func() { latencies[i], errs[i] = d.work(ctx, w, offset, started.Add(duration)) })
	}
	workers.Wait()
	if err := cmp.Or(ctx.Err(), cmp.Or(errs...)); err != nil {
		return Measurement{}, err
	}
	if w.writes { // a write in a cache does not count
		if err := d.file.Sync(); err != nil {
			return Measurement{}, err
		}
	}
	seconds, all := time.Since(started).Seconds(), slices.Concat(latencies...)
	if d.written == 0 {
		d.written = min(next.Load(), blocks) * block
	}
	slices.Sort(all)
	iops := float64(len(all)) / seconds
	return Measurement{
		Name: w.name, BlockSize: w.block, Parallel: w.parallel, IOPS: iops, BytesPerSecond: iops * float64(block),
		MedianLatency: all[len(all)/2].Seconds(), P99Latency: all[len(all)*99/100].Seconds(),
	}, nil
}

func (d *device) work(ctx context.Context, w workload, offset func() int64, deadline time.Time) (latencies []time.Duration, err error) {
	buffer, err := unix.Mmap(-1, 0, int(w.block), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // aligned for O_DIRECT
	if err != nil {
		return nil, fmt.Errorf("allocate a buffer: %w", err)
	}
	defer func() { _ = unix.Munmap(buffer) }()
	_, _ = rand.Read(buffer) // data that cannot be compressed; Read never fails
	for err == nil && ctx.Err() == nil && (len(latencies) == 0 || time.Now().Before(deadline)) {
		binary.LittleEndian.PutUint64(buffer, mathrand.Uint64()) //nolint:gosec // it only makes the blocks differ
		started := time.Now()
		if !w.writes {
			_, err = d.file.ReadAt(buffer, offset())
		} else if _, err = d.file.WriteAt(buffer, offset()); err == nil && w.syncs {
			err = d.file.Sync()
		}
		latencies = append(latencies, time.Since(started))
	}
	return latencies, err
}
