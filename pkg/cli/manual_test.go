package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/manual"
)

// TestCommandsOfTheManualExist parses every holdfast command line in the manual without running it.
func TestCommandsOfTheManualExist(t *testing.T) {
	for _, page := range manual.Pages(t) {
		for _, args := range manual.Calls(t, page, "holdfast") {
			cmd, err := parseCommandLine(args)
			if err == nil && !cmd.HasSubCommands() && cmd.Flags().NArg() > 0 { // a sentence may name a command without its arguments
				err = cmd.ValidateArgs(cmd.Flags().Args())
			}
			if err != nil || cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
				t.Errorf("%s: holdfast %s: %v", page, strings.Join(args, " "), err)
			}
		}
	}
}

// TestManualShowsWhatCommandsPrint runs the calculation commands whose output the manual shows.
func TestManualShowsWhatCommandsPrint(t *testing.T) {
	dir := t.TempDir()
	for name, source := range map[string]string{"osd.json": "osd.json", "crush.bin": "crush.txt", "pg.json": "pg.json"} {
		data, err := os.ReadFile(filepath.Join("testdata", "placement", source))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	shown := 0
	for _, page := range []string{"docs/guides/stacks.md", "docs/guides/placement.md"} {
		blocks, _ := manual.Read(t, page)
		t.Run(page, func(t *testing.T) {
			t.Chdir(dir)
			for i, b := range blocks[1:] {
				if b.Language != "" || blocks[i].Language != "sh" {
					continue
				}
				var out bytes.Buffer
				for _, words := range manual.Commands(blocks[i].Text) {
					if words[0] != "holdfast" {
						continue
					}
					cmd := New(Streams{Out: &out, Err: &out}, "test")
					cmd.SetArgs(words[1:])
					if err := cmd.Execute(); err != nil {
						t.Errorf("%v: %v", words, err)
					}
				}
				shown++
				if !strings.Contains(out.String(), b.Text) {
					t.Errorf("section %q shows\n%s\nand the commands print\n%s", b.Section, b.Text, &out)
				}
			}
		})
	}
	if shown < 2 {
		t.Errorf("%d commands were compared", shown)
	}
}
