package agent_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// osds counts the requests to start the OSDs and records which disks were busy at the time.
type osds struct {
	agent.OSDs

	list []agentapi.OSD

	mu    sync.Mutex
	asked int
	busy  []storage.DiskID
}

func (o *osds) List(context.Context) ([]agentapi.OSD, error) { return o.list, nil }

func (o *osds) Standings(context.Context, []string) ([]osd.Standing, error) { return nil, nil }

// Plan only plans growing an OSD to the size of its disk.
func (o *osds) Plan(_ context.Context, r agentapi.OSDRequest) (plan.Plan, error) {
	i := slices.IndexFunc(o.list, func(one agentapi.OSD) bool { return one.ID == r.ID })
	if o.list[i].Disk == "" {
		return plan.Plan{}, errors.New("its disk has no name")
	}
	return plan.Plan{
		Subject: fmt.Sprintf("osd %d", r.ID), What: r.Do, After: o.list[i].Size, Steps: []plan.Step{{Kind: "osd-expand", What: "expand"}},
	}.Seal(-1)
}

func (o *osds) Activate(_ context.Context, busy func(storage.DiskID) bool) ([]int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asked, o.busy = o.asked+1, nil
	for _, id := range []storage.DiskID{"D1", "D2", storage.VolumeDisk("hf--media-data")} {
		if busy(id) {
			o.busy = append(o.busy, id)
		}
	}
	return nil, nil
}

func (o *osds) seen() (requests int, busy []storage.DiskID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.asked, o.busy
}

func TestOSDsAreStartedOnceTheAgentMayRunAndNotBesideABegunPlan(t *testing.T) {
	for name, c := range map[string]struct {
		records []executor.Record
		busy    []storage.DiskID
	}{
		"only approved, and paused": {nil, nil},
		"cancelled before any step": {[]executor.Record{{Event: executor.Cancelled}}, nil},
		"stopped before any step":   {[]executor.Record{{Event: executor.Stopped, Error: "no"}}, nil},
		"stopped in the first step": {[]executor.Record{{Event: executor.StepBegun}, {Event: executor.Stopped, Error: "no"}},
			[]storage.DiskID{"D1", "D2"}},
		"abandoned, so it is at end": {[]executor.Record{{Event: executor.StepBegun}, {Event: executor.Abandoned, State: []byte("null")}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			store := ledger.Of(t.TempDir())
			_, p := made(t, "media")
			j, err := journal.Create(store.Dir, p)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range c.records {
				err = errors.Join(err, j.Append(r))
			}
			if err := errors.Join(err, j.Close(), journal.Ask(store.Dir, p.ID, journal.WishPause)); err != nil {
				t.Fatal(err)
			}
			if busy := keeps(t, store); !slices.Equal(busy, c.busy) {
				t.Errorf("busy %v, want %v", busy, c.busy)
			}
		})
	}
}

