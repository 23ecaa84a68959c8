package agent_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// ailing is a node with OSDs, some of which have failing disks.
type ailing struct {
	agent.OSDs

	book      ledger.Ledger
	mu        sync.Mutex
	list      []agentapi.OSD
	standings []osd.Standing
	disks     []storage.Disk
	failing   map[storage.DiskID]string
	refuse    error           // returned for every plan
	told      chan []osd.Left // the disks that are not turned into OSDs
}

func (w *ailing) List(context.Context) ([]agentapi.OSD, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.list), nil
}

func (w *ailing) Standings(_ context.Context, uuids []string) ([]osd.Standing, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.standings), func(s osd.Standing) bool { return !slices.Contains(uuids, s.UUID) }), nil
}

func (w *ailing) Activate(context.Context, func(storage.DiskID) bool) ([]int, error) { return nil, nil }

func (w *ailing) Plan(_ context.Context, r agentapi.OSDRequest) (plan.Plan, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.refuse != nil {
		return plan.Plan{}, w.refuse
	}
	return plan.Plan{
		Subject: fmt.Sprintf("osd %d", r.ID), What: r.Do + " " + r.Disk + ": " + r.Why,
		Steps: []plan.Step{{Kind: "osd-out", What: "out", Executor: "node"}},
	}.Seal(-1)
}

// look runs one check of the node with a new agent and returns the resulting proposals.
func (w *ailing) look(t *testing.T, selected *agent.Selection) []string {
	t.Helper()
	if err := w.agent(selected).CheckOSDs(t.Context()); err != nil && w.refuse == nil {
		t.Fatal(err)
	}
	list, err := journal.Proposals(w.book.Dir)
	if err != nil {
		t.Fatal(err)
	}
	var whats []string
	for _, e := range list {
		whats = append(whats, e.Plan.What)
	}
	return whats
}

func (w *ailing) agent(selected *agent.Selection) *agent.Agent {
	return agent.New(agent.Config{
		Ledger: w.book, OSDs: w, Worker: &worker{book: w.book}, Log: slog.New(slog.DiscardHandler), Selected: selected,
		Inventory: func() disk.Inventory { return disk.Inventory{Generation: 1, Disks: w.disks} },
		Failing:   func(id storage.DiskID) string { return w.failing[id] },
		TellLeft:  func(_ context.Context, left []osd.Left) error { w.told <- left; return nil },
	})
}

func newAiling(t *testing.T) *ailing {
	t.Helper()
	w := &ailing{book: ledger.Of(t.TempDir()), failing: map[storage.DiskID]string{}, told: make(chan []osd.Left, 10)}
	w.book.Fresh = func(plan.Plan) error { return nil }
	w.disks = []storage.Disk{
		{ID: "wwn.1", Name: "sda", Serial: "WD-1", Size: 4 * storage.TiB, Contents: []storage.Content{{Kind: "bluestore"}}},
	}
	w.list = []agentapi.OSD{{ID: 3, UUID: "u3", Disk: "wwn.1", Size: 4 * storage.TiB, Keeper: agentapi.KeeperAgent}}
	w.standings = []osd.Standing{{ID: 3, UUID: "u3", Up: true, In: true}}
	return w
}

// known returns a selection that selects no disks and reports every disk's health as known.
func known() *agent.Selection {
	return &agent.Selection{Failing: func(storage.DiskID) (bool, bool) { return false, true }}
}

