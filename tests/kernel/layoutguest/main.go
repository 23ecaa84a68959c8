// Command layoutguest runs stack plans in a guest under a write load and reports the resulting state. Its only input is the plans; it
// learns about earlier boots from their journals.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stacksteps"
	"github.com/holdfast-storage/holdfast/tests/kernel/layoutdisks"
	"github.com/holdfast-storage/holdfast/tests/kernel/layoutload"
	"github.com/holdfast-storage/holdfast/tests/kernel/layoutrun"
)

func main() {
	dir := flag.String("dir", "", "directory of the host: plans, journals, acknowledgements, report")
	flag.Parse()
	if err := run(*dir); err != nil {
		fmt.Println("error:", err)
		if state, err := os.ReadFile("/proc/mdstat"); err == nil {
			fmt.Printf("%s", state)
		}
		if out, err := exec.Command("dmesg").Output(); err == nil {
			fmt.Printf("the kernel says:\n%s", out[max(0, len(out)-3000):])
		}
		os.Exit(1)
	}
}

// guest is the state of one boot.
type guest struct {
	dir     string
	job     layoutrun.Job
	machine *stacksteps.Machine
	load    *layoutload.Background
	report  layoutrun.Report
	appends int
	acked   atomic.Int64 // counted only on logged disks
	disks   *layoutdisks.Disks
	pulled  bool
	broken  int
	rotten  plan.DiskID
}

func run(dir string) error {
	g := &guest{dir: dir}
	data, err := os.ReadFile(filepath.Join(dir, layoutrun.JobFile))
	if err == nil {
		err = json.Unmarshal(data, &g.job)
	}
	if err != nil {
		return err
	}
	ctx := context.Background()
	devices, err := g.fabric()
	if err != nil {
		return err
	}
	g.machine = stacksteps.New(devices, command.System{}, func() storage.Bytes { return g.job.Limit })
	g.machine.Events = filepath.Join(dir, "events")
	g.machine.Interval = 100 * time.Millisecond
	if err := g.activate(ctx); err != nil {
		return err
	}
	for i, name := range g.job.Plans {
		for _, f := range g.job.Faults[i] {
			if err := g.fault(ctx, f); err != nil {
				return errors.Join(err, g.stop())
			}
		}
		if err := g.plan(ctx, name); err != nil {
			return errors.Join(err, g.stop())
		}
	}
	if err := g.stop(); err != nil {
		return err
	}
	return g.finish(ctx)
}

// newest returns the journal of the most recently started plan, or an empty entry if no plan has started.
func (g *guest) newest() (journal.Entry, error) {
	entries, err := journal.List(filepath.Join(g.dir, "journals"))
	for _, e := range slices.Backward(entries) {
		if len(e.Records) > 0 {
			return e, err
		}
	}
	return journal.Entry{}, err
}

// activate activates the stack that existed before this boot, which is the stack of the most recently started plan.
func (g *guest) activate(ctx context.Context) error {
	e, err := g.newest()
	if err != nil || len(e.Records) == 0 {
		return err
	}
	if err := g.machine.Activate(ctx, layoutrun.State(e.Plan)); err != nil {
		return fmt.Errorf("activate: %w", err)
	}
	g.begin(ctx, e.Plan)
	return nil
}

