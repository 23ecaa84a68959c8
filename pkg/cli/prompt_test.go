//go:build linux

package cli

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/tests/harness/terminal"
)

// runOnTerminal runs a command line on a pseudo-terminal, and returns the screen. If out is not nil, it gets the standard output.
func runOnTerminal(t *testing.T, line, typed string, out io.Writer) (string, error) {
	t.Helper()
	return onTerminal(t, typed, out, func(cmd *cobra.Command) error {
		cmd.SetArgs(strings.Fields(line))
		return cmd.ExecuteContext(t.Context())
	})
}

func onTerminal(t *testing.T, typed string, out io.Writer, run func(*cobra.Command) error) (string, error) {
	t.Helper()
	return terminal.Run(t, typed, func(tty *os.File) error {
		cmd := New(Streams{In: tty, Out: cmp.Or(out, io.Writer(tty)), Err: tty}, "test")
		cmd.SetContext(t.Context())
		return run(cmd)
	})
}

func TestPlanIsApprovedOnlyByItsTypedTokenAndNeverByADryRun(t *testing.T) {
	dir := t.TempDir()
	global, file := " --images --root "+fakeDisks(t, 8, 8)+" --data-dir "+dir, filepath.Join(dir, "new.json")
	if out, err := runLine(t, "plan new media --disk D1,D2 --mount /mnt/media --out "+file+global); err != nil {
		t.Fatal(err, out)
	}
	data, _ := os.ReadFile(file) // Parse reports a missing file
	p, err := plan.Parse(data)
	if err != nil || phase(t, "plan propose "+file+global) != plan.Proposed {
		t.Fatal(err)
	}
	for _, c := range []struct {
		verb, typed string
		out         io.Writer
		prompts     bool
		want        plan.Phase
	}{
		{"approve", "y\n", nil, true, plan.Proposed},
		{"approve", "\x04", nil, true, plan.Proposed},
		{"run", "D1\n", nil, true, plan.Proposed},
		{"approve", "D1,D2\n", io.Discard, false, plan.Proposed},
		{"approve -o json", "D1,D2\n", nil, false, plan.Proposed},
		{"approve --dry-run --token D1,D2", "D1,D2\n", nil, false, plan.Proposed},
		{"run --dry-run --token D1,D2", "D1,D2\n", nil, false, plan.Proposed},
		{"approve", "D1,D2\n", nil, true, plan.Waiting},
		{"run --dry-run", "D1,D2\n", nil, false, plan.Waiting},
		{"abandon --dry-run --token D1,D2", "D1,D2\n", nil, false, plan.Waiting},
		{"abandon", "D1,D2\n", nil, true, plan.Abandoned},
	} {
		screen, err := runOnTerminal(t, "plan "+c.verb+" "+string(p.ID)+global, c.typed, c.out)
		list, _ := runLine(t, "plan list -o json"+global)
		refused := c.want == plan.Proposed && !strings.Contains(c.verb, "--dry-run")
		if (err != nil) != refused || strings.Contains(screen, "Type D1,D2 to continue") != c.prompts ||
			!strings.Contains(list, `"`+string(c.want)+`"`) {
			t.Fatalf("%+v: %v\n%s\n%s", c, err, screen, list)
		}
	}
}

func TestFileIsReplacedOnlyAfterItsNameIsTyped(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("a.raw", make([]byte, 1<<20), 0o600), os.WriteFile("b.vdi", []byte("old"), 0o600)); err != nil {
		t.Fatal(err)
	}
	screen, err := runOnTerminal(t, "image convert a.raw b.vdi --dry-run", "b.vdi\n", nil)
	if err != nil || !strings.Contains(screen, "--token") {
		t.Errorf("the dry run: %v\n%s", err, screen)
	}
	for _, typed := range []string{"y", "b.vdi"} {
		screen, err := runOnTerminal(t, "images convert a.raw b.vdi", typed+"\n", nil)
		content, _ := os.ReadFile("b.vdi")
		if kept := typed == "y"; (err != nil) != kept || (string(content) == "old") != kept {
			t.Errorf("%s: %v\n%s", typed, err, screen)
		}
	}
}

func TestPlanThatChangedDuringThePromptNeedsAnotherConfirmation(t *testing.T) {
	with := func(what string, notes ...string) plan.Plan {
		return plan.Plan{Steps: []plan.Step{{What: what}}, Notes: notes}
	}
	cmd, preview := New(Streams{Out: io.Discard, Err: io.Discard}, "test"), with("copies 1 -> 2; 5 GiB")
	if err := plancmd.ConfirmIfChanged(cmd, preview, with("copies 1 -> 2; 6 GiB")); err != nil {
		t.Errorf("with more data: %v", err)
	}
	for _, stored := range []plan.Plan{with("copies 1 -> 3; 5 GiB"), with("copies 1 -> 2; 5 GiB", "a new warning")} {
		if plancmd.ConfirmIfChanged(cmd, preview, stored) == nil {
			t.Errorf("approved:\n%s", stored.Text())
		}
	}
}
