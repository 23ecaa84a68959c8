// Package ledger stores the plans of one machine: proposals, approved plans, their progress, and the state of each stack that the next plan
// starts from. It is a directory of files, so the agent and the command line without an agent see the same data, also after a crash.
//
// Invariant: a plan only gets a journal after it has been approved and its parent has matched the current state.
//
// It must not import the implementations of steps.
package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Ledger stores the plans of one machine.
type Ledger struct {
	Dir string
	// Fresh checks that a plan matches the current state, and otherwise returns a fault.Precondition error that describes the difference.
	// It is only called for plans whose subject is not a stack. If Fresh is nil, such plans are refused.
	Fresh func(plan.Plan) error
}

// Of returns the ledger that is stored in a data directory.
func Of(dataDir string) Ledger { return Ledger{Dir: config.Paths{Dir: dataDir}.Plans()} }

// TermFile returns the path of the file that holds the newest coordinator term that this machine has seen.
func (l Ledger) TermFile() string { return filepath.Join(l.Dir, "term") }

// HealthFile returns the path at which the agent stores the last health report of each disk. It is needed after a reboot, because a disk in
// standby provides no report.
func (l Ledger) HealthFile() string { return filepath.Join(l.Dir, "health", "disks.json") }

// OSDsFile returns the path at which the agent stores the disk of each OSD of the node, and the plans that it has proposed for OSDs
// on failing disks.
func (l Ledger) OSDsFile() string { return filepath.Join(l.Dir, "health", "osds.json") }

// Term returns the newest coordinator term, or 0 if there never was a coordinator.
func (l Ledger) Term() (uint64, error) {
	data, err := os.ReadFile(l.TermFile())
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the coordinators' last known Raft term: %w", err)
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
	if err != nil {
		return 0, fault.New(fault.Invalid, "%s: %w", l.TermFile(), err)
	}
	return n, nil
}

// Own checks that this machine may accept commands from the local command line. It returns fault.Aborted if coordinators control the
// machine.
func (l Ledger) Own() error {
	term, err := l.Term()
	if err != nil || term == 0 {
		return err
	}
	return fault.New(fault.Aborted, "this node is managed by the coordinators (term %d): send the command to them. If they no longer exist, "+
		"remove %s, and restart the agent if it is running", term, l.TermFile())
}

// Entry is a plan and its status.
type Entry struct {
	Plan   plan.Plan
	Status executor.Status
	// Pausing and Cancelling are pending requests from another process.
	Pausing, Cancelling bool
	// Touched is set if any step may have changed something.
	Touched bool
	Err     error // why the plan cannot be read
}

// List lists the approved plans, the oldest first, and then the proposals, sorted by ID.
func (l Ledger) List() ([]Entry, error) {
	journals, err := journal.List(l.Dir)
	if err != nil {
		return nil, err
	}
	var list []Entry
	for _, j := range journals {
		list = append(list, l.entry(j))
	}
	proposals, err := journal.Proposals(l.Dir)
	if err != nil {
		return nil, err
	}
	for _, j := range proposals {
		if !slices.ContainsFunc(list, func(e Entry) bool { return e.Plan.ID == j.Plan.ID }) {
			e := proposalEntry(j.Plan)
			e.Err = j.Err
			list = append(list, e)
		}
	}
	return list, nil
}

func proposalEntry(p plan.Plan) Entry {
	return Entry{Plan: p, Status: executor.Status{Plan: p.ID, Phase: plan.Proposed, Steps: len(p.Steps), Forecast: p.Forecast}}
}

func (l Ledger) entry(j journal.Entry) Entry {
	if j.Err != nil {
		j.Plan.ID = plan.ID(strings.TrimSuffix(filepath.Base(j.Path), journal.Suffix))
	}
	return Entry{
		Plan: j.Plan, Status: executor.StatusOf(j.Plan, j.Records), Err: j.Err, Touched: executor.Touched(j.Records) || j.Err != nil,
		Pausing: journal.Asked(l.Dir, j.Plan.ID, journal.WishPause), Cancelling: journal.Asked(l.Dir, j.Plan.ID, journal.WishCancel),
	}
}

