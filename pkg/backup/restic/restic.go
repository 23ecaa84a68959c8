// Package restic runs the program restic, from version 0.14 on. Passwords, keys and the repository's location reach it only through the
// environment. The package knows nothing about volumes.
package restic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Repository is a restic repository.
//
// Errors have these classes: fault.NotFound if there is no repository, fault.Denied for a wrong password or key, fault.Exhausted if the
// storage is full, fault.Busy while another process has locked it, and fault.Unsupported if restic is not installed. Any error may also
// contain ErrDamaged.
type Repository struct {
	Runner command.Runner
	// Location and Password override the process's own environment, unless Location is empty.
	Location  string
	Password  storage.Secret
	Env       []string   // NAME=VALUE, such as the keys of S3
	Flags     []string   // global flags, such as --cacert=FILE
	CacheDir  string     // "" disables the cache
	Downloads *Downloads // may be nil
	// IsUntrusted confines restic's writes, because it names its cache after the repository's ID, which a forged repository can make a path.
	IsUntrusted bool
	// Host replaces the machine's name in the locks, if this process may do that. restic removes the live lock of another machine with the
	// same name, because it does not find its process.
	Host string

	// Abandoned reports whether a lock's process is known to be dead. It may be nil. Without it, restic removes only the locks of dead
	// processes on the same host, and locks that have not been refreshed for 30 minutes.
	Abandoned func(Lock) bool
	// LockWait is how long a command waits for the locks of other processes.
	LockWait time.Duration
	// Waiting is called while a command waits for a lock. It may be nil.
	Waiting func()

	pinned *os.File // replaces Location; see Pin
}

// The paths by which restic reaches the files that it inherits.
const (
	patternsPath = "/proc/self/fd/3"
	pinnedPath   = "/proc/self/fd/4"
)

// Pin ties a repository in a directory to the disk that has the directory now, until release is called. The disk cannot be unmounted
// meanwhile. If it is detached anyway, restic does not continue on the file system below the mount point. Pin blocks while a
// network file system hangs, so call ID first.
func (r Repository) Pin() (pinned Repository, release func()) {
	if !filepath.IsAbs(r.Location) {
		return r, func() {}
	}
	dir, err := os.Open(r.Location)
	if err != nil { // restic reports the cause
		return r, func() {}
	}
	r.pinned = dir
	return r, func() { _ = dir.Close() }
}

// WithoutCache returns a repository whose commands read everything from the storage. The cache hides damage.
func (r Repository) WithoutCache() Repository {
	r.CacheDir = ""
	return r
}

// WithoutWaiting returns a repository whose commands fail with fault.Busy at once if a running process has a conflicting lock.
func (r Repository) WithoutWaiting() Repository {
	r.LockWait = 0
	return r
}

const lockRetryInterval = 5 * time.Second

// run runs a command. If the repository is locked, it removes the locks of dead processes and tries again. restic takes its lock before it
// writes any output.
//
// A backup that crashes is repeated once. In rare cases, restic 0.14 panics instead of reporting a full target.
func (r Repository) run(ctx context.Context, cmd command.Cmd) error {
	deadline := time.Now().Add(r.LockWait)
	for first := true; ; first = false {
		_, err := r.runOnce(ctx, cmd)
		mayRepeat := errors.Is(err, fault.Busy) || first && cmd.Args[0] == "backup" && hasCrashed(err)
		if !mayRepeat || !first && time.Now().After(deadline) {
			return err
		}
		if !first {
			if r.Waiting != nil {
				r.Waiting()
			}
			if !wait.For(ctx, lockRetryInterval) {
				return errors.Join(err, ctx.Err())
			}
		}
		if err := r.Unlock(ctx); err != nil {
			return err
		}
		if input, ok := cmd.Stdin.(io.Seeker); ok {
			if _, err := input.Seek(0, io.SeekStart); err != nil {
				return err
			}
		}
	}
}

