// Package restic runs the program restic, from version 0.14 on. Passwords, keys and the repository's location reach it only through the
// environment. The package knows nothing about volumes.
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

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// Repository is a restic repository.
//
// Errors have these classes: fault.NotFound if there is no repository, fault.Denied for a wrong password or key, fault.Exhausted if the
// storage is full, fault.Busy while another process has locked it, and fault.Unsupported if restic is not installed.
type Repository struct {
	Runner command.Runner
	// Location and Password override the process's own environment, unless Location is empty.
	Location string
	Password storage.Secret
	Env      []string // NAME=VALUE, such as the keys of S3
	Flags    []string // global flags, such as --cacert=FILE
	CacheDir string   // "" disables the cache

	// Abandoned reports whether a lock's process is known to be dead. It may be nil. Without it, restic removes only the locks of dead
	// processes on the same host, and locks that have not been refreshed for 30 minutes.
	Abandoned func(Lock) bool
	// LockWait is how long a command waits for the locks of other processes.
	LockWait time.Duration
}

// Lock is a lock in the repository.
type Lock struct {
	Time     time.Time `json:"time"`
	Hostname string    `json:"hostname"`
	PID      int       `json:"pid"`
}

const lockRetryInterval = 5 * time.Second

// run runs a command. If the repository is locked, it removes the locks of dead processes and tries again. restic takes its lock before it
// reads its standard input or writes any output.
func (r Repository) run(ctx context.Context, cmd command.Cmd) error {
	deadline := time.Now().Add(r.LockWait)
	for first := true; ; first = false {
		_, err := r.runOnce(ctx, cmd)
		if !errors.Is(err, fault.Busy) || !first && time.Now().After(deadline) {
			return err
		}
		if !first {
			select {
			case <-ctx.Done():
				return errors.Join(err, ctx.Err())
			case <-time.After(lockRetryInterval):
			}
		}
		if err := r.Unlock(ctx); err != nil {
			return err
		}
	}
}

func (r Repository) runOnce(ctx context.Context, cmd command.Cmd) ([]byte, error) {
	verb, cache := cmd.Args[0], "--no-cache"
	if r.CacheDir != "" {
		cache = "--cache-dir=" + r.CacheDir
	}
	stderr := &tail{}
	cmd.Name, cmd.Args, cmd.Stderr = "restic", slices.Concat([]string{cache}, r.Flags, cmd.Args), stderr
	cmd.Env = slices.Concat(r.Env, []string{"TZ=UTC", "RESTIC_PROGRESS_FPS=1"})
	if r.Location != "" {
		cmd.Env = append(cmd.Env, "RESTIC_REPOSITORY="+r.Location, "RESTIC_PASSWORD="+r.Password.Reveal(),
			"RESTIC_REPOSITORY_FILE=", "RESTIC_PASSWORD_FILE=", "RESTIC_PASSWORD_COMMAND=")
	}
	result, err := r.Runner.Run(ctx, cmd)
	var exit *command.ExitError
	switch {
	case command.IsMissing(err):
		return nil, fault.New(fault.Unsupported, "backups need the program restic on this machine: run `apt install restic`")
	case errors.As(err, &exit):
		return result.Stdout, classify(verb, exit.Code, string(stderr.data))
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("restic %s was interrupted: %w", verb, context.Cause(ctx))
	}
	return result.Stdout, err
}

// tail stores the end of a program's error output, which has a line for each file that failed.
type tail struct{ data []byte }

const tailSize = 64 << 10

func (t *tail) Write(p []byte) (int, error) {
	if t.data = append(t.data, p...); len(t.data) > 2*tailSize {
		t.data = bytes.Clone(t.data[len(t.data)-tailSize:])
	}
	return len(p), nil
}

// ErrUnreadable is part of the error of a backup that lacks some files. Its snapshot exists.
var ErrUnreadable = errors.New("some files could not be read")

// ErrWrongPassword is the error for a repository that exists.
var ErrWrongPassword = fault.New(fault.Denied, "the password does not open the repository")

// ErrDamaged is part of an error that shows damaged data, and not only a repository that is out of reach.
var ErrDamaged = errors.New("damaged data")

// exitUnreadable is restic's exit status for ErrUnreadable.
const exitUnreadable = 3

