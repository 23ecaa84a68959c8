package coordinator_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// BenchmarkRecovery measures the time from killing the leader of three to the next committed write. It reports the median and maximum of
// ten runs.
func BenchmarkRecovery(b *testing.B) {
	for b.Loop() {
		c := start(b, 3, nil)
		admin := c.client(c.open("admin"))
		c.leader(admin)
		ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
		defer cancel()
		var took []float64
		for i := range 10 {
			if err := set(ctx, admin, "before", i+1); err != nil {
				b.Fatal(err)
			}
			leader := c.leader(admin)
			c.end(leader, syscall.SIGKILL)
			since := time.Now()
			if err := set(ctx, admin, "after", i+1); err != nil {
				b.Fatal(err)
			}
			took = append(took, float64(time.Since(since).Milliseconds()))
			c.run(leader)
			c.leader(admin)
			time.Sleep(3 * time.Second) // let the member catch up
		}
		slices.Sort(took)
		b.ReportMetric(took[len(took)/2], "ms-median")
		b.ReportMetric(took[len(took)-1], "ms-longest")
	}
}

// BenchmarkWatchers measures how long a change takes to reach 500 watchers, each on its own connection. It reports the median and the
// maximum.
func BenchmarkWatchers(b *testing.B) {
	const watchers = 500
	for b.Loop() {
		c := start(b, 3, nil)
		admin, agent := who{b, c.client(c.open("admin"))}, c.issue("agent", "n1")
		leader := c.leader(admin.client)
		ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
		defer cancel()
		p := waiting(b, admin, who{b, c.client(agent)})
		heard := make(chan time.Time, watchers)
		var ready, wait sync.WaitGroup
		for range watchers {
			client := coordinatorapi.New(agent, []string{c.address[leader]})
			b.Cleanup(client.Close)
			ready.Add(1)
			wait.Go(func() { watchOnce(ctx, b, client, c.address[leader], &ready, heard) })
		}
		ready.Wait()
		since := time.Now()
		if _, err := admin.change(coordinatorv1.ChangePlanRequest_VERB_CANCEL, p, ""); err != nil {
			b.Fatal(err)
		}
		wait.Wait()
		close(heard)
		var took []float64
		for at := range heard {
			took = append(took, float64(at.Sub(since).Milliseconds()))
		}
		if len(took) != watchers {
			b.Fatalf("%d of %d watchers heard of the change", len(took), watchers)
		}
		slices.Sort(took)
		b.ReportMetric(took[len(took)/2], "ms-median")
		b.ReportMetric(took[len(took)-1], "ms-last")
	}
}

// watchOnce watches until the plan has changed.
func watchOnce(
	ctx context.Context, b *testing.B, client *coordinatorapi.Client, address string, ready *sync.WaitGroup, heard chan<- time.Time,
) {
	api, err := client.At(address)
	if err != nil {
		ready.Done()
		b.Error(err)
		return
	}
	stream, err := api.WatchPlans(ctx, &coordinatorv1.WatchPlansRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	ready.Done()
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		b.Error(err)
		return
	}
	heard <- time.Now()
}

// waiting proposes a plan for the agent's node, and leaves it unapproved.
func waiting(b *testing.B, admin, agent who) plan.ID {
	b.Helper()
	p, data := reshape(b, `{"disks":["A"]}`)
	err := errors.Join(agent.report(), agent.setSubject(`{"disks":["A"]}`))
	if err == nil {
		_, err = admin.propose(data)
	}
	if err != nil {
		b.Fatal(err)
	}
	return p.ID
}
