package restic

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Find searches snapshots for a name, without regard to case, and may report other entries too. It passes each entry to
// match, and then the ID of their snapshot to finish, which returns false to end the search. The paths are not exact if they contain
// utf8.RuneError. Find takes no lock.
//
// restic only warns of what it cannot read, so any warning is an error. Entries can then tell the cause.
func (r Repository) Find(ctx context.Context, ids []string, pattern string, match func(Entry), finish func(id string) bool) error {
	version, err := r.Version(ctx)
	if err != nil {
		return err
	}
	if !version.FindsAllDirectories() { // it skips only those without a match
		pattern = "*"
	}
	args := []string{"find", "--no-lock", "--json", "--ignore-case"}
	for _, id := range ids {
		args = append(args, "--snapshot="+id)
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	output, pipe := io.Pipe()
	warnings := &tail{}
	var running sync.WaitGroup
	running.Go(func() {
		_, err := r.runOnce(ctx, command.Cmd{Args: append(args, "--", pattern), Stdout: pipe, Stderr: warnings})
		_ = pipe.CloseWithError(err)
	})
	err = readMatches(jsontext.NewDecoder(output), match, finish)
	stop()
	_ = output.Close()
	running.Wait()
	if err == nil && len(warnings.data) > 0 {
		err = fault.New(fault.Unavailable, "restic find: %s", summarize(r.readable(string(warnings.data))))
	}
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

var errEnough = errors.New("the caller needs no more matches")

// readMatches reads [{"matches": [ENTRY, ...], "snapshot": ID}, ...] with fixed memory.
func readMatches(in *jsontext.Decoder, match func(Entry), finish func(id string) bool) error {
	for {
		if in.StackDepth() == 3 && in.PeekKind() == '{' {
			var e Entry
			text, err := in.ReadValue()
			if err = cmp.Or(err, json.Unmarshal(text, &e)); err != nil {
				return err
			}
			match(e)
			continue
		}
		token, err := in.ReadToken()
		if err == nil && in.StackDepth() == 2 && token.Kind() == '"' && token.String() == "snapshot" {
			if token, err = in.ReadToken(); err == nil && !finish(token.String()) {
				return errEnough
			}
		}
		if err == io.EOF { // only the end of a complete value is not wrapped
			return nil
		} else if err != nil {
			return err
		}
	}
}
