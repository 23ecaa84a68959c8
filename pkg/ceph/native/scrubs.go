package native

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// ListInconsistent implements commands.ScrubReader. It runs the program rados, because librados has that call only in its C++ API.
func (c *cluster) ListInconsistent(ctx context.Context, kind, pg string) ([]byte, error) {
	result, err := command.System{}.Run(ctx, command.Cmd{
		Name: "rados", Stdin: strings.NewReader(c.as.Key.Reveal()),
		Args: []string{
			"--conf", "/dev/null", "--keyring", "/dev/null", "--keyfile", "-", "--id", c.as.User, "--mon-host", monHost(c.to.Monitors),
			"--format", "json", "list-inconsistent-" + kind, pg,
		},
	})
	switch {
	case err == nil:
		return result.Stdout, nil
	case bytes.Contains(result.Stderr, []byte("No scrub information available")):
		return nil, fault.New(fault.NotFound, "PG %s has no results of a scrub", pg)
	}
	return nil, fmt.Errorf("list the errors of PG %s: %w", pg, err)
}
