//go:build linux

package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-storage/holdfast/tests/harness/manual"
)

// parseCommandLine finds a command and parses its flags. It refuses hidden flags, which exist only for tests.
func parseCommandLine(args []string) (*cobra.Command, error) {
	cmd, rest, err := New(Streams{}, "test").Find(args)
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Hidden {
			err = fmt.Errorf("the flag --%s is hidden", f.Name)
		}
	})
	return cmd, err
}

func TestEveryCommandFollowsTheRulesOfTheCommandLine(t *testing.T) {
	for _, c := range allCommands(t) {
		t.Run(c.CommandPath(), func(t *testing.T) {
			var help strings.Builder
			c.SetOut(&help)
			if err := c.Help(); err != nil || regexp.MustCompile(`(?i)single[\s-]+machine`).MatchString(help.String()) {
				t.Errorf("the help speaks of a single machine: %v\n%s", err, &help)
			}
			needsDryRun := c.Flag("yes") != nil || c.Flag("token") != nil || !c.HasSubCommands() && strings.Contains(help.String(), "--dry-run")
			if f := c.Flag("dry-run"); needsDryRun && (f == nil || f.Hidden) {
				t.Error("the command asks for a confirmation or mentions --dry-run, but lacks that flag")
			}
			checkSpellings(t, c)
			checkExamples(t, c)
		})
	}
}

func checkSpellings(t *testing.T, c *cobra.Command) {
	synonyms := map[string]string{
		"delete": "remove", "remove": "delete", "expand": "grow", "grow": "expand", "umount": "unmount", "unmount": "umount",
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if verb, _, _ := strings.Cut(f.Name, "-"); synonyms[verb] != "" && c.Flag(strings.Replace(f.Name, verb, synonyms[verb], 1)) != f {
			t.Errorf("--%s has only one spelling", f.Name)
		}
	})
	if !c.HasParent() {
		return
	}
	other := synonyms[c.Name()]
	switch singular, isPlural := strings.CutSuffix(c.Name(), "s"); {
	case slices.Contains([]string{"address", "adopt", "crush", "notify", "rados", "status", "ui"}, c.Name()):
	case isPlural:
		other = singular
	case c.HasSubCommands():
		other = strings.Replace(singular+"s", "cys", "cies", 1)
	}
	for _, word := range append([]string{cmp.Or(other, c.Name()), c.Name()}, c.Aliases...) {
		if found, _, _ := c.Parent().Find([]string{word}); found != c {
			t.Errorf("%q leads to %s", word, found.CommandPath())
		}
	}
}

func checkExamples(t *testing.T, c *cobra.Command) {
	for line := range strings.Lines(c.Example) {
		if !strings.HasPrefix(line, "  ") || strings.HasPrefix(line, "   ") {
			t.Errorf("%q is not indented by two spaces", line)
		}
		for i, words := range manual.Commands(line) {
			at := slices.Index(words, "holdfast")
			if at < 0 {
				continue // a Ceph tool, kubectl or the daemon
			}
			found, err := parseCommandLine(words[at+1:])
			if err = cmp.Or(err, found.ValidateArgs(found.Flags().Args()), found.ValidateRequiredFlags(), found.ValidateFlagGroups()); err != nil {
				t.Errorf("%v: %s", err, line)
			}
			if !strings.Contains(line, found.CommandPath()) || i == 0 && at == 0 && c.HasParent() && found.CommandPath() != c.CommandPath() {
				t.Errorf("an example of another command, or with another spelling: %s", line)
			}
		}
	}
}

func TestFirstScreenOfTheHelpHasTheDailyCommands(t *testing.T) {
	out, err := runLine(t, "--help")
	daily, _, found := strings.Cut(out, "\nOccasional")
	if err != nil || !found || strings.Count(daily, "\n") >= 24 || !strings.Contains(daily, "\n  backup ") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestVersionGivesTheReasonForAnUnknownVersion(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	out, err := runLine(t, "version --data-dir "+t.TempDir())
	if err != nil || !regexp.MustCompile(`^Holdfast: +test\nCeph installed: unknown: .+\nCeph running: +unknown: .+\n$`).MatchString(out) {
		t.Errorf("%v\n%s", err, out)
	}
}
