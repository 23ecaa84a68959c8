package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// garbageListTimeout is how long the tool may take to list the garbage.
const garbageListTimeout = 30 * time.Second

// Garbage counts the RADOS objects that are left over from deleted or overwritten S3 objects and have not been garbage-collected yet. Each
// holds up to 4 MiB. The tool prints about 50 MB per TiB of garbage, so its output is streamed instead of being loaded into memory.
func (t Tool) Garbage(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, garbageListTimeout)
	defer cancel()
	list, printed := io.Pipe()
	cmd := t.command("gc", "list", "--include-all")
	cmd.Stdout = printed
	done := make(chan error)
	go func() {
		_, err := t.Runner.Run(ctx, cmd)
		_ = printed.Close()
		done <- err
	}()
	n, err := countGarbage(list)
	_, _ = io.Copy(io.Discard, list) // the tool exits only after all of its output is read
	if err := cmp.Or(<-done, err); err != nil {
		return 0, fmt.Errorf("list deleted objects: %w", err)
	}
	return n, nil
}

// countGarbage reads the output of `radosgw-admin gc list`, one entry at a time.
func countGarbage(list io.Reader) (n int, err error) {
	entries := json.NewDecoder(list)
	if first, err := entries.Token(); err != nil || first != json.Delim('[') {
		return 0, fault.New(fault.Unavailable, "the S3 gateway's response is not a list")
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
		return 0, fault.New(fault.Unavailable, "the list is truncated: %w", err)
	}
	return n, nil
}
