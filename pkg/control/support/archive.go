// Package support writes the archive for a bug report, either for one machine or for the operator's cluster.
//
// Invariant: no secret reaches the archive. The sources never request keyrings, Secrets, `auth` or `config-key`. Every byte also passes
// through the redactor, because logs and settings can contain text that an administrator typed.
//
// It imports no Ceph or Kubernetes library. It runs their programs instead, which can be killed when they hang.
package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	itemTimeout    = 30 * time.Second
	maxItemBytes   = 64 << 20
	parallelGroups = 4 // keep this low, because the cluster may already be overloaded
	topDirectory   = "holdfast-support/"
)

// Item is one file of the archive.
type Item struct {
	Name string
	// Get writes the content. If it fails, the output so far is still archived.
	Get func(ctx context.Context, w io.Writer) error
	// Required means that if this item fails, the later items of its group are skipped, because they would fail too.
	Required bool
}

// Group is a list of items that are collected in order from one source. If an item times out, the source may just be overloaded, so the
// group is retried after all other groups. After a second timeout, the group's remaining items are skipped.
type Group []Item

// Source describes the content of an archive.
type Source struct {
	Version string // this program's version
	Groups  []Group
	// Secrets lists values to remove in addition to the secrets that the redactor recognises.
	Secrets []storage.Secret
}

// Missing describes a file that is absent from the archive or incomplete.
type Missing struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// Result describes a written archive.
type Result struct {
	Path    string    `json:"path"`
	Files   int       `json:"files"`
	Missing []Missing `json:"missing"`
}

// MissingText lists the missing files, one per line.
func (r Result) MissingText() string {
	var text strings.Builder
	for _, m := range r.Missing {
		fmt.Fprintf(&text, "  %s: %s\n", m.Name, m.Reason)
	}
	return text.String()
}

// Write collects the items into a new gzipped tar file with mode 0600, taking no longer than limit. Items that fail are listed in the
// result and in the archive. After an error, or if ctx is cancelled, no file remains.
func Write(ctx context.Context, path string, source Source, limit time.Duration) (Result, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return Result{}, fault.New(fault.Precondition, "%s already exists: choose a new file name", path)
	}
	if err != nil {
		return Result{}, fmt.Errorf("create the archive: %w", err)
	}
	compressed := gzip.NewWriter(file)
	a := &archive{tar: tar.NewWriter(compressed), redactor: newRedactor(source.Secrets), result: Result{Path: path, Missing: []Missing{}}}
	if err := errors.Join(a.fill(ctx, source, limit), ctx.Err(), a.tar.Close(), compressed.Close(), file.Close()); err != nil {
		return Result{}, fmt.Errorf("write %s: %w", path, errors.Join(err, os.Remove(path)))
	}
	return a.result, nil
}

type archive struct {
	redactor redactor

	mu     sync.Mutex
	tar    *tar.Writer
	result Result
}

func (a *archive) fill(ctx context.Context, source Source, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	about := fmt.Sprintf("holdfast %s\ncollected at %s\n", source.Version, time.Now().UTC().Format(time.RFC3339))
	if err := a.add("versions/holdfast.txt", []byte(about)); err != nil {
		return err
	}
	remaining := slices.Clone(source.Groups)
	for _, first := range []bool{true, false} {
		var all errgroup.Group
		all.SetLimit(parallelGroups)
		for i, group := range remaining {
			all.Go(func() (err error) {
				remaining[i], err = a.collect(ctx, group, first)
				return err
			})
		}
		if err := all.Wait(); err != nil {
			return err
		}
	}
	slices.SortFunc(a.result.Missing, func(a, b Missing) int { return strings.Compare(a.Name, b.Name) })
	return a.add("MISSING.txt", fmt.Appendf(nil, "Files that could not be collected, or are incomplete: %d\n%s",
		len(a.result.Missing), a.result.MissingText()))
}

// collect archives the items of a group, and returns the items that it postpones for a second attempt. It only returns an error if writing
// the archive fails.
func (a *archive) collect(ctx context.Context, group Group, mayPostpone bool) (Group, error) {
	skip := ""
	for i, item := range group {
		if ctx.Err() != nil && (mayPostpone || i > 0) { // an item that hung is reported as timed out, not as skipped
			skip = "skipped, because --timeout expired"
		}
		if skip != "" {
			a.recordMissing(item.Name, skip)
			continue
		}
		data, err := fetch(ctx, item)
		timedOut := errors.Is(err, context.DeadlineExceeded)
		switch {
		case timedOut && mayPostpone && ctx.Err() == nil:
			return group[i:], nil
		case timedOut:
			a.recordMissing(item.Name, "timed out")
		case err != nil:
			a.recordMissing(item.Name, err.Error())
		}
		if timedOut || err != nil && item.Required {
			skip = "skipped, because " + item.Name + " failed"
		}
		if err == nil || len(data) > 0 {
			if err := a.add(item.Name, data); err != nil {
				return nil, err
			}
		}
	}
	return nil, nil
}

// fetch gets an item's content, and returns on timeout even if the item hangs. A read from a dead disk cannot be interrupted, so its
// goroutine is abandoned.
func fetch(ctx context.Context, item Item) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, itemTimeout)
	defer cancel()
	var out limitedBuffer
	done := make(chan error, 1)
	go func() { done <- item.Get(ctx, &out) }()
	select {
	case err := <-done:
		data := out.buffer.Bytes()
		if out.full {
			err = fmt.Errorf("only the first %s were collected", storage.Bytes(maxItemBytes))
		}
		if err != nil { // the redactor would not recognise a truncated key
			data = data[:bytes.LastIndexByte(data, '\n')+1]
		}
		return data, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type limitedBuffer struct {
	buffer bytes.Buffer
	full   bool
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.full = b.full || b.buffer.Len()+len(p) > maxItemBytes; b.full {
		return len(p), nil
	}
	return b.buffer.Write(p)
}

func (a *archive) recordMissing(name, reason string) {
	reason = strings.Join(strings.Fields(a.redactor.redact(reason)), " ")
	a.mu.Lock()
	defer a.mu.Unlock()
	a.result.Missing = append(a.result.Missing, Missing{name, reason})
}

func (a *archive) add(name string, data []byte) error {
	text := a.redactor.redact(string(data))
	a.mu.Lock()
	defer a.mu.Unlock()
	a.result.Files++
	if err := a.tar.WriteHeader(&tar.Header{Name: topDirectory + name, Mode: 0o600, Size: int64(len(text)), ModTime: time.Now()}); err != nil {
		return err
	}
	_, err := io.WriteString(a.tar, text)
	return err
}
