package restic

import (
	"cmp"
	"context"
	"encoding/json"
	"io/fs"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Entry is a file, directory or other entry of a snapshot.
type Entry struct {
	Path     string        `json:"path"`
	Type     string        `json:"type"` // such as file, dir or symlink
	UID      int           `json:"uid"`
	GID      int           `json:"gid"`
	Size     storage.Bytes `json:"size"`
	Mode     fs.FileMode   `json:"mode"`
	Modified time.Time     `json:"mtime"`
}

// Entries calls a function for a path of a snapshot, and for the entries in it. With recursive, it includes all levels. It takes no lock.
//
// JSON cannot represent a path that is not UTF-8. Such entries come last, with their paths from a second listing in plain text.
func (r Repository) Entries(ctx context.Context, id, path string, recursive bool, each func(Entry)) error {
	args := []string{"ls", "--no-lock", id, path}
	if recursive {
		args = append(args, "--recursive")
	}
	inexact := map[int]Entry{} // by the first line in the plain listing
	opened, line, warnings := false, 0, &tail{}
	err := r.read(ctx, id, command.Cmd{Args: append(args, "--json"), Stderr: warnings, Stdout: &lines{each: func(text []byte) {
		var entry Entry
		if json.Unmarshal(text, &entry) != nil {
			return
		}
		opened = true
		switch {
		case entry.Path == "": // the first line describes the snapshot
			return
		case strings.ContainsRune(entry.Path, utf8.RuneError):
			inexact[line] = entry
		default:
			each(entry)
		}
		line += 1 + strings.Count(entry.Path, "\n")
	}}})
	if err == nil && !opened { // restic before 0.17 only warns
		err = cmp.Or(r.requireSnapshot(ctx, id), Damaged("snapshot %.8s cannot be read: %s", id, summarize(r.readable(string(warnings.data)))))
	}
	if err != nil || len(inexact) == 0 {
		return err
	}
	return r.read(ctx, id, command.Cmd{Args: append(args, "--quiet"), Stdout: exactPaths(inexact, each)})
}

// exactPaths reads a plain listing, and passes on the entries that start at the given lines, with the paths from there.
func exactPaths(inexact map[int]Entry, each func(Entry)) *lines {
	var entry Entry
	var parts []string
	line, missing := 0, 0
	return &lines{each: func(text []byte) {
		if next, found := inexact[line]; found {
			entry, parts, missing = next, nil, 1+strings.Count(next.Path, "\n")
		}
		line++
		if missing == 0 {
			return
		}
		if parts, missing = append(parts, string(text)), missing-1; missing == 0 {
			entry.Path = strings.Join(parts, "\n")
			each(entry)
		}
	}}
}