// Find finds a plan by its ID or by a unique prefix of it.
func (l Ledger) Find(id plan.ID) (Entry, error) {
	list, err := l.List()
	if err != nil {
		return Entry{}, err
	}
	e, err := Pick(list, id, func(e Entry) plan.ID { return e.Plan.ID })
	return e, errors.Join(err, e.Err)
}

// Pick finds a plan by its ID or by a unique prefix of it. It returns fault.NotFound if nothing matches, and fault.Invalid if several plans
// do.
func Pick[T any](list []T, id plan.ID, of func(T) plan.ID) (T, error) {
	var none T
	var found []T
	for _, e := range list {
		if of(e) == id {
			return e, nil
		}
		if id != "" && strings.HasPrefix(string(of(e)), string(id)) {
			found = append(found, e)
		}
	}
	switch len(found) {
	case 0:
		return none, fault.New(fault.NotFound, "there is no plan %s: see `holdfast plan list`", id)
	case 1:
		return found[0], nil
	default:
		return none, fault.New(fault.Invalid, "%d plan IDs start with %s: use a longer prefix", len(found), id)
	}
}

// Propose stores a plan for approval. Proposing a known plan changes nothing, unless that plan was dropped. In that case, Propose archives
// the dropped plan's journal, because the new proposal has the same ID.
func (l Ledger) Propose(p plan.Plan) (Entry, error) {
	known, err := l.Find(p.ID)
	if err == nil && !known.dropped() {
		return known, nil
	}
	again := err == nil
	if err := l.checkNotStale(p); err != nil {
		return Entry{}, err
	}
	if again {
		err := journal.PutAside(l.Dir, p.ID)
		if errors.Is(err, fault.Busy) { // the dropped plan is still stopping
			return known, nil
		}
		if err != nil {
			return Entry{}, err
		}
	}
	return proposalEntry(p), journal.Propose(l.Dir, p)
}

// dropped reports whether the plan was abandoned, or was cancelled before it changed anything.
func (e Entry) dropped() bool {
	phase := e.Status.Phase
	return phase == plan.Abandoned || !e.Touched && (phase == plan.Cancelled || phase == plan.Waiting && e.Cancelling)
}

// Approve approves a plan. It returns fault.Denied if token does not name the disks whose data is at risk. It returns fault.Precondition if
// the plan is stale, and fault.Busy while another plan for the same subject is unfinished.
func (l Ledger) Approve(p plan.Plan, token string) error {
	if !Approved(p, token) {
		return fault.New(fault.Denied, "the token %q does not match the plan: it must be %s", token, p.Token())
	}
	if _, err := journal.Read(l.Dir, p.ID); err == nil || !errors.Is(err, fault.NotFound) {
		return errors.Join(err, journal.Withdraw(l.Dir, p.ID)) // the plan is already approved
	}
	if err := l.checkNotStale(p); err != nil {
		return err
	}
	j, err := journal.Create(l.Dir, p)
	if err != nil {
		return err
	}
	return errors.Join(j.Close(), journal.Resume(l.Dir, p.ID), journal.Withdraw(l.Dir, p.ID))
}

// Approved reports whether token approves the plan. The serial numbers may be in any order.
func Approved(p plan.Plan, token string) bool {
	list := strings.Split(token, ",")
	slices.Sort(list)
	return strings.Join(list, ",") == p.Token()
}

// Open opens the journal of an approved plan in order to run it. A plan that has changed nothing yet must still match the current state.
// Open returns fault.NotFound if the plan is not approved.
func (l Ledger) Open(id plan.ID) (*journal.Journal, error) {
	j, err := journal.Open(l.Dir, id)
	if err != nil {
		return nil, err
	}
	if !executor.Touched(j.Records()) {
		err = l.checkNotStale(j.Plan())
	}
	if err != nil {
		return nil, errors.Join(err, j.Close())
	}
	return j, nil
}

