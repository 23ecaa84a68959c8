package imagecmd

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// listSpans prints a disk's spans in the same formats as emit. It streams them, because there may be millions.
func listSpans(cmd *cobra.Command, disk content.Disk) error {
	out := cmd.OutOrStdout()
	switch format, _ := cmd.Flags().GetString("output"); format {
	case "json":
		return spansAsJSON(out, disk)
	case "yaml":
		return spansAsYAML(out, disk)
	case "name":
		return content.Each(disk, func(s content.Span) error {
			_, err := fmt.Fprintln(out, s.Offset)
			return err
		})
	case "", "wide":
		return spansAsTable(out, disk)
	}
	return console.Emit(cmd, nil, nil, nil) // returns the error that lists the formats
}

func spansAsJSON(out io.Writer, disk content.Disk) error {
	separator := "["
	err := content.Each(disk, func(s content.Span) error {
		text, err := json.MarshalIndent(imageSpan{s.Offset, s.Length, s.Kind.String()}, "  ", "  ")
		if err == nil {
			_, err = fmt.Fprintf(out, "%s\n  %s", separator, text)
		}
		separator = ","
		return err
	})
	if err == nil && separator == "[" {
		_, err = fmt.Fprint(out, "[]\n")
	} else if err == nil {
		_, err = fmt.Fprint(out, "\n]\n")
	}
	return err
}

func spansAsYAML(out io.Writer, disk content.Disk) error {
	none := true
	err := content.Each(disk, func(s content.Span) error {
		none = false
		text, err := yaml.Marshal([]imageSpan{{s.Offset, s.Length, s.Kind.String()}})
		if err == nil {
			_, err = out.Write(text)
		}
		return err
	})
	if err == nil && none {
		_, err = fmt.Fprint(out, "[]\n")
	}
	return err
}

// spansAsTable walks the disk twice, first to compute the column widths.
func spansAsTable(out io.Writer, disk content.Disk) error {
	row := func(s content.Span) []string {
		return []string{fmt.Sprint(s.Offset), fmt.Sprint(s.Length), s.Kind.String(), storage.Bytes(s.Length).String()}
	}
	header := []string{"OFFSET", "LENGTH", "KIND", "SIZE"}
	widest := &console.Table{Header: header, Rows: [][]string{make([]string, len(header))}}
	err := content.Each(disk, func(s content.Span) error {
		for i, text := range row(s) {
			if len(text) > len(widest.Rows[0][i]) {
				widest.Rows[0][i] = text
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	widths := widest.Widths(len(header))
	if err := console.WriteRow(out, header, widths); err != nil {
		return err
	}
	return content.Each(disk, func(s content.Span) error { return console.WriteRow(out, row(s), widths) })
}
