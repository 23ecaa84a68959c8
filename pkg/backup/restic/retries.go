package restic

import (
	"bytes"
	"errors"
	"regexp"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// configRetry matches the message with which restic 0.18 and later retry the opening of a repository, for 15 minutes.
var configRetry = regexp.MustCompile(`\(<config/[^)]*\) returned error, retrying after \S+ (.*)`)

// retryWatch reads restic's error output, and stops restic if it retries an error that will not go away.
type retryWatch struct {
	verb string
	stop func()

	line      []byte
	last      string // the reason of the last retry
	permanent error
}

func (w *retryWatch) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		if len(w.line) < tailSize {
			w.line = append(w.line, part...)
		}
		if !bytes.HasSuffix(part, []byte("\n")) {
			break
		}
		if match := configRetry.FindSubmatch(w.line); match != nil && w.permanent == nil {
			w.noteRetry(string(match[1]))
		}
		w.line = w.line[:0]
	}
	return len(p), nil
}

func (w *retryWatch) noteRetry(reason string) {
	w.last = summarize(reason)
	err := classify(w.verb, 1, "unable to open config file: "+reason) // the message of earlier versions
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied) || strings.Contains(reason, "x509: ") {
		w.permanent = err
		w.stop()
	}
}
