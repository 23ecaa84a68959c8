package manual

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
)

// tree returns the command tree of a small example program.
func tree() *cobra.Command {
	root := &cobra.Command{Use: "tool", Short: "Do things", SilenceErrors: true, SilenceUsage: true}
	root.PersistentFlags().BoolP("help", "h", false, "show what the command does")
	root.AddGroup(&cobra.Group{ID: "a", Title: "Things"})
	object := &cobra.Command{Use: "thing", Short: "Make and cut things", GroupID: "a"}
	cut := &cobra.Command{
		Use: "cut NAME", Short: "Cut a thing", Long: "The knife is sharp.\nIt cuts `all`.\n\n  how   well\n  sharp very\n\n  - one\n  - two",
		Example: "  tool thing cut x",
		Run:     func(*cobra.Command, []string) {},
	}
	cut.Flags().StringP("depth", "d", "3cm", "how deep, as `CM`|MM")
	cut.Flags().StringArray("from", nil, "where to begin")
	cut.Flags().String("old", "", "what it was called")
	_ = cut.Flags().MarkHidden("old")
	object.AddCommand(cut)
	root.AddCommand(object)
	Install(root)
	return root
}

func run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	root := tree()
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(args)
	err := root.Execute()
	return out.String(), err
}

func TestPageHasTheSummaryThenTheDetailsThenTheFlags(t *testing.T) {
	out, err := run(t, "thing", "cut", "--help")
	want := `Cut a thing

The knife is sharp. It cuts ` + "`all`" + `.

  how   well
  sharp very

  - one
  - two

Usage:
  tool thing cut NAME [flags]

Examples:
  tool thing cut x

Flags:
  -d, --depth CM    how deep, as CM|MM (default 3cm)
      --from VALUE  where to begin

Flags shared by these commands:
  -h, --help  show what the command does
`
	if diff := cmp.Diff(want, out); err != nil || diff != "" {
		t.Error(err, diff)
	}
}

func TestUnknownNamesAreReported(t *testing.T) {
	for args, want := range map[string]string{
		"thin":                `tool has no command "thin"; did you mean thing?`,
		"thing zap --depth 3": "tool thing has no command \"zap\": `tool thing --help` lists its commands",
		"thing cut --nope x":  "unknown flag: --nope; `tool thing cut --help` lists the flags",
	} {
		if _, err := run(t, strings.Fields(args)...); err == nil || err.Error() != want {
			t.Errorf("%s: %v", args, err)
		}
	}
	if out, err := run(t, "thing"); err != nil || !strings.HasPrefix(out, "Make and cut things\n") {
		t.Errorf("a group alone: %v\n%s", err, out)
	}
}

func TestMarkdownKeepsTablesAndLists(t *testing.T) {
	got := Markdown(tree(), "here")
	for _, want := range []string{
		"| [`tool thing`](#tool-thing) | Make and cut things |",
		"### tool thing cut\n\nCut a thing.\n\nThe knife is sharp.\nIt cuts `all`.\n\n```text\nhow   well\nsharp very\n```\n\n- one\n- two\n",
		"| `-d, --depth CM` | how deep, as CM\\|MM (default 3cm) |",
		"```sh\ntool thing cut x\n```",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
	if strings.Contains(got, "--old") {
		t.Error("a hidden flag is shown")
	}
}

func TestMarkdownDescribesCommonFlagsOnce(t *testing.T) {
	root := &cobra.Command{Use: "tool"}
	for i, text := range append(slices.Repeat([]string{"skip the prompt"}, minCommon), "also delete") {
		cmd := &cobra.Command{Use: "c" + strconv.Itoa(i), Run: func(*cobra.Command, []string) {}}
		cmd.Flags().Bool("yes", false, text)
		root.AddCommand(cmd)
	}
	got := Markdown(root, "here")
	for text, want := range map[string]int{"skip the prompt": 1, "Common flags: `--yes`": minCommon, "| `--yes` | also delete |": 1} {
		if n := strings.Count(got, text); n != want {
			t.Errorf("%q appears %d times, want %d:\n%s", text, n, want, got)
		}
	}
}

func TestNoLineOfAManPageIsARequestByAccident(t *testing.T) {
	if got, want := roff(".x\n'y\na-b \\c `d`"), "\\&.x\n\\&'y\na\\-b \\ec \\fBd\\fR"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	pages := Pages(tree(), 1)
	if len(pages) != 2 || !strings.Contains(pages["tool-thing.1"], ".SS tool thing cut NAME [flags]\nCut a thing.\n") {
		t.Errorf("%q", pages)
	}
}

func TestMarkdownDescribesSharedFlagsWithTheirGroup(t *testing.T) {
	root, group := &cobra.Command{Use: "tool"}, &cobra.Command{Use: "disk"}
	root.AddCommand(group)
	for _, name := range []string{"add", "remove"} {
		cmd := &cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}}
		cmd.Flags().Bool("slow", false, "take your time")
		group.AddCommand(cmd)
	}
	got := Markdown(root, "here")
	if strings.Count(got, "take your time") != 1 || strings.Count(got, "[Shared flags](#tool-disk): `--slow`") != 2 {
		t.Error(got)
	}
}
