package agent_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

func TestDisksThatWereAwayComeBackUnlessAPlanIsAtWork(t *testing.T) {
	records := ledger.Of(t.TempDir())
	_, p := made(t, "media")
	record(t, records, p)
	_, busy, err := stack.New("music", "6a5f3c2e-0000-4000-8000-000000000002", disks(3, 4), layout.Policy{Tolerance: 1, Reserve: storage.GiB},
		stack.Volume{FileSystem: "ext4", MountPoint: "/mnt/music"}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	j, err := journal.Create(records.Dir, busy)
	if err == nil {
		err = errors.Join(j.Append(executor.Record{Event: executor.StepBegun}), j.Append(executor.Record{Event: executor.Paused}), j.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	w := &worker{book: records, gate: make(chan error), apart: errors.New("disk D2 stays out")}
	var generation atomic.Uint64
	var log bytes.Buffer
	a := agent.New(agent.Config{
		Ledger: records, Worker: w, Inventory: func() disk.Inventory {
			return disk.Inventory{Generation: generation.Load()}
		}, Log: slog.New(slog.NewTextHandler(&log, nil)),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() { _ = a.Run(ctx) })
	rejoined := func() []string {
		w.mu.Lock()
		defer w.mu.Unlock()
		return slices.Clone(w.rejoined)
	}
	await(t, "disks are looked for at the start", func() bool { return len(rejoined()) == 1 })
	generation.Add(1)
	a.DisksChanged()
	await(t, "disks are looked for when there are others", func() bool { return len(rejoined()) == 2 })
	cancel()
	all.Wait()
	if got := rejoined(); !slices.Equal(got, []string{"media", "media"}) {
		t.Errorf("disks came back into %v", got)
	}
	if n := strings.Count(log.String(), "disk D2 stays out"); n != 1 {
		t.Errorf("said %d times: %s", n, log.String())
	}
}
