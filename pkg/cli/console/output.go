package console

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"
)

// Table is the text output of a list command. Columns are aligned by display width, so a Korean character takes two cells. `-o name` prints
// only the first column.
type Table struct {
	Header []string
	Rows   [][]string
	Wide   int // number of trailing columns that only `-o wide` shows
}

// AddOutputFlag adds the flag that Emit reads.
func AddOutputFlag(cmd *cobra.Command) {
	cmd.Flags().StringP("output", "o", "", "output format: json, yaml, wide or name (default: a table)")
	_ = cmd.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions([]string{"json", "yaml", "wide", "name"}, cobra.ShellCompDirectiveNoFileComp))
}

// Emit prints value in the format that -o selects. For text output it prints the table, or calls the human function if table is nil.
func Emit(cmd *cobra.Command, value any, table *Table, human func(io.Writer)) error {
	format, _ := cmd.Flags().GetString("output")
	out := cmd.OutOrStdout()
	switch format {
	case "json":
		encoder := json.NewEncoder(out)
		encoder.SetEscapeHTML(false)
		encoder.SetIndent("", "  ")
		return encoder.Encode(value)
	case "yaml":
		text, err := yaml.Marshal(value)
		if err != nil {
			return fmt.Errorf("encode yaml: %w", err)
		}
		_, err = out.Write(text)
		return err
	case "", "wide", "name":
		if table == nil {
			human(out)
			return nil
		}
		return table.Print(out, format)
	default:
		return fmt.Errorf("output format %q is not one of json, yaml, wide, name", format)
	}
}

// Print writes the table in a format of --output.
func (t *Table) Print(out io.Writer, format string) error {
	if format == "name" {
		for _, row := range t.Rows {
			fmt.Fprintln(out, row[0])
		}
		return nil
	}
	columns := len(t.Header)
	if format != "wide" {
		columns -= t.Wide
	}
	widths := t.Widths(columns)
	for _, row := range append([][]string{t.Header}, t.Rows...) {
		if err := WriteRow(out, row, widths); err != nil {
			return err
		}
	}
	return nil
}

// Widths returns the display widths of the first columns.
func (t *Table) Widths(columns int) []int {
	widths := make([]int, columns)
	for _, row := range append([][]string{t.Header}, t.Rows...) {
		for i := range columns {
			widths[i] = max(widths[i], runewidth.StringWidth(row[i]))
		}
	}
	return widths
}

// WriteRow writes a row with columns of the given widths.
func WriteRow(out io.Writer, row []string, widths []int) error {
	var line strings.Builder
	for i, width := range widths {
		line.WriteString(runewidth.FillRight(row[i], width+2))
	}
	_, err := fmt.Fprintln(out, strings.TrimRight(line.String(), " "))
	return err
}

// LocalTime formats a time in this machine's zone.
func LocalTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04:05") }

// OrDash returns a dash for an empty cell.
func OrDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// Count returns a question mark for a negative count, which is unknown.
func Count(n int) string {
	if n < 0 {
		return "?"
	}
	return strconv.Itoa(n)
}

// JoinOrDash returns a list as one cell of a table.
func JoinOrDash(list []string) string {
	if len(list) == 0 {
		return "-"
	}
	return strings.Join(list, ",")
}

// PrintWarningLines prints each warning to stderr.
func PrintWarningLines(cmd *cobra.Command, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
	}
}
