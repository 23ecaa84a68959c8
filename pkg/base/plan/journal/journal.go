// Package journal stores the executor's journals on disk. Each plan has one file, with the plan in the first line and one record in each
// further line.
//
// Invariant: a record is on stable storage when Append returns. A torn tail after a power cut is truncated when the file is opened. Damage
// before the last record is an error.
//
// It must not import the implementations of steps.
package journal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
)

// Suffix is the file name suffix of journals.
const Suffix = ".journal"

// Each line is the CRC-32C of the rest in eight hexadecimal digits, a space, and a JSON object: first the plan, then records.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func frame(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "%08x %s\n", crc32.Checksum(data, castagnoli), data), nil
}

// unframe returns a line's JSON, or false if the line is damaged.
func unframe(line []byte) ([]byte, bool) {
	if len(line) < 10 || line[8] != ' ' {
		return nil, false
	}
	data := line[9:]
	if fmt.Sprintf("%08x", crc32.Checksum(data, castagnoli)) != string(line[:8]) {
		return nil, false
	}
	return data, true
}

// content holds a parsed journal and the length of its valid part in bytes.
type content struct {
	plan        plan.Plan
	records     []executor.Record
	validLength int
}

// parse reads a journal. Damaged data counts as a torn tail only if no valid line follows it.
func parse(data []byte) (content, error) {
	var c content
	first, torn := true, false
	for at := 0; at < len(data); {
		line, end := data[at:], len(data)
		if n := bytes.IndexByte(line, '\n'); n >= 0 {
			line, end = line[:n], at+n+1
		}
		object, ok := unframe(line)
		ok = ok && data[end-1] == '\n'
		switch {
		case !ok:
			torn = true
		case torn:
			return c, fault.New(fault.Invalid, "the plan's journal is damaged in the middle: "+
				"an unreadable record precedes the valid one at byte %d", at)
		case first:
			p, err := plan.Parse(object)
			if err != nil {
				return c, err
			}
			c.plan, c.validLength, first = p, end, false
		default:
			var r executor.Record
			if err := json.Unmarshal(object, &r); err != nil {
				return c, fault.New(fault.Invalid, "record at byte %d: %w", at, err)
			}
			if r.Step < 0 || r.Step > len(c.plan.Steps) || r.Event == executor.StepProgress && r.Progress == nil {
				return c, fault.New(fault.Invalid, "the journal record at byte %d refers to step %d, but the plan has only %d steps",
					at, r.Step, len(c.plan.Steps))
			}
			c.records, c.validLength = append(c.records, r), end
		}
		at = end
	}
	if first {
		return c, fault.New(fault.Invalid, "the plan's journal does not start with a plan")
	}
	return c, nil
}

// Journal is an open journal. Only one process can open it at a time.
type Journal struct {
	mu      sync.Mutex
	file    *filelock.File
	records []executor.Record
	plan    plan.Plan
	failed  error
}

var _ executor.Journal = (*Journal)(nil)

func path(dir string, id plan.ID) string { return filepath.Join(dir, string(id)+Suffix) }

// Create creates the journal of an approved plan. It returns fault.Exists if the journal exists.
func Create(dir string, p plan.Plan) (*Journal, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create journal: %w", err)
	}
	line, err := frame(p)
	if err != nil {
		return nil, fmt.Errorf("encode plan %s: %w", p.ID, err)
	}
	if _, err := os.Stat(path(dir, p.ID)); err == nil {
		return nil, fault.New(fault.Exists, "plan %s was already started", p.ID)
	}
	// The file gets its name only after the plan is written, so a power cut leaves either no journal or a valid one.
	if err := durable.WriteFile(path(dir, p.ID), line, 0o600); err != nil {
		return nil, fmt.Errorf("create journal: %w", err)
	}
	return Open(dir, p.ID)
}

// Save replaces a file so that a crash leaves the old content or the new one.
func Save(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return fmt.Errorf("save: %w", err)
	}
	return durable.WriteFile(name, []byte(text), 0o600)
}

// Open opens a plan's journal for appending. It returns fault.NotFound if there is none, and fault.Busy if another process has it open.
func Open(dir string, id plan.ID) (*Journal, error) {
	f, err := filelock.Open(path(dir, id), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "plan %s has no journal in %s", id, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("open journal: %w", err)
	}
	j, err := open(f)
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("open journal %s: %w", f.Name(), err)
	}
	return j, nil
}

func open(f *filelock.File) (*Journal, error) {
	if err := f.TryLock(filelock.Exclusive); err != nil {
		return nil, fault.New(fault.Busy, "another process is running this plan: %w", err)
	}
	data, err := os.ReadFile(f.Name())
	if err != nil {
		return nil, err
	}
	c, err := parse(data)
	if err != nil {
		return nil, err
	}
	if c.validLength < len(data) {
		if err := errors.Join(f.Truncate(int64(c.validLength)), f.Sync()); err != nil {
			return nil, fmt.Errorf("truncate the incomplete last record of the plan's journal: %w", err)
		}
	}
	if _, err := f.Seek(int64(c.validLength), 0); err != nil {
		return nil, err
	}
	return &Journal{file: f, records: c.records, plan: c.plan}, nil
}

// Plan returns the journal's plan.
func (j *Journal) Plan() plan.Plan { return j.plan }

// Records implements executor.Journal.
func (j *Journal) Records() []executor.Record {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.records)
}

// Append implements executor.Journal. After an error it appends nothing more, because the end of the file is unknown until it is reopened.
func (j *Journal) Append(r executor.Record) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.failed != nil {
		return j.failed
	}
	line, err := frame(r)
	if err == nil {
		_, err = j.file.Write(line)
	}
	if err == nil {
		err = j.file.Sync()
	}
	if err != nil {
		j.failed = fmt.Errorf("append to %s: %w", j.file.Name(), err)
		return j.failed
	}
	j.records = append(j.records, r)
	return nil
}

