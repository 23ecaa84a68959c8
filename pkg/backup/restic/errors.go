package restic

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// ErrUnreadable is part of the error of a backup that lacks some files. Its snapshot exists.
var ErrUnreadable = errors.New("some files could not be read")

// ErrWrongPassword is the error for a repository that exists.
var ErrWrongPassword = fault.New(fault.Denied, "the password does not open the repository")

// ErrDamaged is part of an error that shows unreadable, missing or changed files in the repository, and not only a repository that is out
// of reach.
var ErrDamaged = errors.New("damaged data")

// ErrNoSpace is part of the error of a write to a full disk or beyond a quota.
var ErrNoSpace = errors.New("out of space")

// ErrAppendOnly is part of the error of a deletion that the server has refused.
var ErrAppendOnly = errors.New("the server refuses deletions")

// ErrGone is part of the error for a snapshot that was listed earlier.
var ErrGone = errors.New("another command has deleted it, or changed its ID")

// errExclusive is part of a fault.Busy if the other process may be deleting data.
var errExclusive = errors.New("the repository is locked exclusively")

// Damaged returns an error that contains ErrDamaged.
func Damaged(format string, args ...any) error {
	return fault.New(fault.Precondition, "%w: %w", ErrDamaged, fmt.Errorf(format, args...))
}

// unexplainedError is a failure that neither the exit status nor the messages explain. restic has too many messages about damage to list
// them, so a command that fails in this way is followed by one that only reads the repository; see explain.
type unexplainedError struct {
	verb   string
	code   int
	reason string
}

func (e *unexplainedError) Error() string {
	return fmt.Sprintf("restic %s exited with %d: %s", e.verb, e.code, e.reason)
}

// hasCrashed reports whether restic has panicked.
func hasCrashed(err error) bool {
	unexplained, ok := errors.AsType[*unexplainedError](err)
	return ok && unexplained.code == exitPanic
}

func isUnexplained(err error) bool {
	var unexplained *unexplainedError
	return errors.As(err, &unexplained)
}

// restic's exit statuses. Versions before 0.17 exit with 1 instead of 10 to 12.
const (
	exitPanic         = 2
	exitUnreadable    = 3
	exitNoRepository  = 10
	exitLocked        = 11
	exitWrongPassword = 12
	exitInterrupted   = 130
)

// classify gives a failure its class.
func classify(verb string, code int, stderr string) error {
	has := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(stderr, text) })
	}
	reason := summarize(stderr)
	switch {
	case code == exitUnreadable && verb == "backup":
		return fault.New(fault.Precondition, "%w: %s", ErrUnreadable, reason)
	case code < 0 || has("runtime: out of memory"):
		return fmt.Errorf("restic %s was killed by a signal, possibly because it ran out of memory", verb)
	case code == exitInterrupted:
		return fault.New(fault.Aborted, "restic %s was interrupted", verb)
	case code == exitWrongPassword || has("wrong password or no key found"):
		return ErrWrongPassword
	case has("repository contains errors", "ciphertext verification failed", "invalid data returned"):
		return fault.New(fault.Precondition, "restic %s found %w: %s", verb, ErrDamaged, reason)
	case has("repository is already locked exclusively"):
		return fault.New(fault.Busy, "restic %s: %w: %s", verb, errExclusive, reason)
	case code == exitLocked || has("repository is already locked"):
		return fault.New(fault.Busy, "restic %s: %s", verb, reason)
	case has("no space left on device", "disk quota exceeded", "QuotaExceeded", "Insufficient Storage"):
		return fault.New(fault.Exhausted, "restic %s: %w: %s", verb, ErrNoSpace, reason)
	case has("Access Denied", "AccessDenied", "SignatureDoesNotMatch", "InvalidAccessKeyId", "401 Unauthorized", "response (401)",
		"request signature we calculated does not match", "you provided does not exist in our records"):
		return fault.New(fault.Denied, "restic %s: the storage refuses access: %s", verb, reason)
	case code == exitNoRepository || has("unable to open config file") && has("no such file", "does not exist"):
		return fault.New(fault.NotFound, "there is no restic repository: %s", reason)
	case has("unable to create lock", "dial tcp", "connection reset", "i/o timeout", "ssh command exited", "connection lost"):
		return fault.New(fault.Unavailable, "restic %s: %s", verb, reason)
	}
	return &unexplainedError{verb, code, reason}
}

// advice matches the lines in which restic gives advice. Some of it deletes backups that a new backup could make whole again.
var advice = regexp.MustCompile(
	`^(Is there a repository at|restic repair |Please |Damaged pack files can|The repository (contains|is) damaged)`)

// summarize returns the last few distinct lines of restic's error output, without stack traces and advice.
func summarize(stderr string) string {
	const maxLines, maxLine = 4, 300
	var lines []string
	stderr, _, _ = strings.Cut(stderr, "\ngoroutine ")
	for line := range strings.Lines(stderr) {
		var event struct {
			Item, Message string
			Error         struct{ Message string }
		}
		if json.Unmarshal([]byte(line), &event) == nil {
			line = event.Item + " " + event.Message + event.Error.Message
		} else if !strings.Contains(line, " ") || strings.HasPrefix(line, "\t") {
			continue
		}
		line = strings.ToValidUTF8(line[:min(len(line), maxLine)], "")
		if line = strings.Join(strings.Fields(strings.TrimPrefix(line, "Fatal: ")), " "); line != "" && !slices.Contains(lines, line) &&
			!advice.MatchString(line) {
			lines = append(lines[max(0, len(lines)-maxLines+1):], line)
		}
	}
	return strings.Join(lines, "; ")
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
