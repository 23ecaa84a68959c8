package restic

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// read runs a command that uses nothing but the repository. If it fails without a known cause, although the repository can be opened, the
// repository is damaged.
func (r Repository) read(ctx context.Context, cmd command.Cmd) error {
	_, err := r.runOnce(ctx, cmd)
	return r.blameRepository(ctx, err)
}

func (r Repository) blameRepository(ctx context.Context, err error) error {
	if !isUnexplained(err) {
		return err
	}
	if _, unreachable := r.ID(ctx); unreachable != nil {
		return err
	}
	return Damaged("%s", err.Error()) // no %w: the failure is now explained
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
	return r.blameRepository(ctx, r.besideReaders(ctx, Repository.do, "check", fmt.Sprintf("--read-data-subset=%d%%", percent)))
}

// CheckStructure verifies that the storage has a file of the right size for all data of all snapshots. It takes no lock, and reads only
// the metadata that is not in the cache.
func (r Repository) CheckStructure(ctx context.Context) error {
	cmd := command.Cmd{Args: []string{"check", "--no-lock", "--with-cache"}, Stdout: io.Discard}
	if err := r.read(ctx, cmd); !errors.Is(err, ErrDamaged) {
		return err
	}
	if err := r.awaitDeletions(ctx); err != nil { // another process may have deleted files during the check
		return err
	}
	return r.read(ctx, cmd)
}

// ReadAll reads a file or directory of a snapshot from the storage, without the cache. The writer gets the file, or an archive.
func (r Repository) ReadAll(ctx context.Context, id, path string, to io.Writer) error {
	r.CacheDir = ""
	return r.Dump(ctx, id, path, to)
}

// Prune frees the space of data that no snapshot needs. If the storage is full, it only deletes files that it need not rewrite.
func (r Repository) Prune(ctx context.Context) error {
	err := r.do(ctx, "prune")
	if errors.Is(err, fault.Exhausted) {
		err = r.do(ctx, "prune", "--max-repack-size=0")
	}
	return diagnose(err, func() error { return r.CheckStructure(ctx) })
}
