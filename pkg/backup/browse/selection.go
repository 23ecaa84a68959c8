package browse

import (
	"archive/zip"
	"context"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
)

// Select returns the entries of some paths, without those that another one contains.
func Select(ctx context.Context, t Tree, names []string) (entries []Entry, _ error) {
	var clean []string
	for _, name := range names {
		clean = append(clean, path.Clean("/"+name))
	}
	slices.Sort(clean) // a directory precedes its content
	for _, name := range slices.Compact(clean) {
		if slices.ContainsFunc(entries, func(e Entry) bool {
			return e.Type == Dir && strings.HasPrefix(name, strings.TrimSuffix(e.Path, "/")+"/")
		}) {
			continue
		}
		e, err := t.Stat(ctx, name)
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// WriteArchive writes entries as one ZIP archive.
func WriteArchive(ctx context.Context, t Tree, entries []Entry, to io.Writer) error {
	archive := zip.NewWriter(to)
	for _, e := range entries {
		if err := t.archive(ctx, e, archive); err != nil { // without its index, the archive cannot be taken for complete
			return err
		}
	}
	return archive.Close()
}

func addMember(to *zip.Writer, name string, mode fs.FileMode, modified time.Time) (io.Writer, error) {
	header := &zip.FileHeader{Name: backup.DataDir + name, Modified: modified}
	header.SetMode(mode)
	if mode.IsDir() {
		header.Name = strings.TrimSuffix(header.Name, "/") + "/"
	}
	return to.CreateHeader(header)
}