// PutAside archives the journal of a finished plan under another name and clears all requests, so that the same plan can start again. It
// returns fault.Busy if another process has the journal open.
func PutAside(dir string, id plan.ID) error {
	j, err := Open(dir, id)
	if err != nil {
		return err
	}
	defer func() { _ = j.Close() }() // nothing was written, so Close cannot lose data
	for n := 1; ; n++ {
		aside := fmt.Sprintf("%s.%d", path(dir, id), n)
		if _, err := os.Lstat(aside); err == nil {
			continue
		}
		if err := os.Rename(path(dir, id), aside); err != nil {
			return fmt.Errorf("archive journal: %w", err)
		}
		return Resume(dir, id)
	}
}

// Close closes the journal and releases its lock.
func (j *Journal) Close() error { return j.file.Close() }

// Entry is a journal that was read without a lock.
type Entry struct {
	Plan    plan.Plan
	Records []executor.Record
	Err     error // why the journal cannot be read
	Path    string
}

// Read reads a plan's journal without locking it.
func Read(dir string, id plan.ID) (Entry, error) {
	e := Entry{Path: path(dir, id)}
	data, err := os.ReadFile(e.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return e, fault.New(fault.NotFound, "plan %s has no journal in %s", id, dir)
	}
	if err != nil {
		return e, fmt.Errorf("read journal: %w", err)
	}
	c, err := parse(data)
	e.Plan, e.Records = c.plan, c.records
	if err != nil {
		return e, fmt.Errorf("read journal %s: %w", e.Path, err)
	}
	return e, nil
}

// List reads all journals of a directory, the oldest first. An unreadable journal is listed with its error.
func List(dir string) ([]Entry, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*"+Suffix))
	if err != nil {
		return nil, fmt.Errorf("list journals: %w", err)
	}
	var list []Entry
	for _, name := range names {
		e, err := Read(dir, plan.ID(strings.TrimSuffix(filepath.Base(name), Suffix)))
		e.Err = err
		list = append(list, e)
	}
	slices.SortStableFunc(list, func(x, y Entry) int { return x.startTime().Compare(y.startTime()) })
	return list, nil
}

// proposalSuffix is the file name suffix of plans that wait for approval.
const proposalSuffix = ".plan"

// Propose stores a plan until it is approved or withdrawn.
func Propose(dir string, p plan.Plan) error {
	line, err := frame(p)
	if err != nil {
		return fmt.Errorf("encode plan %s: %w", p.ID, err)
	}
	return Save(filepath.Join(dir, string(p.ID)+proposalSuffix), string(line))
}

// Withdraw removes a proposal. It is idempotent.
func Withdraw(dir string, id plan.ID) error {
	if err := os.Remove(filepath.Join(dir, string(id)+proposalSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("withdraw plan %s: %w", id, err)
	}
	return nil
}

// Proposals returns the plans that wait for approval, sorted by ID. An unreadable proposal is listed with its error.
func Proposals(dir string) ([]Entry, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*"+proposalSuffix))
	if err != nil {
		return nil, fmt.Errorf("list proposals: %w", err)
	}
	var list []Entry
	for _, name := range names {
		data, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		e := Entry{Path: name}
		if err == nil {
			var c content
			c, err = parse(data)
			e.Plan = c.plan
		}
		if err != nil {
			e.Plan.ID = plan.ID(strings.TrimSuffix(filepath.Base(name), proposalSuffix))
			e.Err = fmt.Errorf("read the proposed plan %s (it has not been approved, so it is safe to remove): %w", name, err)
		}
		list = append(list, e)
	}
	return list, nil
}

// startTime returns when the plan first ran, or the zero time.
func (e Entry) startTime() time.Time {
	if len(e.Records) == 0 {
		return time.Time{}
	}
	return e.Records[0].At
}

// Wish is a request to pause or cancel a plan, addressed to the process that runs the plan. The request is stored as a file next to the
// journal.
type Wish string

// The requests.
const (
	WishCancel Wish = ".cancel" // stop before the next step
	WishPause  Wish = ".pause"  // stop copying, and stop before the next step
)

// Ask stores a request for the process that runs the plan.
func Ask(dir string, id plan.ID, w Wish) error {
	if err := durable.WriteFile(filepath.Join(dir, string(id)+string(w)), nil, 0o600); err != nil {
		return fmt.Errorf("store the pause or cancel request for plan %s: %w", id, err)
	}
	return nil
}

// Resume clears all requests.
func Resume(dir string, id plan.ID) error {
	for _, w := range []Wish{WishCancel, WishPause} {
		if err := os.Remove(filepath.Join(dir, string(id)+string(w))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("resume plan %s: %w", id, err)
		}
	}
	return durable.SyncDir(dir)
}

// Asked reports whether a request is pending.
func Asked(dir string, id plan.ID, w Wish) bool {
	_, err := os.Stat(filepath.Join(dir, string(id)+string(w)))
	return err == nil
}

// Lock prevents other processes from running the plans of this directory, because the plans of one machine may share disks. It returns
// fault.Busy if another process holds the lock.
func Lock(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("lock plans: %w", err)
	}
	f, err := filelock.Open(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock plans: %w", err)
	}
	if err := f.TryLock(filelock.Exclusive); err != nil {
		f.Close()
		return nil, fault.New(fault.Busy, "another process is running plans (`holdfast agent status`, `holdfast plan list`): %w", err)
	}
	return func() { _ = f.Close() }, nil
}
