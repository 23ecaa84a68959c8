package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
)

// Monitor watches the health of the node's disks and arrays. Its only action is to start scrubs, which check an array's consistency without
// repairing it.
type Monitor struct {
	Ledger    ledger.Ledger
	Inventory func() disk.Inventory
	Arrays    func() ([]md.Array, error)
	Scrub     func(md.Array) error
	// Remember records the progress of a degraded array. It may be nil.
	Remember func(md.Array) error
	// Health queries a disk by its kernel name.
	Health func(ctx context.Context, name string) (smart.Health, error)
	// Looked is an optional callback that receives each observation.
	Looked func(Sight)
	// Every sets the interval between array checks, HealthEvery between disk health queries, and ScrubEvery between scrubs of an
	// array. Setting HealthEvery or ScrubEvery to zero disables that task.
	Every, HealthEvery, ScrubEvery time.Duration
	Log                            *slog.Logger
	Now                            func() time.Time

	publishMu      sync.Mutex // serializes the calls of Looked
	mu             sync.Mutex
	observed       Sight
	queriedAt      time.Time       // only used by Ask
	looks          smart.Looks     // only used by Ask; nil until read from the file
	lastScrubError string          // only used by Look
	marks          map[string]mark // only used by Mark
}

// Sight holds one observation of the disks and arrays.
type Sight struct {
	Inventory disk.Inventory
	Health    map[storage.DiskID]smart.Health
	Arrays    []ArraySight
	Missing   []Missing
	Err       string // why the arrays could not be read
}

// ArraySight is the observed state of one array in a stack.
type ArraySight struct {
	Stack, Name string
	Want        stack.Array
	Runs        bool
	Array       md.Array
	Failed      []storage.DiskID // disks with an array member that md has marked faulty
}

// Missing describes a disk that belongs to a stack but is absent from the machine.
type Missing struct {
	Stack string
	Disk  storage.DiskID
}

// Sight returns the latest observation.
func (m *Monitor) Sight() Sight {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.observed
}

// Run observes the disks and arrays until ctx is done. It queries and reads disks in separate goroutines, and returns without waiting for
// them, because a hung disk can block for minutes or forever.
func (m *Monitor) Run(ctx context.Context) error {
	if m.HealthEvery > 0 {
		go m.runPeriodically(ctx, m.Ask)
	}
	if m.Remember != nil {
		go m.runPeriodically(ctx, m.Mark)
	}
	m.runPeriodically(ctx, m.Look)
	return nil
}