func TestAnOSDOnAStackRunsThroughAllStepsButItsOwn(t *testing.T) {
	s, _, err := stack.New("media", "6a5f3c2e-0000-4000-8000-000000000001", disks(1, 2), layout.Policy{Tolerance: 1, Reserve: storage.GiB},
		stack.Volume{OSD: &stack.OSD{}}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	_, p, err := s.Grow(layout.Change{Add: disks(3, 3)}, storage.MiB)
	if err != nil {
		t.Fatal(err)
	}
	volume := storage.VolumeDisk("hf--media-data")
	for i, step := range p.Steps {
		for _, stopped := range []bool{false, true} {
			records := ledger.Of(t.TempDir())
			j, err := journal.Create(records.Dir, p)
			if err != nil {
				t.Fatal(err)
			}
			for before := range i {
				err = errors.Join(err, j.Append(executor.Record{Event: executor.StepVerified, Step: before}))
			}
			err = errors.Join(err, j.Append(executor.Record{Event: executor.StepBegun, Step: i}))
			if stopped {
				err = errors.Join(err, j.Append(executor.Record{Event: executor.Stopped, Step: i}))
			}
			if err := errors.Join(err, j.Close()); err != nil {
				t.Fatal(err)
			}
			if got, want := slices.Contains(keeps(t, records), volume), step.Kind == stack.KindGrowOSD && !stopped; got != want {
				t.Errorf("at %s, stopped %v: left to the plan is %v", step.Kind, stopped, got)
			}
		}
	}
}

// unable fails to run a plan and leaves no record of the failure.
type unable struct{ *worker }

func (unable) Run(context.Context, plan.ID, func(executor.Status)) error {
	return errors.New("the journal cannot be written")
}

func TestAnOSDRunsWhoseGrowthCannotGoOn(t *testing.T) {
	records := ledger.Of(t.TempDir())
	p, err := plan.Plan{
		Parent: "0", Subject: "osd 2", What: "grow", State: []byte(`{}`), Disks: []plan.Disk{{ID: "D1"}}, Steps: []plan.Step{
			{Kind: "osd-expand", What: "grow", Executor: "node", Args: []byte(`{}`)},
		},
	}.Seal(1)
	if err != nil {
		t.Fatal(err)
	}
	j, err := journal.Create(records.Dir, p)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(j.Append(executor.Record{Event: executor.StepBegun}), j.Close()); err != nil {
		t.Fatal(err)
	}
	o := &osds{}
	a := agent.New(agent.Config{
		Ledger: records, OSDs: o, Worker: unable{&worker{book: records}}, Inventory: func() disk.Inventory {
			return disk.Inventory{}
		}, Log: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() { _ = a.Run(ctx) })
	await(t, "the plan is given up for now", func() bool {
		list, err := a.Plans()
		return err == nil && len(list) == 1 && list[0].Status.Error != ""
	})
	all.Go(func() { _ = a.KeepOSDs(ctx) })
	await(t, "OSDs are looked after", func() bool { n, _ := o.seen(); return n > 0 })
	if _, busy := o.seen(); slices.Contains(busy, "D1") {
		t.Errorf("left to the plan: %v", busy)
	}
	cancel()
	all.Wait()
}

func TestForOSDsWhoseDisksHaveGrownAPlanIsProposed(t *testing.T) {
	records := ledger.Of(t.TempDir())
	records.Fresh = func(plan.Plan) error { return nil }
	o := &osds{list: []agentapi.OSD{
		{ID: 0, Keeper: agentapi.KeeperAgent, Used: 4 * storage.GiB, Size: 6 * storage.GiB},
		{ID: 1, Disk: "D1", Keeper: agentapi.KeeperAgent, Used: 4 * storage.GiB, Size: 4*storage.GiB + 4096},
		{ID: 2, Disk: "D2", Keeper: agentapi.KeeperAgent, Used: 4 * storage.GiB, Size: 6 * storage.GiB},
		{ID: 3, Disk: storage.VolumeDisk("hf--bulk-data"), Keeper: agentapi.KeeperAgent, Used: 4 * storage.GiB, Size: 6 * storage.GiB},
		{ID: 4, Disk: "D4", Keeper: agentapi.KeeperSupervisor, Used: 4 * storage.GiB, Size: 6 * storage.GiB},
		{ID: 5, Disk: "D5", Keeper: agentapi.KeeperAgent, Size: 6 * storage.GiB},
	}}
	proposals := func() []ledger.Entry {
		list, err := records.List()
		if err != nil {
			t.Fatal(err)
		}
		return list
	}
	for _, size := range []storage.Bytes{6 * storage.GiB, 8 * storage.GiB} { // the disk grows again, and the next agent notices
		o.list[2].Size = size
		a := agent.New(agent.Config{
			Ledger: records, OSDs: o, Worker: &worker{book: records}, Inventory: func() disk.Inventory {
				return disk.Inventory{Generation: 1}
			}, Log: slog.New(slog.DiscardHandler),
		})
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		all.Go(func() { _ = a.KeepOSDs(ctx) })
		all.Go(func() { _ = a.Run(ctx) })
		await(t, "a plan is proposed", func() bool {
			return slices.ContainsFunc(proposals(), func(e ledger.Entry) bool { return e.Plan.After == size })
		})
		cancel()
		all.Wait()
		if list := proposals(); len(list) != 1 || list[0].Plan.Subject != "osd 2" || list[0].Status.Phase != plan.Proposed {
			t.Errorf("%+v", list)
		}
		if s, err := a.Status(); err != nil || len(s.Proposed) != 1 || s.Proposed[0].What != "grow" || len(s.Checks) > 0 {
			t.Errorf("%+v, %v", s, err)
		}
	}
}

// late starts a plan during the request to start the OSDs.
type late struct {
	agent.OSDs

	begin func()
	busy  chan [2]bool // before and after
}

func (l *late) Activate(ctx context.Context, busy func(storage.DiskID) bool) ([]int, error) {
	before := busy("D1")
	l.begin()
	select {
	case l.busy <- [2]bool{before, busy("D1")}:
	case <-ctx.Done():
	}
	return nil, agentapi.ErrNoCluster
}

func (l *late) List(context.Context) ([]agentapi.OSD, error) { return nil, nil }

func TestAnOSDIsNotStartedBesideAPlanThatHasJustBegun(t *testing.T) {
	records := ledger.Of(t.TempDir())
	_, p := made(t, "media")
	j, err := journal.Create(records.Dir, p)
	if err == nil {
		err = journal.Ask(records.Dir, p.ID, journal.WishPause)
	}
	if err != nil {
		t.Fatal(err)
	}
	l := &late{busy: make(chan [2]bool), begin: sync.OnceFunc(func() {
		if err := errors.Join(j.Append(executor.Record{Event: executor.StepBegun}),
			j.Append(executor.Record{Event: executor.Stopped, Error: "no"}), j.Close()); err != nil {
			t.Error(err)
		}
	})}
	a := agent.New(agent.Config{
		Ledger: records, OSDs: l, Worker: &worker{book: records}, Inventory: func() disk.Inventory {
			return disk.Inventory{}
		}, Log: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() { _ = a.KeepOSDs(ctx) })
	all.Go(func() { _ = a.Run(ctx) })
	if got := <-l.busy; got != [2]bool{false, true} {
		t.Errorf("busy before it began and after: %v", got)
	}
	cancel()
	all.Wait()
}

func TestAnOSDOnAStackThatDoesNotComeUpIsNotStarted(t *testing.T) {
	records := ledger.Of(t.TempDir())
	_, p := made(t, "media")
	record(t, records, p)
	volume := storage.VolumeDisk("hf--media-data")
	for _, down := range []error{nil, errors.New("array hf-media-1 runs with old data")} {
		if busy := keepsWith(t, &worker{book: records, gate: make(chan error), down: down}); slices.Contains(busy, volume) != (down != nil) {
			t.Errorf("the stack is down by %v: left alone are %v", down, busy)
		}
	}
}

func keeps(t *testing.T, records ledger.Ledger) []storage.DiskID {
	t.Helper()
	return keepsWith(t, &worker{book: records, gate: make(chan error)})
}

// keepsWith runs an agent that manages OSDs and must first wait for another process to unlock the plans. It returns the disks that are busy
// after the agent has handled the stacks.
func keepsWith(t *testing.T, w *worker) []storage.DiskID {
	t.Helper()
	records := w.book
	unlock, err := journal.Lock(records.Dir)
	if err != nil {
		t.Fatal(err)
	}
	o := &osds{}
	a := agent.New(agent.Config{
		Ledger: records, OSDs: o, Worker: w, Inventory: func() disk.Inventory { return disk.Inventory{} }, Log: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() { _ = a.KeepOSDs(ctx) })
	all.Go(func() { _ = a.Run(ctx) })
	if n, _ := o.seen(); n > 0 {
		t.Error("they were started while another process runs plans")
	}
	unlock()
	await(t, "OSDs are looked after again after the stacks", func() bool { n, _ := o.seen(); return n > 1 })
	_, busy := o.seen()
	cancel()
	all.Wait()
	return busy
}

// replacements plans the replacement of an OSD. Each plan has a new UUID, as those of a real machine have.
type replacements struct {
	agent.OSDs

	situation string
}

func (o *replacements) Plan(_ context.Context, r agentapi.OSDRequest) (plan.Plan, error) {
	args, err := json.Marshal(osd.Args{Prepare: &osd.Request{UUID: rand.Text(), Disk: storage.DiskID(r.Disk)}})
	if err != nil {
		return plan.Plan{}, err
	}
	steps := []plan.Step{{Kind: "osd-claim", What: "claim", Args: args}}
	return plan.Plan{Subject: "osd 0", What: r.Do, Parent: o.situation, Steps: steps}.Seal(-1)
}

func TestARepeatedRequestGetsThePlanThatIsAlreadyApproved(t *testing.T) {
	for name, c := range map[string]struct {
		disk, situation      string
		isCancelled, isBegun bool
		follows              bool
	}{
		"queued":               {disk: "D1", follows: true},
		"begun":                {disk: "D1", situation: "drained", isBegun: true, follows: true},
		"for another disk":     {disk: "D2"},
		"queued, but stale":    {disk: "D1", situation: "changed"},
		"queued and cancelled": {disk: "D1", isCancelled: true},
	} {
		records := ledger.Of(t.TempDir())
		records.Fresh = func(plan.Plan) error { return nil }
		first, err := (&replacements{}).Plan(t.Context(), agentapi.OSDRequest{Do: "replace", Disk: "D1"})
		if err = cmp.Or(err, records.Approve(first, first.Token())); err == nil && c.isCancelled {
			err = journal.Ask(records.Dir, first.ID, journal.WishCancel)
		} else if err == nil && c.isBegun {
			var j *journal.Journal
			if j, err = records.Open(first.ID); err == nil {
				err = errors.Join(j.Append(executor.Record{Event: executor.StepBegun}), j.Close())
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		a := agent.New(agent.Config{Ledger: records, OSDs: &replacements{situation: c.situation}, Log: slog.New(slog.DiscardHandler)})
		response, request := httptest.NewRecorder(), strings.NewReader(fmt.Sprintf(`{"do": "replace", "disk": %q}`, c.disk))
		a.Handler().ServeHTTP(response, httptest.NewRequest(http.MethodPost, agentapi.PathOSDPlan, request))
		isProposed := strings.Contains(response.Body.String(), `"unavailable"`) // this agent does not run, so it refuses new plans
		if isProposed == c.follows || strings.Contains(response.Body.String(), string(first.ID)) != c.follows {
			t.Errorf("%s: %s", name, response.Body)
		}
	}
}
