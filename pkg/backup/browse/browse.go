// Package browse lists, searches, downloads and restores the files of a mounted snapshot or of a backup.
//
// Invariant: no path leads out of the volume, and no symbolic link is followed. A list needs the same memory for any number of files.
//
// It neither mounts volumes nor knows the targets.
package browse

import (
	"archive/zip"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Entry is a file, a directory or something else. Its path starts with a slash, at the volume's root.
type Entry = restic.Entry

// The types of entries that have content.
const (
	File = "file"
	Dir  = "dir"
)

// Tree is the unchanging content of a volume.
type Tree interface {
	// Stat returns fault.NotFound for a path that does not exist.
	Stat(ctx context.Context, name string) (Entry, error)
	// Write writes the content of a file, or a ZIP archive of a directory.
	Write(ctx context.Context, e Entry, to io.Writer) error
	// archive adds an entry to a ZIP archive.
	archive(ctx context.Context, e Entry, to *zip.Writer) error
	// walk calls a function for the entries below a directory. They may lack their size and time.
	walk(ctx context.Context, dir string, recursive bool, each func(Entry)) error
	// extract copies an entry with its parents to backup.DataDir in a directory.
	extract(ctx context.Context, e Entry, into string) error
}

// Request selects the entries of a Page.
type Request struct {
	Path string
	// Search is a part of a name, or a pattern with * or ?. It applies to all levels below Path.
	Search string
	Order  Order
	// After is the Key of the previous page's last entry.
	After string
}

// Page is a part of a sorted list.
type Page struct {
	Of      Entry
	Entries []Entry
	More    int // the number of later entries
	// Incomplete is set if the time limit has stopped the listing.
	Incomplete bool
}

const (
	pageSize  = 100
	timeLimit = 2 * time.Minute
)

// List returns a page of a directory or of a search.
func List(ctx context.Context, t Tree, r Request) (p Page, err error) {
	if p.Of, err = t.Stat(ctx, r.Path); err != nil || p.Of.Type != Dir {
		return p, err
	}
	pattern := r.Search
	if !strings.ContainsAny(pattern, "*?") {
		pattern = "*" + restic.Literal(pattern) + "*"
	}
	matches := backup.Matcher(pattern)
	limited, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	err = t.walk(limited, p.Of.Path, r.Search != "", func(e Entry) {
		if r.Search != "" && !matches(e.Path) {
			return
		}
		if r.Order.needsStat() && e.Modified.IsZero() {
			if full, err := t.Stat(limited, e.Path); err == nil { // the page's own entries report an error below
				e = full
			}
		}
		if r.After == "" || r.Order.compare(r.Order.Key(e), r.After) > 0 {
			p.add(e, r.Order)
		}
	})
	if p.Incomplete = err != nil && limited.Err() != nil; p.Incomplete {
		err = ctx.Err()
	}
	for i, e := range p.Entries {
		if err == nil && e.Modified.IsZero() {
			p.Entries[i], err = t.Stat(ctx, e.Path)
		}
	}
	return p, err
}

func (p *Page) add(e Entry, o Order) {
	i, _ := slices.BinarySearchFunc(p.Entries, o.Key(e), func(has Entry, key string) int { return o.compare(o.Key(has), key) })
	if p.Entries = slices.Insert(p.Entries, i, e); len(p.Entries) > pageSize {
		p.Entries, p.More = p.Entries[:pageSize], p.More+1
	}
}

func errNoPath(name string) error {
	return fault.New(fault.NotFound, "%s did not exist at that time: choose another snapshot or backup, or check the path, "+
		"which starts at the volume's root", backup.Printable(name))
}