// runPeriodically calls the given function periodically, once an inventory is available.
func (m *Monitor) runPeriodically(ctx context.Context, do func(context.Context)) {
	ticker := time.NewTicker(m.Every)
	defer ticker.Stop()
	for {
		if m.Inventory().Generation > 0 {
			do(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// Look reads the kernel's state of disks and arrays once, and starts a scrub that is due.
func (m *Monitor) Look(context.Context) {
	s := Sight{Inventory: m.Inventory()}
	if err := m.arrays(&s); err != nil {
		s.Err = err.Error()
	}
	m.logScrubError(m.scrub(s))
	m.publish(func(seen *Sight) {
		s.Health = seen.Health
		*seen = s
	})
}

// logScrubError logs why a scrub did not start, once for each reason.
func (m *Monitor) logScrubError(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if text != "" && text != m.lastScrubError {
		m.Log.Warn("cannot start a scrub", logging.KeyError, err)
	}
	m.lastScrubError = text
}

// Ask queries the health of all disks if a full check is due. Otherwise it queries only the disks whose last result needs confirmation.
// Calls must not overlap.
func (m *Monitor) Ask(ctx context.Context) {
	if m.looks == nil {
		m.loadHealth()
	}
	now := m.Now()
	all := m.queriedAt.IsZero() || now.Sub(m.queriedAt) >= m.HealthEvery
	due := func(id storage.DiskID) bool {
		last, reported := m.looks[id]
		return all || !reported || last.Doubtful(now)
	}
	inventory := m.Inventory()
	if !slices.ContainsFunc(inventory.Disks, func(d storage.Disk) bool { return supportsHealth(d) && due(d.ID) }) {
		return
	}
	if all {
		m.queriedAt = now
	}
	looks := m.queryHealth(ctx, inventory, due)
	if ctx.Err() != nil {
		return
	}
	m.looks = looks
	if err := looks.Save(m.Ledger.HealthFile()); err != nil {
		m.Log.Warn("cannot store the health of the disks", logging.KeyError, err)
	}
	health := map[storage.DiskID]smart.Health{}
	for _, d := range inventory.Disks {
		if l, reported := looks[d.ID]; reported {
			health[d.ID] = l.Health
		}
	}
	m.publish(func(seen *Sight) { seen.Health = health })
}

// loadHealth reads the health results that an earlier agent stored. If they cannot be read, only the history is lost.
func (m *Monitor) loadHealth() {
	looks, err := smart.ReadLooks(m.Ledger.HealthFile())
	if err != nil {
		m.Log.Warn("cannot read the stored health of the disks", logging.KeyError, err)
		looks = smart.Looks{}
	}
	m.looks = looks
}

// publish updates the observation and passes it to the Looked callback, which receives the updates in order.
func (m *Monitor) publish(change func(*Sight)) {
	m.publishMu.Lock()
	defer m.publishMu.Unlock()
	m.mu.Lock()
	change(&m.observed)
	s := m.observed
	m.mu.Unlock()
	if m.Looked != nil {
		m.Looked(s)
	}
}

// queryHealth queries the disks that are due, one at a time. It keeps the previous results for all other disks, even disks that are now
// missing.
func (m *Monitor) queryHealth(ctx context.Context, i disk.Inventory, due func(storage.DiskID) bool) smart.Looks {
	all := maps.Clone(m.looks)
	able := true
	for _, d := range i.Disks {
		if !supportsHealth(d) || !due(d.ID) || ctx.Err() != nil {
			continue
		}
		var h smart.Health
		if able {
			var err error
			if h, err = m.Health(ctx, d.Name); errors.Is(err, fault.Unsupported) {
				m.Log.Warn("the health of the disks is not monitored", logging.KeyError, err)
				able = false
			}
		}
		all[d.ID] = h.Follow(m.looks[d.ID], m.Now())
	}
	return all
}

// supportsHealth reports whether the monitor queries the health of this kind of device.
func supportsHealth(d storage.Disk) bool {
	return d.ID != "" && !d.ID.OfPart() && !d.Because(storage.ReasonKind)
}

// HealthOf returns a disk's health, and whether it has been queried. A partition has the health of its disk. A logical volume has none.
func (s Sight) HealthOf(id storage.DiskID) (smart.Health, bool) {
	if !id.OfPart() {
		h, queried := s.Health[id]
		return h, queried
	}
	disks := s.Inventory.Disks
	part := slices.IndexFunc(disks, func(d storage.Disk) bool { return d.ID == id })
	if part < 0 {
		return smart.Health{}, false
	}
	if i := slices.IndexFunc(disks, func(d storage.Disk) bool { return d.Name == disks[part].Parent && supportsHealth(d) }); i >= 0 {
		return s.HealthOf(disks[i].ID)
	}
	return smart.Health{}, true
}

// arrays finds the arrays and disks of all stacks.
func (m *Monitor) arrays(s *Sight) error {
	stacks, err := currentStacks(m.Ledger)
	if err != nil {
		return err
	}
	running, err := m.Arrays()
	if err != nil {
		return err
	}
	for _, one := range stacks {
		for _, d := range one.Disks {
			if i := slices.IndexFunc(s.Inventory.Disks, func(x storage.Disk) bool { return isNameOf(x, string(d.ID)) }); i < 0 {
				s.Missing = append(s.Missing, Missing{one.Name, storage.DiskID(d.ID)})
			}
		}
		for _, want := range one.Arrays {
			a := ArraySight{Stack: one.Name, Name: want.Name, Want: want}
			if i := slices.IndexFunc(running, func(x md.Array) bool { return x.UUID == want.UUID && x.Running() }); i >= 0 {
				a.Runs, a.Array = true, running[i]
				a.Failed = faultyDisks(running[i], s.Inventory.Disks)
			}
			s.Arrays = append(s.Arrays, a)
		}
	}
	return nil
}

// isNameOf reports whether name, as used in a plan, refers to disk d.
func isNameOf(d storage.Disk, name string) bool {
	if disk.IsByBay(d.ID) || disk.IsByBay(storage.DiskID(name)) {
		_, err := disk.Named([]storage.Disk{d}, name)
		return err == nil
	}
	return string(d.ID) == name || d.WWN == name || d.Serial == name
}

// currentStacks returns all stacks, including those that a plan is changing.
func currentStacks(plans ledger.Ledger) ([]stack.Stack, error) {
	last, err := plans.LastOfAll()
	if err != nil {
		return nil, err
	}
	var list []stack.Stack
	for name, p := range last {
		s, exists, err := plans.Stack(name)
		if errors.Is(err, fault.Busy) {
			s, err = stack.Parse(p.State)
			exists = true
		}
		if err != nil {
			return nil, err
		}
		if exists {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b stack.Stack) int { return strings.Compare(a.Name, b.Name) })
	return list, nil
}

// faultyDisks returns the disks of an array's faulty members.
func faultyDisks(a md.Array, disks []storage.Disk) []storage.DiskID {
	var list []storage.DiskID
	for _, member := range a.Members {
		if !member.Faulty {
			continue
		}
		for _, d := range disks {
			if slices.ContainsFunc(d.Partitions, func(p storage.Partition) bool { return p.Name == member.Device }) {
				list = append(list, d.ID)
			}
		}
	}
	return list
}

// scrub starts a scrub of the array that is most overdue, unless an array is busy. If that fails, it tries the next one.
func (m *Monitor) scrub(s Sight) error {
	if m.ScrubEvery == 0 {
		return nil
	}
	since := map[string]time.Time{}
	var due []ArraySight
	for _, a := range s.Arrays {
		if a.Runs && a.Array.Busy() {
			return nil
		}
		last, err := m.lastScrub(a.Want.UUID)
		if err != nil {
			return err
		}
		if a.Runs && a.Array.Degraded == 0 && m.Now().Sub(last) >= m.ScrubEvery {
			since[a.Want.UUID], due = last, append(due, a)
		}
	}
	slices.SortStableFunc(due, func(a, b ArraySight) int { return since[a.Want.UUID].Compare(since[b.Want.UUID]) })
	var errs []error
	for _, a := range due {
		if _, _, err := m.Ledger.Stack(a.Stack); errors.Is(err, fault.Busy) {
			continue // a scrub would stop the stack's plan: md refuses many changes during one
		}
		err := m.startScrub(a, since[a.Want.UUID])
		if err == nil {
			break
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// startScrub starts a scrub. It stores the date first, so that a crash does not restart the scrub at every boot, and restores the old date
// on failure.
func (m *Monitor) startScrub(a ArraySight, last time.Time) error {
	if err := m.saveScrubTime(a.Want.UUID, m.Now()); err != nil {
		return err
	}
	if err := m.Scrub(a.Array); err != nil {
		return errors.Join(err, m.saveScrubTime(a.Want.UUID, last))
	}
	m.Log.Info("scrub started", logging.KeyName, a.Name)
	return nil
}

func (m *Monitor) saveScrubTime(uuid string, at time.Time) error {
	return journal.Save(m.scrubFile(uuid), at.UTC().Format(time.RFC3339)+"\n")
}

func (m *Monitor) scrubFile(uuid string) string {
	return filepath.Join(m.Ledger.Dir, "scrubs", uuid)
}

// lastScrub returns when an array was last scrubbed. A new array counts as scrubbed now, because it was just written in full.
func (m *Monitor) lastScrub(uuid string) (time.Time, error) {
	data, err := os.ReadFile(m.scrubFile(uuid))
	if errors.Is(err, os.ErrNotExist) {
		return m.Now(), m.saveScrubTime(uuid, m.Now())
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("read the array's last scrub time: %w", err)
	}
	at, err := time.Parse(time.RFC3339, strings.TrimSpace(string(data)))
	if err != nil {
		return time.Time{}, fault.New(fault.Invalid, "%s: %w", m.scrubFile(uuid), err)
	}
	return at, nil
}
