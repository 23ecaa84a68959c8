package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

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

func addOutputFlag(cmd *cobra.Command) {
	cmd.Flags().StringP("output", "o", "", "output format: json, yaml, wide or name (default: a table)")
	_ = cmd.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions([]string{"json", "yaml", "wide", "name"}, cobra.ShellCompDirectiveNoFileComp))
}

// emit prints value in the format that -o selects. For text output it prints the table, or calls the human function if table is nil.
func emit(cmd *cobra.Command, value any, table *Table, human func(io.Writer)) error {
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
		return table.print(out, format)
	default:
		return fmt.Errorf("output format %q is not one of json, yaml, wide, name", format)
	}
}

func (t *Table) print(out io.Writer, format string) error {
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
	widths := t.widths(columns)
	for _, row := range append([][]string{t.Header}, t.Rows...) {
		if err := writeRow(out, row, widths); err != nil {
			return err
		}
	}
	return nil
}

// widths returns the display widths of the first columns.
func (t *Table) widths(columns int) []int {
	widths := make([]int, columns)
	for _, row := range append([][]string{t.Header}, t.Rows...) {
		for i := range columns {
			widths[i] = max(widths[i], runewidth.StringWidth(row[i]))
		}
	}
	return widths
}

func writeRow(out io.Writer, row []string, widths []int) error {
	var line strings.Builder
	for i, width := range widths {
		line.WriteString(runewidth.FillRight(row[i], width+2))
	}
	_, err := fmt.Fprintln(out, strings.TrimRight(line.String(), " "))
	return err
}