// runOnce also copies the error output to cmd.Stderr, if that is set.
func (r Repository) runOnce(ctx context.Context, cmd command.Cmd) ([]byte, error) {
	verb, cache := cmd.Args[0], "--no-cache"
	usesCache := r.usesCache(verb)
	if usesCache {
		cache = "--cache-dir=" + r.CacheDir
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	stderr, retries := &tail{}, &retryWatch{verb: verb, stop: stop}
	cmd.Name, cmd.Args = "restic", slices.Concat([]string{cache}, r.Flags, cmd.Args)
	cmd.Stderr = io.MultiWriter(stderr, retries, cmp.Or(cmd.Stderr, io.Discard))
	cmd.Env = slices.Concat(r.Env, []string{"TZ=UTC", "RESTIC_PROGRESS_FPS=1", "RESTIC_HOST="})
	location := r.Location
	if r.pinned != nil {
		location, cmd.Files = pinnedPath, []*os.File{cmp.Or(cmd.Files...), r.pinned}
	}
	if location != "" {
		cmd.Env = append(cmd.Env, "RESTIC_REPOSITORY="+location, "RESTIC_PASSWORD="+r.Password.Reveal(),
			"RESTIC_REPOSITORY_FILE=", "RESTIC_PASSWORD_FILE=", "RESTIC_PASSWORD_COMMAND=")
	}
	result, err := r.start(running, cmd, usesCache)
	var exit *command.ExitError
	switch {
	case command.IsMissing(err):
		return nil, fault.New(fault.Unsupported, "backups need the program restic on this machine: run `apt install restic`")
	case err != nil && retries.permanent != nil:
		return nil, retries.permanent
	case errors.As(err, &exit):
		return result.Stdout, classify(verb, exit.Code, r.readable(string(stderr.data)))
	case err != nil && ctx.Err() != nil && retries.last != "":
		return nil, fmt.Errorf("restic %s was interrupted: %w; its last error was: %s", verb, context.Cause(ctx), r.readable(retries.last))
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("restic %s was interrupted: %w", verb, context.Cause(ctx))
	}
	return result.Stdout, err
}

// readable replaces the pinned path in restic's messages.
func (r Repository) readable(text string) string {
	return strings.ReplaceAll(text, pinnedPath, r.Location)
}

// besideReaders runs a command that wants an exclusive lock. It waits for processes that may be deleting data, but not for those that only
// read or add data. The lock of such a process keeps a prune from starting, so the command then runs without a lock of its own.
func (r Repository) besideReaders(ctx context.Context, run func(Repository, context.Context, ...string) error, args ...string) error {
	err := run(r.WithoutWaiting(), ctx, args...)
	if errors.Is(err, errExclusive) {
		if err = r.awaitDeletions(ctx); err == nil {
			err = run(r.WithoutWaiting(), ctx, args...)
		}
	}
	if errors.Is(err, fault.Busy) && !errors.Is(err, errExclusive) {
		err = run(r.WithoutWaiting(), ctx, append(args, "--no-lock")...)
	}
	return err
}

// awaitDeletions waits until no process has an exclusive lock. Other failures do not matter, such as that of a read-only repository.
func (r Repository) awaitDeletions(ctx context.Context) error {
	if err := r.do(ctx, "list", "keys"); errors.Is(err, fault.Busy) || ctx.Err() != nil {
		return err
	}
	return nil
}

func (r Repository) do(ctx context.Context, args ...string) error {
	return r.run(ctx, command.Cmd{Args: args, Stdout: io.Discard})
}

// query runs a command that takes no lock and prints JSON.
func query[T any](ctx context.Context, r Repository, args ...string) (result T, err error) {
	out, err := r.runOnce(ctx, command.Cmd{Args: append(args, "--no-lock", "--json")})
	if err != nil {
		return result, err
	}
	if err := json.Unmarshal(out, &result); err != nil {
		return result, fmt.Errorf("read the output of restic %s: %w", args[0], err)
	}
	return result, nil
}

// Init creates the repository.
func (r Repository) Init(ctx context.Context) error { return r.do(ctx, "init") }

// AddKey lets another password open the repository. restic trims the white space around it.
func (r Repository) AddKey(ctx context.Context, password storage.Secret) error {
	return r.run(ctx, command.Cmd{Args: []string{"key", "add"}, Stdin: strings.NewReader(password.Reveal() + "\n"), Stdout: io.Discard})
}

// ID opens the repository and returns its ID.
func (r Repository) ID(ctx context.Context) (string, error) {
	config, err := query[struct{ ID string }](ctx, r, "cat", "config")
	return config.ID, err
}

// list returns the names of the repository's files of one kind, without reading them.
func (r Repository) list(ctx context.Context, kind string) ([]string, error) {
	out, err := r.runOnce(ctx, command.Cmd{Args: []string{"list", kind, "--no-lock"}})
	return strings.Fields(string(out)), err
}
