package restic

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Snapshot is one backup in a repository.
type Snapshot struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"`
	Tags []string  `json:"tags"`
	// Original is the ID that the snapshot had before its tags were changed.
	Original string `json:"original"`
}

// listAttempts is how often Snapshots lists a repository in which other processes add or remove snapshots.
const listAttempts = 3

// Snapshots lists all snapshots. If some cannot be read, it returns the others with ErrDamaged.
//
// restic exits with 0 even if it could read no snapshot at all. After any warning, the result is therefore compared with the names of the
// files in the storage.
func (r Repository) Snapshots(ctx context.Context) (list []Snapshot, err error) {
	var unread []string
	var warnings *tail
	for range listAttempts {
		warnings = &tail{}
		args := []string{"snapshots", "--no-lock", "--json"}
		out, err := r.runOnce(ctx, command.Cmd{Args: args, Stderr: warnings})
		if err != nil {
			return nil, r.explain(ctx, "", args, err)
		}
		list = nil
		if err := json.Unmarshal(out, &list); err != nil {
			return nil, fmt.Errorf("read the output of restic snapshots: %w", err)
		}
		if len(warnings.data) == 0 {
			return list, nil
		}
		files, err := r.list(ctx, "snapshots")
		if err != nil {
			return nil, r.explain(ctx, "", []string{"list", "snapshots", "--no-lock"}, err)
		}
		before := unread
		unread = slices.DeleteFunc(files, func(id string) bool { return slices.ContainsFunc(list, func(s Snapshot) bool { return s.ID == id }) })
		if len(unread) == 0 {
			return list, nil
		}
		if before = slices.DeleteFunc(before, func(id string) bool { return !slices.Contains(unread, id) }); len(before) > 0 {
			return list, Damaged("%d of the repository's snapshot files cannot be read, such as snapshots/%s: %s",
				len(before), before[0], summarize(r.readable(string(warnings.data))))
		}
	}
	return nil, fault.New(fault.Unavailable, "the snapshots change while restic lists them: %s", summarize(string(warnings.data)))
}

// Retag changes the tags of snapshots, which gives them new IDs. restic only warns if it cannot write, so the caller must check the result.
// If the server refuses deletions, the error is ErrAppendOnly, and one snapshot exists with both its old and its new tags.
//
// Retag does not wait for processes that only read or add data. restic before 0.17 can work beside them, and otherwise the error is
// fault.Busy.
func (r Repository) Retag(ctx context.Context, add, remove []string, ids ...string) error {
	args := append([]string{"tag", "--add=" + strings.Join(add, ","), "--remove=" + strings.Join(remove, ",")}, ids...)
	return r.besideReaders(ctx, Repository.delete, args...)
}

// Forget removes snapshots. Prune frees their space.
func (r Repository) Forget(ctx context.Context, ids ...string) error {
	if len(ids) == 0 {
		return nil
	}
	return diagnose(r.delete(ctx, append([]string{"forget"}, ids...)...), func() error { return r.CheckStructure(ctx) })
}

// delete runs a command that removes snapshot files. It stops restic as soon as a REST server refuses that, because restic before 0.17
// would repeat the request for a minute.
func (r Repository) delete(ctx context.Context, args ...string) error {
	work, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err := r.run(work, command.Cmd{Args: args, Stdout: io.Discard, Stderr: &lines{each: func(line []byte) {
		if bytes.Contains(line, []byte("not removed, server response: 403")) ||
			bytes.Contains(line, []byte("Remove(<snapshot/")) && bytes.Contains(line, []byte("response (403)")) {
			stop(ErrAppendOnly)
		}
	}}})
	if errors.Is(context.Cause(work), ErrAppendOnly) {
		return fault.As(fault.Denied, ErrAppendOnly)
	}
	return err
}

// lines calls a function for each line that is written to it.
type lines struct {
	each    func(line []byte)
	pending []byte
}

func (l *lines) Write(p []byte) (int, error) {
	l.pending = append(l.pending, p...)
	for {
		line, rest, complete := bytes.Cut(l.pending, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		l.each(line)
		l.pending = rest
	}
}