func TestAPersonIsAskedOnceAboutADiskThatFailsAndOnceMoreWhenItIsGone(t *testing.T) {
	w := newAiling(t)
	want := func(when string, texts ...string) {
		t.Helper()
		got := w.look(t, known())
		if len(got) != len(texts) {
			t.Fatalf("%s: %q", when, got)
		}
		for i := range texts {
			if !strings.Contains(got[i], texts[i]) {
				t.Errorf("%s: %q, want %q", when, got[i], texts[i])
			}
		}
	}
	refuse := func() {
		t.Helper()
		list, err := journal.Proposals(w.book.Dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range list {
			if err := journal.Withdraw(w.book.Dir, e.Plan.ID); err != nil {
				t.Fatal(err)
			}
		}
	}
	want("all is well")
	w.failing["wwn.1"] = "9 sectors cannot be read"
	const fails = "remove : its disk wwn.1, serial number WD-1 (4.4 TB) fails (9 sectors cannot be read)"
	want("the disk fails", fails)
	want("the next agent looks", fails)
	refuse()
	want("a person has refused")

	list, disks := w.list, w.disks
	w.list, w.disks, w.failing = nil, nil, map[storage.DiskID]string{}
	w.standings = []osd.Standing{{ID: 3, UUID: "u3", In: true, Here: true}}
	want("it is gone, and Ceph waits for it")
	w.standings[0].In = false
	const gone = "remove : its disk wwn.1, serial number WD-1 (4.4 TB) is not in the node any more"
	want("Ceph has given it up", gone)
	w.list, w.disks, w.standings = list, disks, []osd.Standing{{ID: 3, UUID: "u3", Up: true, In: true}}
	want("it is back, and must not be removed by a plan that takes it for gone")
	w.list, w.disks, w.standings = nil, nil, []osd.Standing{{ID: 3, UUID: "u3", Here: true}}
	want("it is gone again", gone)
	refuse()
	want("a person has refused that too")
	w.standings[0].Here = false
	want("another node has it")
}

func TestADiskThatDiesBeforeTheFirstLookIsKnownByItsPlan(t *testing.T) {
	for id, want := range map[storage.DiskID][]string{
		"wwn.1":                     {"remove : its disk wwn.1 (4.4 TB) is not in the node any more"},
		storage.VolumeDisk("vg-lv"): nil, // a stopped stack does not count as a lost disk
	} {
		w := newAiling(t)
		w.list, w.disks, w.standings = nil, nil, []osd.Standing{{ID: 3, UUID: "u3", Here: true}}
		created, err := plan.Plan{
			Subject: "osd on a disk", What: "make an OSD", Disks: []plan.Disk{{ID: plan.DiskID(id), Size: 4 * storage.TiB, Use: plan.Take}},
			Steps: []plan.Step{
				{Kind: "osd-mkfs", What: "mkfs", Executor: "node", Args: fmt.Appendf(nil, `{"prepare":{"uuid":"u3","disk":%q}}`, id)},
			},
		}.Seal(-1)
		if err != nil {
			t.Fatal(err)
		}
		j, err := journal.Create(w.book.Dir, created)
		if err != nil {
			t.Fatal(err)
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
		if got := w.look(t, known()); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", id, got, want)
		}
	}
}

func TestADiskThatDiesDuringTheFirstCheckIsKnownByItsLabel(t *testing.T) {
	for onClaim, want := range map[bool]int{false: 1, true: 0} {
		w := newAiling(t)
		w.disks[0].Contents[0].OSD = &storage.OSD{UUID: "u3", OnClaim: onClaim}
		w.list, w.standings = nil, []osd.Standing{{ID: 3, UUID: "u3", Here: true}}
		if got := w.look(t, known()); len(got) != want {
			t.Errorf("on a claim: %t; the proposals are %q", onClaim, got)
		}
	}
}

func TestAPostponedProposalReturnsAndThatOfARemovedOSDIsWithdrawn(t *testing.T) {
	w := newAiling(t)
	w.failing["wwn.1"] = "it is worn"
	a := w.agent(known())
	check := func(when string, want int) (id plan.ID) {
		t.Helper()
		checked := a.CheckOSDs(t.Context())
		list, err := journal.Proposals(w.book.Dir)
		if checked != nil || err != nil || len(list) != want {
			t.Fatalf("%s: %d proposals, want %d; %v, %v", when, len(list), want, checked, err)
		}
		for _, e := range list {
			id = e.Plan.ID
		}
		return id
	}
	if err := a.Postpone(check("the disk fails", 1)); err != nil {
		t.Fatal(err)
	}
	a = w.agent(known())
	id := check("after it was postponed, and a restart", 1)
	if err := journal.Withdraw(w.book.Dir, id); err != nil {
		t.Fatal(err)
	}
	check("after it was passed to the coordinators", 0)
	w.list, w.standings = nil, nil
	check("after the OSD's removal", 0)
	if !slices.Contains(a.Outdated(), id) {
		t.Error("the coordinators keep the proposal for a removed OSD")
	}
}

func TestReadsThatCephRepairsCountAgainstADisk(t *testing.T) {
	w := newAiling(t)
	w.standings[0].Repaired = 9
	if got := w.look(t, known()); len(got) > 0 {
		t.Errorf("after some: %q", got)
	}
	w.standings[0].Repaired = 10
	if got := w.look(t, known()); len(got) != 1 || !strings.Contains(got[0], "10 reads had to be answered from other copies") {
		t.Errorf("after many: %q", got)
	}
}

func TestAFreeDiskTakesThePlaceOfOneThatFailsUnlessDisksAreSelected(t *testing.T) {
	for _, c := range []struct {
		name     string
		selected *agent.Selection
		want     string
	}{
		{"a person makes OSDs", nil, "replace wwn.3: "},
		{"blank disks become OSDs by themselves", known(), "remove : "},
	} {
		w := newAiling(t)
		w.failing["wwn.1"], w.failing["wwn.5"] = "it is worn", "it is worn, too"
		for id, size := range map[storage.DiskID]storage.Bytes{"wwn.2": 8, "wwn.3": 5, "wwn.4": 3, "wwn.5": 4} {
			w.disks = append(w.disks, storage.Disk{ID: id, Size: size * storage.TiB})
		}
		if got := w.look(t, c.selected); len(got) != 1 || !strings.HasPrefix(got[0], c.want) {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}

func TestTheClusterHearsWhyAnOSDOnAFailingDiskCannotGoYet(t *testing.T) {
	w := newAiling(t)
	w.failing["wwn.1"], w.refuse = "it is worn", errors.New("make another one first")
	a := w.agent(known())
	if err := a.CheckOSDs(t.Context()); !errors.Is(err, w.refuse) {
		t.Errorf("it is refused, and the agent says %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() { _ = a.KeepOSDs(ctx) })
	all.Go(func() { _ = a.Run(ctx) })
	left := <-w.told
	cancel()
	all.Wait()
	i := slices.IndexFunc(left, func(l osd.Left) bool { return strings.Contains(l.Why, "osd.3") })
	if i < 0 || left[i].Disk != "sda" || left[i].Serial != "WD-1" ||
		!strings.Contains(left[i].Why, "fails (it is worn): make another one first") {
		t.Errorf("%+v", left)
	}
	w.refuse = nil
	if got := w.look(t, known()); len(got) != 1 {
		t.Errorf("when it can: %q", got)
	}
}

func TestAnAgentAsksByItselfAboutDisksThatFail(t *testing.T) {
	w := newAiling(t)
	w.failing["wwn.1"] = "it is worn"
	a := w.agent(known())
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() { _ = a.WatchOSDs(ctx) })
	all.Go(func() { _ = a.Run(ctx) })
	await(t, "a proposal", func() bool {
		list, err := journal.Proposals(w.book.Dir)
		return err == nil && len(list) == 1
	})
	cancel()
	all.Wait()
}
