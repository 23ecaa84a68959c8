package manual

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// maxHelpWidth is the maximum width of a help line, in terminal columns. Longer lines are hard to read.
const maxHelpWidth = 100

// widthOf returns the maximum width of a help line on the writer out, in terminal columns.
func widthOf(out io.Writer) int {
	if file, ok := out.(*os.File); ok {
		if w, _, err := term.GetSize(int(file.Fd())); err == nil && w > 0 {
			return min(w, maxHelpWidth)
		}
	}
	return maxHelpWidth
}

// printPage prints the output of --help: the summary, the details, then the usage.
func printPage(out io.Writer, cmd *cobra.Command) {
	fmt.Fprintln(out, cmd.Short)
	if cmd.Long != "" {
		fmt.Fprintf(out, "\n%s\n", wrap(cmd.Long, widthOf(out)))
	}
	printUsage(out, cmd)
}

func printUsage(out io.Writer, cmd *cobra.Command) {
	fmt.Fprintf(out, "\nUsage:\n  %s\n", usage(cmd))
	if cmd.HasExample() {
		fmt.Fprintf(out, "\nExamples:\n%s\n", cmd.Example)
	}
	width := widthOf(out)
	for _, s := range sections(cmd) {
		var rows [][2]string
		for _, c := range s.commands {
			rows = append(rows, [2]string{c.Name(), c.Short})
		}
		printRows(out, s.title, rows, cmd.Commands()[0].NamePadding(), width)
	}
	printFlags(out, "Flags", ownFlags(cmd), width)
	printFlags(out, "Flags shared by these commands", flagsOf(cmd.InheritedFlags()), width)
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(out, "\n`%s COMMAND --help` describes a command.\n", cmd.CommandPath())
	}
}

// maxFlagWidth is the widest flag name whose text starts on the same line.
const maxFlagWidth = 30

func printFlags(out io.Writer, title string, flags []flag, width int) {
	var rows [][2]string
	column := 0
	for _, f := range flags {
		name := "    " + f.name
		if f.short != "" {
			name = f.short + ", " + f.name
		}
		rows = append(rows, [2]string{name, f.text})
		if n := runewidth.StringWidth(name); n <= maxFlagWidth {
			column = max(column, n)
		}
	}
	printRows(out, title, rows, column, width)
}

// printRows prints names and their texts in two columns. A name that is wider than the column has its text below it.
func printRows(out io.Writer, title string, rows [][2]string, column, width int) {
	if len(rows) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s:\n", title)
	indent := "\n" + strings.Repeat(" ", column+4)
	for _, row := range rows {
		text := strings.ReplaceAll(wrap(row[1], max(width-column-4, maxFlagWidth)), "\n", indent)
		if runewidth.StringWidth(row[0]) > column {
			fmt.Fprintf(out, "  %s%s%s\n", row[0], indent, text)
			continue
		}
		fmt.Fprintf(out, "  %s  %s\n", runewidth.FillRight(row[0], column), text)
	}
}

// wrap breaks paragraphs into lines of at most width cells. Indented lines stay as they are.
func wrap(text string, width int) string {
	var lines []string
	open := false // the last line belongs to a paragraph that can continue
	for line := range strings.SplitSeq(strings.TrimRight(text, " \n"), "\n") {
		if line == "" || strings.HasPrefix(line, " ") {
			lines, open = append(lines, line), false
			continue
		}
		for word := range strings.FieldsSeq(line) {
			last := len(lines) - 1
			if open && runewidth.StringWidth(lines[last])+1+runewidth.StringWidth(word) <= width {
				lines[last] += " " + word
				continue
			}
			lines, open = append(lines, word), true
		}
	}
	return strings.Join(lines, "\n")
}
