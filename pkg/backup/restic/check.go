package restic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// read runs a command that uses nothing but the repository. id is the snapshot that it reads, or "".
func (r Repository) read(ctx context.Context, id string, cmd command.Cmd) error {
	_, err := r.runOnce(ctx, cmd)
	return r.explain(ctx, id, cmd.Args, err)
}

// explain finds the cause of a reading command's unexplained failure. The repository is damaged if it can be opened, and the command fails
// again, without another process deleting anything.
func (r Repository) explain(ctx context.Context, id string, args []string, err error) error {
	if !isUnexplained(err) {
		return err
	}
	if _, unreachable := r.ID(ctx); unreachable != nil || r.awaitDeletions(ctx) != nil {
		return err
	}
	if gone := r.requireSnapshot(ctx, id); gone != nil {
		return gone
	}
	_, again := r.runOnce(ctx, command.Cmd{Args: args, Stdout: io.Discard})
	if isUnexplained(again) {
		return Damaged("%s", again.Error()) // no %w: the failure is now explained
	}
	return cmp.Or(again, fault.New(fault.Unavailable, "%s; a second attempt has worked, so repeat the command", err.Error()))
}

// requireSnapshot returns ErrGone if the storage has no file for a snapshot.
func (r Repository) requireSnapshot(ctx context.Context, id string) error {
	if id == "" {
		return nil
	}
	files, err := r.list(ctx, "snapshots")
	if err == nil && !slices.ContainsFunc(files, func(file string) bool { return strings.HasPrefix(file, id) }) {
		return fault.New(fault.NotFound, "snapshot %.8s: %w", id, ErrGone)
	}
	return err
}

// diagnose adds the damage that a probe finds to the error of a command that can also fail for other reasons, such as an unreadable source.
func diagnose(err error, probe func() error) error {
	if !isUnexplained(err) && !errors.Is(err, ErrUnreadable) {
		return err
	}
	if found := probe(); errors.Is(found, ErrDamaged) {
		return errors.Join(err, found)
	}
	return err
}

// Check verifies the repository's structure, and reads the given percentage of its data. It does not wait for other processes that only
// read or add data.
func (r Repository) Check(ctx context.Context, percent int) error {
	var locked bool
	check := func(percent int) error {
		return r.besideReaders(ctx, func(r Repository, ctx context.Context, args ...string) error {
			locked = !slices.Contains(args, "--no-lock")
			return r.do(ctx, args...)
		}, "check", fmt.Sprintf("--read-data-subset=%d%%", percent))
	}
	err := check(percent)
	if errors.Is(err, ErrDamaged) && !locked { // another process may have deleted files meanwhile; another random part would miss damage
		err = check(100)
	}
	return r.explain(ctx, "", []string{"check", "--no-lock"}, err)
}

// CheckStructure verifies that the storage has an intact index, and a file of the right size for all data of all snapshots. It takes no
// lock, and reads the snapshots' directories from the cache.
func (r Repository) CheckStructure(ctx context.Context) error {
	check := func() error {
		err := r.read(ctx, "", command.Cmd{Args: []string{"check", "--no-lock", "--with-cache"}, Stdout: io.Discard})
		if err != nil || r.CacheDir == "" {
			return err
		}
		return r.Fresh(func(r Repository) error {
			return r.read(ctx, "", command.Cmd{Args: []string{"list", "blobs", "--no-lock"}, Stdout: io.Discard})
		})
	}
	if err := check(); !errors.Is(err, ErrDamaged) {
		return err
	}
	if err := r.awaitDeletions(ctx); err != nil { // another process may have deleted files during the check
		return err
	}
	return check()
}

// Prune frees the space of data that no snapshot needs. If the storage is full, it only deletes files that it need not rewrite.
func (r Repository) Prune(ctx context.Context) error {
	err := r.do(ctx, "prune")
	if errors.Is(err, fault.Exhausted) {
		err = r.do(ctx, "prune", "--max-repack-size=0")
	}
	return diagnose(err, func() error { return r.CheckStructure(ctx) })
}
