package main

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
)

//go:generate env HOLDFAST_GOLDEN=write go test -count=1 -run TestTheGeneratedPagesOfTheServicesAreUpToDate .

// TestTheGeneratedPagesOfTheServicesAreUpToDate also writes the pages if HOLDFAST_GOLDEN=write is set, because a separate generator could
// not import this package.
func TestTheGeneratedPagesOfTheServicesAreUpToDate(t *testing.T) {
	for name, want := range map[string]string{
		"../../docs/reference/holdfastd.md": manual.Markdown(newRoot(), "cmd/holdfastd"),
		"../../deploy/debian/holdfastd.8":   manual.Page(newRoot(), 8),
	} {
		if os.Getenv("HOLDFAST_GOLDEN") == "write" {
			if err := os.WriteFile(name, []byte(want), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(name)
		if err != nil || string(got) != want {
			t.Errorf("%s is not what `make generate` writes (%v): run it, and commit the file", name, err)
		}
	}
}

func TestEveryHelpBeginsWithTheSummary(t *testing.T) {
	var check func(*cobra.Command)
	check = func(c *cobra.Command) {
		var out strings.Builder
		c.SetOut(&out)
		if err := c.Help(); err != nil || !strings.HasPrefix(out.String(), c.Short+"\n") || c.Short == "" {
			t.Errorf("%s --help: %v\n%s", c.CommandPath(), err, out.String())
		}
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	check(newRoot())
}
