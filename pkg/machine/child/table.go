// Package child runs the supervisor's processes. They run in their own sessions, survive the supervisor, and are found again by their
// records or their command lines. It must not import the supervisor.
package child

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// The names of Holdfast's own children. Ceph's daemons have their own names, such as osd.0.
const (
	Agent  = "agent"
	Attach = "attach"
	CSI    = "csi"
	Shares = "shares"
	UI     = "ui"
)

// Table is the set of supervised children, by name. It is safe for concurrent use.
type Table struct {
	paths   config.Paths
	log     *slog.Logger
	running sync.WaitGroup

	mu       sync.Mutex
	children []*child // in the order of their start
	isClosed bool
}

// NewTable returns an empty table for the processes of a data directory.
func NewTable(paths config.Paths, log *slog.Logger) *Table { return &Table{paths: paths, log: log} }

func recordOf(paths config.Paths, name string) string { return filepath.Join(paths.Run(), name+".pid") }
func outputOf(paths config.Paths, name string) string { return filepath.Join(paths.Log(), name+".out") }

// Output returns the file for a child's stdout and stderr.
func (t *Table) Output(name string) string { return outputOf(t.paths, name) }

// Find returns the process of a child, even if an earlier supervisor has started it. Only fault.NotFound means that it does not run.
func (t *Table) Find(name string, cmd command.Cmd) (process.Process, error) {
	return process.Find(recordOf(t.paths, name), cmd)
}

// HasRecord reports whether a process was started for a child. It may have exited since.
func (t *Table) HasRecord(name string) bool {
	_, err := os.Stat(recordOf(t.paths, name))
	return err == nil
}

// Known returns the sorted names of the children that are supervised or have a record.
func (t *Table) Known() (names []string) {
	for _, c := range t.all() {
		names = append(names, c.name)
	}
	records, _ := filepath.Glob(recordOf(t.paths, "*")) // fails only for a bad pattern
	for _, record := range records {
		names = append(names, strings.TrimSuffix(filepath.Base(record), ".pid"))
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func (t *Table) all() []*child {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.children)
}

func find(children []*child, name string) *child {
	if i := slices.IndexFunc(children, func(c *child) bool { return c.name == name }); i >= 0 {
		return children[i]
	}
	return nil
}

// Has reports whether a child is supervised.
func (t *Table) Has(name string) bool { return find(t.all(), name) != nil }

// Status describes a child, and reports whether it keeps exiting. The description is empty if the child is not supervised.
func (t *Table) Status(name string) (d statusapi.Daemon, looping bool) {
	if c := find(t.all(), name); c != nil {
		return c.status()
	}
	return d, false
}

// List describes all supervised children, and names those that keep exiting.
func (t *Table) List() (daemons []statusapi.Daemon, looping []string) {
	for _, c := range t.all() {
		d, loops := c.status()
		daemons = append(daemons, d)
		if loops {
			looping = append(looping, c.name)
		}
	}
	return daemons, looping
}

// Supervise keeps a child running, unless it is already supervised. It takes over a running process, whatever its options are. The
// started result is true if the child was not running.
func (t *Table) Supervise(name string, cmd command.Cmd) (started bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if find(t.children, name) != nil {
		return false, nil
	}
	if _, err = t.Find(name, cmd); err != nil && !errors.Is(err, fault.NotFound) {
		return false, err
	}
	c := newChild(t.paths, name, cmd, t.log)
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel, c.done = cancel, make(chan struct{})
	if t.isClosed {
		cancel()
	}
	t.children = append(t.children, c)
	t.running.Go(func() {
		defer close(c.done)
		defer cancel()
		c.run(ctx)
	})
	return err != nil, nil
}

// StopIfOutdated stops a process that runs with another command line, such as one of an earlier version.
func (t *Table) StopIfOutdated(ctx context.Context, name string, cmd command.Cmd) error {
	p, err := t.Find(name, cmd)
	if errors.Is(err, fault.NotFound) || err == nil && slices.Equal(p.Args, append([]string{cmd.Name}, cmd.Args...)) {
		return nil
	}
	if err != nil {
		return err
	}
	return newChild(t.paths, name, cmd, t.log).stop(ctx)
}

// Release stops supervising a child, and stops it. It does nothing if the child is not supervised.
func (t *Table) Release(ctx context.Context, name string) error {
	t.mu.Lock()
	c := find(t.children, name)
	t.children = slices.DeleteFunc(t.children, func(other *child) bool { return other == c })
	t.mu.Unlock()
	if c == nil {
		return nil
	}
	return c.release(ctx)
}

// Stop is Release, but also stops a process that an earlier supervisor has started.
func (t *Table) Stop(ctx context.Context, name string, cmd command.Cmd) error {
	return errors.Join(t.Release(ctx, name), newChild(t.paths, name, cmd, t.log).stop(ctx))
}

// Close stops supervising the children. They keep running.
func (t *Table) Close() {
	t.mu.Lock()
	t.isClosed = true
	for _, c := range t.children {
		c.cancel()
	}
	t.mu.Unlock()
	t.running.Wait()
}

// Terminate stops a child after Close. The child stays in the list, so that the status shows the progress of a stop. It is killed
// as soon as isFinished, which may be nil, reports that it has nothing left to do.
func (t *Table) Terminate(ctx context.Context, name string, cmd command.Cmd, isFinished func(context.Context) bool) error {
	return cmp.Or(find(t.all(), name), newChild(t.paths, name, cmd, t.log)).stopUnless(ctx, isFinished)
}