// Ask stores a request for the process that runs the plan. Cancelling a proposal removes it.
func (l Ledger) Ask(id plan.ID, w journal.Wish) error {
	e, err := l.Find(id)
	switch {
	case err != nil:
		return err
	case e.Status.Phase == plan.Proposed && w == journal.WishCancel:
		return journal.Withdraw(l.Dir, e.Plan.ID)
	case e.Status.Phase == plan.Proposed:
		return fault.New(fault.Precondition, "plan %s is not approved: there is nothing to pause", e.Plan.ID)
	case e.Status.Phase.Final():
		return fault.New(fault.Precondition, "plan %s has already finished (%s)", e.Plan.ID, e.Status)
	}
	return journal.Ask(l.Dir, e.Plan.ID, w)
}

// Resume clears the requests to pause or cancel, so that the plan can continue.
func (l Ledger) Resume(id plan.ID) error {
	e, err := l.Find(id)
	switch {
	case err != nil:
		return err
	case e.Status.Phase == plan.Proposed:
		return fault.New(fault.Precondition, "plan %s is not approved: run `holdfast plan approve %s`", e.Plan.ID, shell.Quote(string(e.Plan.ID)))
	case e.Status.Phase.Final():
		return fault.New(fault.Precondition, "plan %s has already finished (%s)", e.Plan.ID, e.Status)
	}
	return journal.Resume(l.Dir, e.Plan.ID)
}

// Again records that a stopped, paused or cancelled plan should run. It skips the coordinators' steps among the first done ones, which
// they have verified. It returns fault.Busy while another process has the journal open.
func (l Ledger) Again(id plan.ID, now time.Time, done int) error {
	j, err := journal.Open(l.Dir, id)
	if err != nil {
		return err
	}
	steps := j.Plan().Steps
	next, _ := executor.Reached(j.Records())
	for ; err == nil && next < min(done, len(steps)) && steps[next].Executor != "node"; next++ {
		err = j.Append(executor.Record{Event: executor.StepVerified, Step: next, At: now.UTC()})
	}
	if err == nil {
		err = j.Append(executor.Record{Event: executor.Again, Step: next, At: now.UTC()})
	}
	return errors.Join(err, j.Close())
}

// Paused reports whether a pause was requested.
func (l Ledger) Paused(id plan.ID) bool { return journal.Asked(l.Dir, id, journal.WishPause) }

// Cancelled reports whether a cancellation was requested.
func (l Ledger) Cancelled(id plan.ID) bool { return journal.Asked(l.Dir, id, journal.WishCancel) }

// Next returns the approved plan that should run now, or false. Started plans come first, then older ones. Failed, paused and cancelled
// plans wait for a user.
func Next(list []Entry, skip func(plan.ID) bool) (Entry, bool) {
	var ready []Entry
	for _, e := range list {
		// A started step continues during a pause, so that it can be throttled.
		runs := e.Status.Phase == plan.Running || e.Status.Phase == plan.Waiting && !e.Pausing
		if e.Err == nil && runs && !e.Cancelling && !skip(e.Plan.ID) {
			ready = append(ready, e)
		}
	}
	if len(ready) == 0 {
		return Entry{}, false
	}
	return slices.MinFunc(ready, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), a.Status.Since.Compare(b.Status.Since))
	}), true
}

func rank(e Entry) int {
	if e.Status.Phase == plan.Running {
		return 0
	}
	return 1
}

// Subject splits a plan's subject into its kind and name, such as "stack" and "media".
func Subject(p plan.Plan) (kind, name string) {
	kind, name, _ = strings.Cut(p.Subject, " ")
	return kind, name
}

// checkNotStale rejects a plan that was not computed from the current state.
func (l Ledger) checkNotStale(p plan.Plan) error {
	if kind, _ := Subject(p); kind == Stacks {
		return l.checkStackNotStale(p)
	}
	if l.Fresh == nil {
		return fault.New(fault.Unsupported, "plan %s is for %s, which needs the agent: start the agent with `holdfastd agent`", p.ID, p.Subject)
	}
	if err := l.Fresh(p); err != nil {
		return fmt.Errorf("plan %s is stale: %w", p.ID, err)
	}
	return nil
}
