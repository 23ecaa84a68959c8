package restic

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Source describes a backup.
type Source struct {
	// Name is the name in the snapshot: a subdirectory of Dir, or the file that gets the content of Stream. A backup of a Stream waits for
	// an exclusive lock to end only if the Stream can seek.
	Name   string
	Dir    string
	Stream io.Reader
	// Also has more entries of Dir.
	Also []string
	// Exclude has patterns for the absolute paths that are left out; see Literal.
	Exclude []string

	Host   string
	Time   time.Time
	Tags   []string // without commas
	Parent string   // the snapshot whose unchanged files are not read again; with "", all files are read
	// IgnoreInodes compares files with those of Parent only by their sizes and modification times.
	IgnoreInodes bool
	// Limit is the most bytes that are sent to the storage in a second, or 0.
	Limit storage.Bytes
}

// Progress is the state of a running backup. The totals grow while restic scans the source, and are 0 for a stream.
type Progress struct {
	Bytes      storage.Bytes `json:"bytes_done"`
	TotalBytes storage.Bytes `json:"total_bytes"`
}

// Summary is the result of a backup.
type Summary struct {
	Snapshot        string        `json:"snapshot_id"` // the ID, or its first characters
	Files           int64         `json:"total_files_processed"`
	FilesUnmodified int64         `json:"files_unmodified"`
	Bytes           storage.Bytes `json:"total_bytes_processed"`
	Added           storage.Bytes `json:"data_added"`
}

// Backup creates a snapshot. The snapshot may exist even after an error. progress is called about once a second.
func (r Repository) Backup(ctx context.Context, s Source, progress func(Progress)) (summary Summary, err error) {
	args := []string{"backup", "--json", "--host=" + s.Host, "--time=" + s.Time.UTC().Format(time.DateTime),
		"--tag=" + strings.Join(s.Tags, ",")}
	if s.Limit > 0 {
		args = append(args, fmt.Sprintf("--limit-upload=%d", max(1, int64(s.Limit/storage.KiB))))
	}
	if s.IgnoreInodes {
		args = append(args, "--ignore-inode", "--ignore-ctime")
	}
	var files []*os.File
	if len(s.Exclude) > 0 {
		file, err := writePatterns(s.Exclude)
		if err != nil {
			return summary, fmt.Errorf("list the excluded paths: %w", err)
		}
		defer file.Close()
		args, files = append(args, "--exclude-file="+patternsPath), []*os.File{file}
	}
	switch {
	case s.Stream != nil:
		args = append(args, "--force", "--stdin", "--stdin-filename="+s.Name)
	case s.Parent != "":
		args = append(args, "--parent="+s.Parent, s.Name)
	default:
		args = append(args, "--force", s.Name)
	}
	cmd := command.Cmd{Args: append(args, s.Also...), Dir: s.Dir, Stdin: s.Stream, Files: files, Stdout: backupEvents(&summary, progress)}
	if _, seeks := s.Stream.(io.Seeker); s.Stream == nil || seeks {
		err = r.run(ctx, cmd)
	} else if err = r.awaitDeletions(ctx); err == nil { // the command cannot be repeated, because part of the stream is already in its pipe
		_, err = r.runOnce(ctx, cmd)
	}
	if err == nil && summary.Snapshot == "" {
		err = errors.New("restic backup reported no snapshot")
	}
	return summary, diagnose(err, func() error { return r.CheckStructure(ctx) })
}

func backupEvents(summary *Summary, progress func(Progress)) io.Writer {
	return &lines{each: func(line []byte) {
		var event struct {
			Type string `json:"message_type"`
			Progress
			Summary
		}
		line = line[max(0, bytes.IndexByte(line, '{')):] // a status may start with a control sequence
		if json.Unmarshal(line, &event) == nil && event.Type == "status" {
			progress(event.Progress)
		} else if event.Type == "summary" {
			*summary = event.Summary
		}
	}}
}

// Literal returns the pattern that matches a path, and everything below it.
func Literal(path string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(path)
}

// writePatterns writes a file without a name, so that nothing is left after a kill. restic reads one pattern a line, trims spaces, and
// expands variables. A line break in a pattern is replaced by the class of all control characters.
func writePatterns(patterns []string) (*os.File, error) {
	file, err := os.CreateTemp("", "holdfast-exclude-")
	if err != nil {
		return nil, err
	}
	var text strings.Builder
	for _, pattern := range patterns { // the final slash protects spaces at the end, and restic removes it
		text.WriteString(strings.NewReplacer("$", "$$", "\n", "[\x01-\x1f]").Replace(pattern) + "/\n")
	}
	_, err = file.WriteString(text.String())
	if err = errors.Join(err, os.Remove(file.Name())); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
