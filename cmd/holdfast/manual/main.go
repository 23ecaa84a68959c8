// Command manual generates files from holdfast's commands and health codes: the pages in docs/, the alerts in deploy/monitoring/, and the
// man pages and completion scripts for packages.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/cli"
	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
)

func main() {
	docs := flag.String("docs", "", "write reference/commands.md and health-codes.md to this directory")
	monitoring := flag.String("monitoring", "", "write the alerts for Prometheus to this directory")
	man := flag.String("man", "", "write the man pages to this directory")
	completion := flag.String("completion", "", "write the completion scripts to this directory")
	flag.Parse()
	if err := errors.Join(writeAll(*docs, pages), writeAll(*monitoring, alertFiles), writeAll(*man, manPages),
		writeAll(*completion, completions)); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// files maps file names to contents.
type files map[string]string

func writeAll(dir string, of func() (files, error)) error {
	if dir == "" {
		return nil
	}
	list, err := of()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create directory: %w", err)
	}
	for name, text := range list {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return fmt.Errorf("write page: %w", err)
		}
	}
	return nil
}

func pages() (files, error) {
	root := cli.New(cli.Streams{}, "")
	return files{"reference/commands.md": manual.Markdown(root, "pkg/cli"), "health-codes.md": healthCodes()}, nil
}

func manPages() (files, error) { return manual.Pages(cli.New(cli.Streams{}, ""), 1), nil }

// completions returns the completion scripts, under the file names that the shells expect.
func completions() (files, error) {
	list := files{}
	for shell, name := range map[string]string{"bash": "holdfast", "zsh": "_holdfast", "fish": "holdfast.fish"} {
		var out bytes.Buffer
		root := cli.New(cli.Streams{Out: &out, Err: io.Discard}, "")
		root.SetArgs([]string{"completion", shell})
		if err := root.Execute(); err != nil {
			return nil, fmt.Errorf("completion for %s: %w", shell, err)
		}
		list[name] = out.String()
	}
	return list, nil
}
