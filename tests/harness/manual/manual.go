// Package manual reads README.md and the pages in docs, so that tests can run the documented commands.
package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// generated lists the pages generated from the programs, which have their own tests.
var generated = []string{"docs/reference/commands.md", "docs/health-codes.md", "docs/reference/holdfastd.md"}

// Root returns the repository's root directory.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	for ; err == nil; dir = filepath.Dir(dir) {
		if _, missing := os.Stat(filepath.Join(dir, "docs", "README.md")); missing == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	t.Fatalf("no directory above has the manual: %v", err)
	return ""
}

// Pages returns the pages that are not generated, as paths relative to the root.
func Pages(t testing.TB) []string {
	t.Helper()
	pages := []string{"README.md"}
	err := fs.WalkDir(os.DirFS(Root(t)), "docs", func(page string, _ fs.DirEntry, err error) error {
		if filepath.Ext(page) == ".md" && !slices.Contains(generated, page) {
			pages = append(pages, page)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// Block is a fenced block of a page.
type Block struct {
	Section  string // the preceding heading, without the # characters
	Language string // "sh" for commands, "" for their output
	Text     string
}

// Read splits a page into its fenced blocks and the text outside of them.
func Read(t testing.TB, page string) (blocks []Block, prose string) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(Root(t), page))
	if err != nil {
		t.Fatal(err)
	}
	var rest strings.Builder
	var section, indent string
	var open *Block
	for line := range strings.Lines(string(data)) {
		fence, fenced := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case fenced && open == nil:
			indent, _, _ = strings.Cut(line, "```")
			open = &Block{Section: section, Language: fence}
		case fenced:
			blocks, open = append(blocks, *open), nil
		case open != nil:
			open.Text += strings.TrimPrefix(line, indent)
		default:
			if strings.HasPrefix(line, "#") {
				section = strings.TrimSpace(strings.TrimLeft(line, "#"))
			}
			rest.WriteString(line)
		}
	}
	if open != nil {
		t.Fatalf("%s: a block in section %q has no end", page, open.Section)
	}
	return blocks, rest.String()
}

// Script returns the shell block in the given section that starts with the text in `first`.
func Script(t testing.TB, page, section, first string) string {
	t.Helper()
	blocks, _ := Read(t, page)
	for _, b := range blocks {
		if b.Language == "sh" && b.Section == section && strings.HasPrefix(b.Text, first) {
			return b.Text
		}
	}
	t.Fatalf("%s: section %q has no commands that begin with %q", page, section, first)
	return ""
}

// quoted matches inline code in a sentence or a table.
var quoted = regexp.MustCompile("`([^`]+)`")

// prompted matches a command after a prompt such as "m1# ".
var prompted = regexp.MustCompile(`(?m)^\w*[#$] (.*)$`)

// Calls returns the arguments of each invocation of a program on a page, in shell blocks and in inline code.
func Calls(t testing.TB, page, program string) (calls [][]string) {
	t.Helper()
	blocks, prose := Read(t, page)
	var texts []string
	for _, b := range blocks {
		switch b.Language {
		case "sh":
			texts = append(texts, b.Text)
		case "console":
			for _, m := range prompted.FindAllStringSubmatch(b.Text, -1) {
				texts = append(texts, m[1])
			}
		}
	}
	for _, m := range quoted.FindAllStringSubmatch(prose, -1) {
		texts = append(texts, m[1])
	}
	for _, text := range texts {
		for _, words := range Commands(text) {
			if at := slices.Index(words, program); at == 0 || at > 0 && slices.Contains([]string{"--", "kubectl", "sudo"}, words[at-1]) {
				calls = append(calls, words[at+1:])
			}
		}
	}
	return calls
}

// Commands splits simple shell text into commands, and each command into words. It handles quotes, comments and line continuations, and
// performs no expansion.
func Commands(text string) (commands [][]string) {
	var words []string
	var word strings.Builder
	var quote rune
	started, comment := false, false
	endWord := func() {
		if started {
			words = append(words, word.String())
		}
		word.Reset()
		started = false
	}
	for _, r := range strings.ReplaceAll(text, "\\\n", " ") + "\n" {
		switch {
		case comment && r != '\n':
		case quote != 0 && r != quote:
			word.WriteRune(r)
		case quote != 0:
			quote = 0
		case r == '\'' || r == '"':
			quote, started = r, true
		case r == '#' && !started:
			comment = true
		case r == ' ':
			endWord()
		case strings.ContainsRune("\n;|&()<>", r):
			endWord()
			comment = false
			if len(words) > 0 {
				commands, words = append(commands, words), nil
			}
		default:
			word.WriteRune(r)
			started = true
		}
	}
	return commands
}