// plan runs or resumes one plan.
func (g *guest) plan(ctx context.Context, name string) error {
	data, err := os.ReadFile(filepath.Join(g.dir, name))
	if err != nil {
		return err
	}
	p, err := plan.Parse(data)
	if err != nil {
		return err
	}
	journals := filepath.Join(g.dir, "journals")
	j, err := journal.Create(journals, p)
	if errors.Is(err, fault.Exists) {
		j, err = journal.Open(journals, p.ID)
	}
	if err != nil {
		return err
	}
	defer j.Close()
	start := time.Now()
	e := &executor.Executor{Registry: g.machine.Registry(), Now: time.Now, Watch: g.watch}
	err = e.Run(ctx, p, &counted{Journal: j, guest: g})
	if err != nil && g.pulled {
		g.report.Stopped = err.Error()
		if err = g.disks.PutBack(g.job.PullDisk); err == nil {
			err = e.Run(ctx, p, &counted{Journal: j, guest: g})
		}
	}
	g.report.Took = append(g.report.Took, time.Since(start).Seconds())
	fmt.Printf("%s: %s in %.1f s: %v\n", name, p.What, time.Since(start).Seconds(), err)
	if err == nil {
		g.begin(ctx, p)
		err = g.linger(ctx)
	}
	return err
}

func (g *guest) linger(ctx context.Context) error {
	want := g.acked.Load() + int64(g.job.Linger)
	return wait.Until(ctx, 10*time.Millisecond, func() (bool, error) { return g.acked.Load() >= want, nil })
}

// begin starts the load once the file system is mounted.
func (g *guest) begin(ctx context.Context, p plan.Plan) {
	s := layoutrun.State(p)
	existing, err := os.ReadFile("/proc/mounts")
	if g.load != nil || g.job.Rate == 0 || err != nil || !layoutrun.Contains(string(existing), s.Volume.MountPoint) {
		return
	}
	g.load = layoutload.Start(ctx, g.loader(s))
}

func (g *guest) loader(s stack.Stack) layoutload.Load {
	load := layoutload.Load{Dir: s.Volume.MountPoint, Acks: g.dir, Rate: g.job.Rate}
	if g.job.Fabric == "logged" {
		load.Acked = func(version uint64) error {
			g.acked.Add(1)
			return layoutdisks.Mark(fmt.Sprintf(layoutrun.MarkAck, version))
		}
	}
	return load
}

func (g *guest) stop() error {
	if g.load == nil {
		return nil
	}
	written, err := g.load.Stop()
	g.load = nil
	g.report.Written += written
	if err != nil {
		return fmt.Errorf("load: %w", err)
	}
	return nil
}

// watch asks the host to kill the guest in the middle of a step, if the job specifies such a point. The write load and md keep running
// until the host sees the request.
func (g *guest) watch(s executor.Status) {
	if reached(s, g.job.Pull) && !g.pulled {
		g.pulled = true
		if err := g.disks.Pull(g.job.PullDisk); err != nil {
			fmt.Println("pull:", err)
		}
	}
	if reached(s, g.job.Kill) {
		layoutrun.AskToDie(g.dir, fmt.Sprintf("step %d at %.3f", s.Step, float64(s.Progress.Done)/float64(s.Progress.Total)))
	}
}

// reached reports whether a step has progressed to the point k.
func reached(s executor.Status, k layoutrun.Kill) bool {
	return k.Fraction > 0 && s.Step == k.Step && string(s.Plan) == k.Plan && s.Progress.Total > 0 &&
		float64(s.Progress.Done) >= k.Fraction*float64(s.Progress.Total)
}

// counted is a journal that crashes the guest at a given write.
type counted struct {
	*journal.Journal
	guest *guest
}

// Append crashes the guest before or after the write that the job specifies.
func (c *counted) Append(r executor.Record) error {
	k, n := c.guest.job.Kill, c.guest.appends
	c.guest.appends++
	if k.Append == n+1 && k.Before {
		c.guest.die(n)
	}
	err := c.Journal.Append(r)
	if err == nil && c.guest.job.Fabric == "logged" {
		err = layoutdisks.Mark(fmt.Sprintf(layoutrun.MarkJournal, len(c.Records()), c.Plan().ID))
	}
	if k.Append == n+1 && !k.Before {
		c.guest.die(n)
	}
	return err
}

func (g *guest) die(n int) {
	layoutrun.AskToDie(g.dir, fmt.Sprintf("journal write %d", n+1))
	select {} // the host kills the machine
}
