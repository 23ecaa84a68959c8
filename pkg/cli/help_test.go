package cli

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// allCommands returns the command tree, root first.
func allCommands(t *testing.T) []*cobra.Command {
	t.Helper()
	var all []*cobra.Command
	var add func(*cobra.Command)
	add = func(c *cobra.Command) {
		all = append(all, c)
		for _, sub := range c.Commands() {
			add(sub)
		}
	}
	add(New(Streams{Out: &bytes.Buffer{}, Err: &bytes.Buffer{}}, "test"))
	if len(all) < 90 {
		t.Fatalf("%d commands", len(all))
	}
	return all
}

func TestEveryHelpBeginsWithTheSummary(t *testing.T) {
	for _, c := range allCommands(t) {
		line := strings.TrimPrefix(c.CommandPath(), "holdfast")
		out, err := runLine(t, line+" --help")
		summary, rest, _ := strings.Cut(out, "\n")
		if err != nil || summary != c.Short || !strings.HasPrefix(rest, "\n") {
			t.Errorf("holdfast%s --help: %v\n%s", line, err, out)
		}
		first, _ := utf8.DecodeRuneInString(c.Short)
		if !unicode.IsUpper(first) || strings.HasSuffix(c.Short, ".") || len(c.Short) > 90 {
			t.Errorf("holdfast%s: %q is no summary: want a line that begins with a capital and ends without a full stop", line, c.Short)
		}
		if strings.HasPrefix(c.Long, c.Short) {
			t.Errorf("holdfast%s --help says its summary twice", line)
		}
	}
}

func TestEveryCommandIsInAGroup(t *testing.T) {
	for _, c := range allCommands(t)[0].Commands() {
		if c.GroupID == "" {
			t.Errorf("%s is in no group", c.CommandPath())
		}
	}
}

// argument matches a placeholder such as NAME.
var argument = regexp.MustCompile(`\b[A-Z]{2,}`)

func TestEveryCommandWithArgumentsHasAnExample(t *testing.T) {
	for _, c := range allCommands(t) {
		if argument.MatchString(c.Use) && !strings.Contains(c.Example, c.CommandPath()) {
			t.Errorf("%s has no example", c.CommandPath())
		}
	}
}

func TestCommandThatDoesNotExistIsAnErrorEverywhere(t *testing.T) {
	for _, c := range allCommands(t) {
		if !c.HasSubCommands() {
			continue
		}
		line := strings.TrimPrefix(c.CommandPath(), "holdfast")
		for _, tail := range []string{" nonsense", " nonsense --size 3"} {
			if out, err := runLine(t, line+tail); err == nil || out != "" || !strings.Contains(err.Error(), `has no command "nonsense"`) {
				t.Errorf("holdfast%s%s: %v\n%s", line, tail, err, out)
			}
		}
		if line == " ui" { // it has subcommands, but is a command itself
			continue
		}
		if out, err := runLine(t, line); err != nil || !strings.HasPrefix(out, c.Short+"\n") {
			t.Errorf("holdfast%s: %v\n%s", line, err, out)
		}
	}
	if _, err := runLine(t, "help volume nonsense"); err == nil {
		t.Error("help for a command that does not exist")
	}
	if _, err := runLine(t, "volume creat"); err == nil || !strings.Contains(err.Error(), "did you mean create?") {
		t.Error(err)
	}
}

func TestDataDirectoryComesFromTheFlagThenFromTheEnvironment(t *testing.T) {
	t.Setenv(console.DataDirVariable, "/srv/from-env")
	for line, want := range map[string]string{
		"status":                      "/srv/from-env",
		"status --data-dir /srv/flag": "/srv/flag",
	} {
		if _, err := runLine(t, line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
	t.Setenv(console.DataDirVariable, "")
	if _, err := runLine(t, "status"); err != nil && !strings.Contains(err.Error(), console.DefaultDataDir) {
		t.Error(err)
	}
}
