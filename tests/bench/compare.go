package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/tests/bench/median"
)

// call is one step in a volume's lifecycle. All steps receive the volume's name, and use it to find the results of earlier steps.
type call struct {
	name string
	run  func(ctx context.Context, volume string) error
}

// side is one implementation of the volume lifecycle. Compared sides have the same steps in the same order. settle waits for background
// work to finish.
type side struct {
	calls  []call
	settle func(ctx context.Context) error
}

// figures are the measurements of one call on one side.
type figures struct {
	rate float64 // volumes per second
	cpu  float64 // CPU milliseconds per volume, for the cluster's processes and this one
}

// compare runs both sides alternately and prints a line for each call.
func (b *bench) compare(ctx context.Context, driver string, inFlight int, a, z side) error {
	if without := b.plan.without; without != "" {
		skipped := func(c call) bool { return strings.Contains(c.name, without) }
		a.calls, z.calls = slices.DeleteFunc(a.calls, skipped), slices.DeleteFunc(z.calls, skipped)
	}
	through, bare := map[string][]figures{}, map[string][]figures{}
	var settling []float64
	for round := range b.rounds + 1 { // the first round is a warm-up
		x, settled, err := b.life(ctx, a, inFlight, fmt.Sprintf("bench-%s-%d-%d", driver, inFlight, round))
		if err != nil {
			return err
		}
		y, _, err := b.life(ctx, z, inFlight, fmt.Sprintf("hf-bench-%s-%d-%d", driver, inFlight, round))
		if err != nil {
			return err
		}
		if round == 0 {
			continue
		}
		settling = append(settling, settled)
		for name := range x {
			through[name], bare[name] = append(through[name], x[name]), append(bare[name], y[name])
		}
	}
	for _, c := range a.calls {
		x, y := through[c.name], bare[c.name]
		fmt.Printf("%-8s %-16s %9d %10.1f/s %10.1f/s %7.2f %9.1f ms %9.1f ms %7.2f\n", driver, c.name, inFlight,
			middle(x, rate), middle(y, rate), ratio(x, y, rate), middle(x, cpu), middle(y, cpu), ratio(x, y, cpu))
	}
	fmt.Printf("%-8s %-16s %9d %10.1f s  (background work after the calls)\n", driver, "settled", inFlight, median.Of(settling))
	return nil
}

func rate(f figures) float64 { return f.rate }
func cpu(f figures) float64  { return f.cpu }

// middle returns the median of one figure.
func middle(all []figures, of func(figures) float64) float64 {
	values := make([]float64, len(all))
	for i, f := range all {
		values[i] = of(f)
	}
	return median.Of(values)
}

// ratio returns the median of the per-round ratios.
func ratio(x, y []figures, of func(figures) float64) float64 {
	values := make([]float64, len(x))
	for i := range x {
		values[i] = of(x[i]) / of(y[i])
	}
	return median.Of(values)
}

// life runs each call for all volumes before it starts the next call. It waits for a call's background work in between, which would
// otherwise count against the next call, and returns the seconds that it waited.
func (b *bench) life(ctx context.Context, s side, inFlight int, prefix string) (all map[string]figures, settled float64, err error) {
	all = map[string]figures{}
	for _, c := range s.calls {
		start, used := time.Now(), cpuTime(b.dir)
		if err := b.each(ctx, c, inFlight, prefix); err != nil {
			return nil, 0, fmt.Errorf("%s: %w", c.name, err)
		}
		n, done := float64(b.volumes), time.Now()
		all[c.name] = figures{n / done.Sub(start).Seconds(), 1000 * (cpuTime(b.dir) - used) / n}
		if err := s.settle(ctx); err != nil {
			return nil, 0, err
		}
		settled += time.Since(done).Seconds()
	}
	return all, settled, nil
}

// each runs a call for all volumes, inFlight at a time.
func (b *bench) each(ctx context.Context, c call, inFlight int, prefix string) error {
	var mu sync.Mutex
	var failed error
	names := make(chan string)
	var workers sync.WaitGroup
	for range inFlight {
		workers.Go(func() {
			for name := range names {
				if err := c.run(ctx, name); err != nil {
					mu.Lock()
					failed = errors.Join(failed, err)
					mu.Unlock()
				}
			}
		})
	}
	for i := range b.volumes {
		names <- prefix + "-" + strconv.Itoa(i)
	}
	close(names)
	workers.Wait()
	return failed
}
