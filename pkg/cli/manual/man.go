package manual

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// Pages returns the man pages, keyed by file name. There is one page for the program, and one for each top-level command, which also covers
// all of its subcommands.
func Pages(root *cobra.Command, section int) map[string]string {
	pages := map[string]string{}
	var others []string
	for _, s := range sections(root) {
		for _, c := range s.commands {
			name := anchor(c)
			pages[fmt.Sprintf("%s.%d", name, section)] = page(c, section, fmt.Sprintf("\\fB%s\\fR(%d)", roff(root.Name()), section), true)
			others = append(others, fmt.Sprintf("\\fB%s\\fR(%d)", roff(name), section))
		}
	}
	pages[fmt.Sprintf("%s.%d", root.Name(), section)] = page(root, section, strings.Join(others, ", "), false)
	return pages
}

// Page returns one page for man(1) with all commands of a small program.
func Page(root *cobra.Command, section int) string {
	return page(root, section, `\fBholdfast\fR(1)`, true)
}

// page returns a command's man page. If whole is true, it documents all subcommands in full instead of only listing them.
func page(cmd *cobra.Command, section int, also string, whole bool) string {
	var b strings.Builder
	name := anchor(cmd)
	fmt.Fprintf(&b, ".TH %s %d \"\" \"Holdfast\" \"Holdfast\"\n.SH NAME\n%s \\- %s\n",
		strings.ToUpper(name), section, roff(name), roff(cmd.Short))
	fmt.Fprintf(&b, ".SH SYNOPSIS\n.B %s\n", roff(usage(cmd)))
	if cmd.Long != "" {
		fmt.Fprint(&b, ".SH DESCRIPTION\n")
		roffText(&b, cmd.Long)
	}
	if whole {
		for _, s := range sections(cmd) {
			fmt.Fprint(&b, ".SH COMMANDS\n")
			for _, c := range s.commands {
				roffCommand(&b, c)
			}
		}
	} else {
		for _, s := range sections(cmd) {
			fmt.Fprintf(&b, ".SH %s\n", strings.ToUpper(roff(s.title)))
			for _, c := range s.commands {
				fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", roff(c.Name()), roff(c.Short))
			}
		}
	}
	roffFlags(&b, ".SH OPTIONS", ownFlags(cmd))
	roffFlags(&b, ".SH OPTIONS OF ALL COMMANDS", flagsOf(cmd.InheritedFlags()))
	roffExample(&b, ".SH EXAMPLES", cmd.Example)
	fmt.Fprintf(&b, ".SH SEE ALSO\n%s\n", also)
	return b.String()
}

// roffCommand writes the section for a subcommand on its parent's man page.
func roffCommand(b *strings.Builder, cmd *cobra.Command) {
	if !cmd.HasSubCommands() {
		fmt.Fprintf(b, ".SS %s\n%s.\n", roff(usage(cmd)), roff(cmd.Short))
		roffText(b, cmd.Long)
		roffFlags(b, "", ownFlags(cmd))
		roffExample(b, "", cmd.Example)
		return
	}
	for _, c := range cmd.Commands() {
		if isListed(c) {
			roffCommand(b, c)
		}
	}
}

func roffFlags(b *strings.Builder, heading string, flags []flag) {
	if len(flags) > 0 && heading != "" {
		fmt.Fprintln(b, heading)
	}
	for _, f := range flags {
		name := f.name
		if f.short != "" {
			name = f.short + ", " + f.name
		}
		fmt.Fprintf(b, ".TP\n.B %s\n%s\n", roff(name), roff(f.text))
	}
}

func roffExample(b *strings.Builder, heading, example string) {
	if example == "" {
		return
	}
	if heading != "" {
		fmt.Fprintln(b, heading)
	}
	fmt.Fprintf(b, ".PP\n.nf\n%s\n.fi\n", roff(example))
}

// roffText writes a long description. Paragraphs are filled, and indented lines are kept as they are.
func roffText(b *strings.Builder, text string) {
	for _, block := range blocks(text) {
		if block.indented {
			fmt.Fprintf(b, ".PP\n.nf\n%s\n.fi\n", roff(block.text))
			continue
		}
		fmt.Fprintf(b, ".PP\n%s\n", roff(block.text))
	}
}

// roff escapes text for man, and sets text in `backquotes` in bold. It ensures that no line is interpreted as a roff request.
func roff(text string) string {
	parts := strings.Split(strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text), "`")
	for i := 1; i < len(parts); i += 2 {
		parts[i] = `\fB` + parts[i] + `\fR`
	}
	lines := strings.Split(strings.Join(parts, ""), "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
