package objectstore

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// garbageWithin is how long the tool may take to list the garbage.
const garbageWithin = 30 * time.Second

// Garbage counts the RADOS objects, of up to 4 MiB each, that deleted or overwritten S3 objects have left and that no gateway has removed yet.
// The list has some 50 MB for each TiB of garbage, so it is counted while the tool prints it.
func (t Tool) Garbage(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, garbageWithin)
	defer cancel()
	list, printed := io.Pipe()
	cmd := t.command("gc", "list", "--include-all")
	cmd.Stdout = printed
	ended := make(chan error)
	go func() {
		_, err := t.Runner.Run(ctx, cmd)
		_ = printed.Close()
		ended <- err
	}()
	n, err := countGarbage(list)
	_, _ = io.Copy(io.Discard, list) // the tool ends only after all of its output is read
	if err := cmp.Or(<-ended, err); err != nil {
		return 0, fmt.Errorf("list deleted objects: %w", err)
	}
	return n, nil
}

// countGarbage reads the output of `radosgw-admin gc list`, one entry at a time.
func countGarbage(list io.Reader) (n int, err error) {
	entries := json.NewDecoder(list)
	if first, err := entries.Token(); err != nil || first != json.Delim('[') {
		return 0, fault.New(fault.Unavailable, "the answer is no list")
	}
	for entries.More() {
		var entry struct {
			Objects []struct{} `json:"objs"`
		}
		if err := entries.Decode(&entry); err != nil {
			return 0, fault.New(fault.Unavailable, "read an entry: %w", err)
		}
		n += len(entry.Objects)
	}
	if _, err := entries.Token(); err != nil {
		return 0, fault.New(fault.Unavailable, "the list has no end: %w", err)
	}
	return n, nil
}