// classify gives a failure its class. It must match text, because restic before 0.17 exits with 1 for all of these causes.
func classify(verb string, code int, stderr string) error {
	has := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(stderr, text) })
	}
	reason := summarize(stderr)
	switch {
	case code == exitUnreadable && verb == "backup":
		return fault.New(fault.Precondition, "%w: %s", ErrUnreadable, reason)
	case code < 0:
		return fmt.Errorf("restic %s was killed by a signal, possibly because it ran out of memory", verb)
	case has("wrong password or no key found"):
		return ErrWrongPassword
	case has("repository contains errors", "ciphertext verification failed"):
		return fault.New(fault.Precondition, "restic %s found %w: %s", verb, ErrDamaged, reason)
	case has("repository is already locked"):
		return fault.New(fault.Busy, "restic %s: %s", verb, reason)
	case has("no space left on device", "disk quota exceeded", "QuotaExceeded", "Insufficient Storage"):
		return fault.New(fault.Exhausted, "restic %s: out of space: %s", verb, reason)
	case has("Access Denied", "AccessDenied", "SignatureDoesNotMatch", "InvalidAccessKeyId", "401 Unauthorized"):
		return fault.New(fault.Denied, "restic %s: the storage refuses access: %s", verb, reason)
	case has("unable to open config file") && has("no such file", "does not exist"):
		return fault.New(fault.NotFound, "there is no restic repository: %s", reason)
	}
	return fmt.Errorf("restic %s exited with %d: %s", verb, code, reason)
}

// summarize returns the last few distinct lines of restic's error output, without stack traces.
func summarize(stderr string) string {
	const maxLines, maxLine = 4, 300
	var lines []string
	for line := range strings.Lines(stderr) {
		var event struct{ Item, Message string }
		if json.Unmarshal([]byte(line), &event) == nil {
			line = event.Item + " " + event.Message
		} else if !strings.Contains(line, " ") || strings.HasPrefix(line, "\t") {
			continue
		}
		line = strings.ToValidUTF8(line[:min(len(line), maxLine)], "")
		if line = strings.Join(strings.Fields(strings.TrimPrefix(line, "Fatal: ")), " "); line != "" && !slices.Contains(lines, line) &&
			!strings.HasPrefix(line, "Is there a repository at") {
			lines = append(lines[max(0, len(lines)-maxLines+1):], line)
		}
	}
	return strings.Join(lines, "; ")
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

// ID opens the repository and returns its ID.
func (r Repository) ID(ctx context.Context) (string, error) {
	config, err := query[struct{ ID string }](ctx, r, "cat", "config")
	return config.ID, err
}

// Locks lists the repository's locks.
func (r Repository) Locks(ctx context.Context) (locks []Lock, err error) {
	out, err := r.runOnce(ctx, command.Cmd{Args: []string{"list", "locks", "--no-lock"}})
	if err != nil {
		return nil, err
	}
	for _, id := range strings.Fields(string(out)) {
		lock, err := query[Lock](ctx, r, "cat", "lock", id)
		if err != nil && ctx.Err() != nil {
			return nil, err
		}
		locks = append(locks, lock) // a lock that was just refreshed cannot be read, and stays in the list without a host
	}
	return locks, nil
}

// Unlock removes the locks of dead processes.
func (r Repository) Unlock(ctx context.Context) error {
	if _, err := r.runOnce(ctx, command.Cmd{Args: []string{"unlock"}}); err != nil || r.Abandoned == nil {
		return err
	}
	locks, err := r.Locks(ctx)
	if err != nil || len(locks) == 0 || slices.ContainsFunc(locks, func(l Lock) bool { return l.Hostname == "" || !r.Abandoned(l) }) {
		return err
	}
	_, err = r.runOnce(ctx, command.Cmd{Args: []string{"unlock", "--remove-all"}})
	return err
}

// Check verifies the repository's structure, and reads the given percentage of its data.
func (r Repository) Check(ctx context.Context, percent int) error {
	return r.do(ctx, "check", fmt.Sprintf("--read-data-subset=%d%%", percent))
}

// Prune frees the space of data that no snapshot needs. If the storage is full, it only deletes files that it need not rewrite.
func (r Repository) Prune(ctx context.Context) error {
	err := r.do(ctx, "prune")
	if errors.Is(err, fault.Exhausted) {
		err = r.do(ctx, "prune", "--max-repack-size=0")
	}
	return err
}
