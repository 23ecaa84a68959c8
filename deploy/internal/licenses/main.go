// Command licenses prints the Go modules that are linked into Holdfast's programs, with the names and texts of their licenses. It runs in
// the root of the repository, and fails if a module has no license that is known to allow its distribution.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

func main() {
	modules, err := linkedModules(context.Background())
	if err == nil {
		err = write(os.Stdout, modules)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

type module struct {
	version, dir string
	texts        map[string]string // licenses and notices, by their path in the module
}

// linkedModules returns the modules by their path.
func linkedModules(ctx context.Context) (map[string]module, error) {
	const format = "{{if .Standard}}std\t\t{{.Root}}\t{{.Root}}{{else if not .Module.Main}}" +
		"{{.Module.Path}}\t{{.Module.Version}}\t{{.Module.Dir}}\t{{.Dir}}{{end}}"
	modules, seen := map[string]module{}, map[string]bool{}
	for _, build := range [][]string{
		{"linux", "./cmd/holdfast", "./cmd/holdfastd", "./cmd/holdfast-operator"}, {"darwin", "./cmd/holdfast"}, {"windows", "./cmd/holdfast"},
	} {
		result, err := command.System{}.Run(ctx, command.Cmd{
			Name: "go", Args: append([]string{"list", "-deps", "-f", format}, build[1:]...), Env: []string{"GOOS=" + build[0]},
		})
		if err != nil {
			return nil, fmt.Errorf("list the packages for %s: %w", build[0], err)
		}
		for line := range strings.Lines(string(result.Stdout)) {
			fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
			if len(fields) != 4 {
				return nil, fmt.Errorf("go list printed %q", line)
			}
			m, known := modules[fields[0]]
			if !known {
				m = module{version: cmp.Or(fields[1], runtime.Version()), dir: fields[2], texts: map[string]string{}}
				modules[fields[0]] = m
			}
			for dir := fields[3]; strings.HasPrefix(dir, m.dir) && !seen[dir]; dir = filepath.Dir(dir) { // copied code has its own license
				seen[dir] = true
				if err := m.readTexts(dir); err != nil {
					return nil, err
				}
			}
		}
	}
	return modules, nil
}

var (
	licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying)`)
	noticeFile  = regexp.MustCompile(`(?i)^(notice|patents)`)
)

func (m module) readTexts(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() || filepath.Ext(e.Name()) == ".go" || !licenseFile.MatchString(e.Name()) && !noticeFile.MatchString(e.Name()) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		m.texts[strings.TrimPrefix(path, m.dir+"/")] = string(text)
	}
	return err
}

var nonWords = regexp.MustCompile(`[^a-z0-9]+`)

// identify returns the SPDX names of the accepted licenses in a text.
func identify(text string) (names []string) {
	text = nonWords.ReplaceAllString(strings.ToLower(text), " ")
	bsd := "BSD-2-Clause"
	if strings.Contains(text, "endorse or promote") {
		bsd = "BSD-3-Clause"
	}
	for name, phrase := range map[string]string{
		"Apache-2.0": "apache license version 2 0",
		bsd:          "redistribution and use in source and binary forms",
		"ISC":        "distribute this software for any purpose with or without fee",
		"MIT":        "permission is hereby granted free of charge",
		"MPL-2.0":    "mozilla public license version 2 0",
	} {
		if strings.Contains(text, phrase) {
			names = append(names, name)
		}
	}
	return names
}

func (m module) licenses() (names []string, _ error) {
	for path, text := range m.texts {
		if licenseFile.MatchString(filepath.Base(path)) {
			found := identify(text)
			names = append(names, found...)
			if len(found) == 0 {
				return nil, fmt.Errorf("the license in %s is unknown: read it, and add it to deploy/internal/licenses if it is acceptable", path)
			}
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s has no license file", m.dir)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

const introduction = `Holdfast's programs contain these Go modules, unchanged; std is Go's standard library. The full texts follow the list.
"go mod download MODULE@VERSION" gets a module's source code.

holdfastd also loads Ceph's libraries. In the container image, /usr/share/holdfast/packages.txt lists Debian's packages,
and /usr/share/doc/PACKAGE/copyright has their licenses.

`

func write(out io.Writer, modules map[string]module) error {
	var list, texts strings.Builder
	table := tabwriter.NewWriter(&list, 0, 0, 2, ' ', 0)
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		m := modules[name]
		licenses, err := m.licenses()
		if err != nil {
			return fmt.Errorf("module %s: %w", name, err)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", name, m.version, strings.Join(licenses, ", "))
		for _, path := range slices.Sorted(maps.Keys(m.texts)) {
			fmt.Fprintf(&texts, "\n======== %s: %s ========\n\n%s\n", name, path, strings.TrimRight(m.texts[path], "\r\n"))
		}
	}
	_ = table.Flush() // a strings.Builder cannot fail
	_, err := io.WriteString(out, introduction+list.String()+texts.String())
	return err
}
