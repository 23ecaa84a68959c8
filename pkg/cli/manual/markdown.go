package manual

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Markdown returns one document with the pages of all commands. The document names the given source, so that anyone who wants to edit it
// knows where the text is generated from.
func Markdown(root *cobra.Command, source string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "<!-- `make generate` writes this file from %s. -->\n\n# Commands of %s\n\n%s.\n", source, root.Name(), root.Short)
	common := programFlags(root)
	markdownBody(&b, root, described{})
	if len(common) > 0 {
		fmt.Fprint(&b, "\n**Common flags**, for the commands that list them\n")
		markdownFlags(&b, common)
	}
	for _, s := range sections(root) {
		fmt.Fprintf(&b, "\n**%s**\n\n| command | |\n|---|---|\n", s.title)
		for _, c := range s.commands {
			fmt.Fprintf(&b, "| [`%s`](#%s) | %s |\n", c.CommandPath(), anchor(c), cell(c.Short))
		}
	}
	for _, s := range sections(root) {
		for _, c := range s.commands {
			markdownPage(&b, c, 2, described{common: common, group: c, shared: commonFlags(c, minShared, common)})
		}
	}
	return b.String()
}

// described has the flags that a page only names: those at the top of the document, and those on the page of its group.
type described struct {
	common, shared []flag
	group          *cobra.Command
}

func markdownPage(b *strings.Builder, cmd *cobra.Command, level int, d described) {
	fmt.Fprintf(b, "\n%s %s\n\n%s.\n", strings.Repeat("#", level), cmd.CommandPath(), cmd.Short)
	markdownBody(b, cmd, d)
	if cmd == d.group && len(d.shared) > 0 {
		fmt.Fprint(b, "\n**Shared flags**, for the commands that list them\n")
		markdownFlags(b, d.shared)
	}
	for _, s := range sections(cmd) {
		for _, c := range s.commands {
			markdownPage(b, c, level+1, d)
		}
	}
}

// markdownBody writes the part of a command's page that follows its summary.
func markdownBody(b *strings.Builder, cmd *cobra.Command, d described) {
	for _, block := range blocks(cmd.Long) {
		switch {
		case !block.indented:
			fmt.Fprintf(b, "\n%s\n", block.text)
		case block.list:
			fmt.Fprintf(b, "\n%s\n", dedent(block.text))
		default:
			fmt.Fprintf(b, "\n```text\n%s\n```\n", dedent(block.text))
		}
	}
	if !cmd.HasSubCommands() && strings.TrimSuffix(usage(cmd), " [flags]") != cmd.CommandPath() { // the heading has that
		fmt.Fprintf(b, "\n```text\n%s\n```\n", usage(cmd))
	}
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(b, "\nAlso called: `%s`\n", strings.Join(cmd.Aliases, "`, `"))
	}
	var own []flag
	var names, shared []string
	for _, f := range ownFlags(cmd) {
		switch {
		case slices.Contains(d.common, f):
			names = append(names, strings.Fields(f.name)[0])
		case slices.Contains(d.shared, f):
			shared = append(shared, strings.Fields(f.name)[0])
		default:
			own = append(own, f)
		}
	}
	if len(own) > 0 {
		markdownFlags(b, own)
	}
	if len(shared) > 0 {
		fmt.Fprintf(b, "\n[Shared flags](#%s): `%s`\n", anchor(d.group), strings.Join(shared, "`, `"))
	}
	if len(names) > 0 {
		fmt.Fprintf(b, "\nCommon flags: `%s`\n", strings.Join(names, "`, `"))
	}
	if cmd.HasExample() {
		fmt.Fprintf(b, "\n```sh\n%s\n```\n", dedent(cmd.Example))
	}
}

func markdownFlags(b *strings.Builder, flags []flag) {
	fmt.Fprint(b, "\n| flag | |\n|---|---|\n")
	for _, f := range flags {
		name := f.name
		if f.short != "" {
			name = f.short + ", " + f.name
		}
		fmt.Fprintf(b, "| `%s` | %s |\n", cell(name), cell(f.text))
	}
}

// anchor returns the link anchor of a command's heading in the document.
func anchor(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// cell escapes text for use in a table cell.
func cell(text string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ").Replace(text)
}

// block is a paragraph of a long text.
type block struct {
	text     string
	indented bool // the block's lines are not rewrapped
	list     bool // the block is a list
}

// blocks splits a long text at blank lines and at changes of the indentation.
func blocks(text string) []block {
	var list []block
	open := false
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		if line == "" {
			open = false
			continue
		}
		indented := strings.HasPrefix(line, " ")
		if open && list[len(list)-1].indented == indented {
			list[len(list)-1].text += "\n" + line
			continue
		}
		start := strings.TrimSpace(line)
		list = append(list, block{text: line, indented: indented, list: strings.HasPrefix(start, "- ") || strings.HasPrefix(start, "1. ")})
		open = true
	}
	return list
}

// dedent removes the two spaces by which examples and tables are indented.
func dedent(text string) string {
	return strings.ReplaceAll(strings.TrimPrefix(text, "  "), "\n  ", "\n")
}
