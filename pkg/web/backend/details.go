package backend

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Logs reads the logs of a cluster's daemons.
type Logs interface {
	// Names lists the logs. The page shows the first one by default.
	Names(ctx context.Context) ([]string, error)
	// Tail returns the end of a listed log, without secrets.
	Tail(ctx context.Context, name string) (string, error)
}

const (
	detailsTimeout = 4 * time.Minute
	maxReads       = 8 // each may run restic
	maxLogLines    = 300
	maxLineLength  = 1000
)

// beginRead limits the concurrent reads, and delays Close until end is called.
func (b *Backend) beginRead() (end func(), err error) {
	b.inUse.RLock()
	end = func() {
		b.reads.Add(-1)
		b.inUse.RUnlock()
	}
	switch {
	case b.reads.Add(1) > maxReads:
		err = fault.New(fault.Busy, "%d downloads and searches are running: wait for one of them", maxReads)
	case b.closed:
		err = errClosed()
	}
	if err != nil {
		end()
	}
	return end, err
}

func errOnlyOnMachines() error {
	return fault.New(fault.Unsupported, "on Kubernetes, the web page does not offer this: use kubectl")
}

// Read implements model.Reader.
func (b *Backend) Read(ctx context.Context, q model.Query) (d model.Details, _ error) {
	ctx, cancel := context.WithTimeout(ctx, detailsTimeout)
	defer cancel()
	end, err := b.beginRead()
	if err != nil {
		return d, err
	}
	defer end()
	switch {
	case q.Topic == model.TopicGraphs:
		d.Graphs, err = b.history.graphs(ctx, time.Now())
	case q.Topic == model.TopicLog:
		return readLog(ctx, b.config.Logs, q)
	case b.config.Reader == nil:
		err = errOnlyOnMachines()
	case q.Topic == model.TopicLoss:
		var t Task
		if t, err = b.prepare(ctx, q.Action); err == nil && t.Loss == nil {
			err = ErrNoTask
		}
		d.Loss = t.Loss
	default:
		return b.config.Reader.Read(ctx, q)
	}
	return d, err
}

// Download implements model.Reader. The event is recorded before any data leaves.
func (b *Backend) Download(ctx context.Context, q model.Query, start func(model.Attachment) io.Writer) error {
	end, err := b.beginRead()
	if err != nil {
		return err
	}
	defer end()
	if b.config.Reader == nil {
		return errOnlyOnMachines()
	}
	what := ""
	err = b.config.Reader.Download(ctx, q, func(a model.Attachment) io.Writer {
		what = cmp.Or(a.Origin, a.Name)
		b.recordAction(ctx, q.User, "started to download "+what, false)
		return start(a)
	})
	if err != nil && what != "" && ctx.Err() == nil { // a browser also disconnects as soon as it has the last byte
		b.recordAction(ctx, q.User, "failed: download of "+what+": "+err.Error(), false)
	}
	return err
}

// readLog filters after the removal of secrets, so that a search cannot guess one.
func readLog(ctx context.Context, logs Logs, q model.Query) (d model.Details, err error) {
	if d.Log.Names, err = logs.Names(ctx); err != nil || len(d.Log.Names) == 0 {
		return d, err
	}
	if d.Log.Name = cmp.Or(q.Name, d.Log.Names[0]); !slices.Contains(d.Log.Names, d.Log.Name) {
		d.Warning = "this log does not exist: choose another one"
		return d, nil
	}
	text, err := logs.Tail(ctx, d.Log.Name)
	if err != nil {
		d.Warning = err.Error()
	}
	words := strings.Fields(strings.ToLower(q.Search))
	for _, line := range slices.Backward(strings.Split(text, "\n")) {
		switch lower := strings.ToLower(line); {
		case line == "" || slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(lower, word) }):
		case len(d.Log.Lines) == maxLogLines:
			d.Log.More++
		default:
			d.Log.Lines = append(d.Log.Lines, shorten(line, maxLineLength))
		}
	}
	return d, nil
}
