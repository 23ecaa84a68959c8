package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// ErrNoPath is part of the error for a path that a backup does not have.
var ErrNoPath = errors.New("no such path")

// Root is the place of the volume's root in the restic snapshot.
func (b Backup) Root() string {
	if b.Volume.Raw {
		return "/"
	}
	return "/" + DataDir
}

// Entries lists a path, which starts at the volume's root. So do the entries' paths.
func (b Backup) Entries(ctx context.Context, repo restic.Repository, name string, recursive bool, each func(restic.Entry)) error {
	return repo.Entries(ctx, b.ID, path.Join(b.Root(), name), recursive, func(e restic.Entry) {
		e.Path = path.Join("/", strings.TrimPrefix(e.Path, b.Root()))
		each(e)
	})
}

// Lookup returns the entry at a path, and those in it, sorted by name. If no entry has exactly this name, it accepts one that looks the
// same: in another Unicode normalization, or with bytes that are not UTF-8 written as \xNN.
func Lookup(ctx context.Context, repo restic.Repository, b Backup, name string) (entry restic.Entry, content []restic.Entry, err error) {
	name = path.Clean("/" + name)
	found := name == "/"
	entry = restic.Entry{Path: name, Type: "dir"}
	err = b.Entries(ctx, repo, name, false, func(e restic.Entry) {
		if e.Path == name {
			entry, found = e, true
		} else if path.Dir(e.Path) == name {
			content = append(content, e)
		}
	})
	if err != nil || found {
		slices.SortFunc(content, func(a, b restic.Entry) int { return strings.Compare(a.Path, b.Path) })
		return entry, content, err
	}
	if !strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf || r == '\\' }) {
		return entry, nil, b.lacks(name)
	}
	_, siblings, err := Lookup(ctx, repo, b, path.Dir(name))
	if err != nil && !errors.Is(err, ErrNoPath) {
		return entry, nil, err
	}
	alike := slices.DeleteFunc(siblings, func(e restic.Entry) bool { return appearance(path.Base(e.Path)) != appearance(path.Base(name)) })
	if i := slices.IndexFunc(alike, func(e restic.Entry) bool { return path.Base(e.Path) == path.Base(name) }); i >= 0 {
		alike = alike[i : i+1]
	}
	switch {
	case len(alike) > 1:
		return entry, nil, fault.New(fault.Invalid, "%d names in the backup look like %q: name their directory instead", len(alike), name)
	case len(alike) == 0 || alike[0].Path == name:
		return entry, nil, b.lacks(name)
	}
	return Lookup(ctx, repo, b, alike[0].Path)
}

func (b Backup) lacks(name string) error {
	if b.Volume.Raw {
		return fault.New(fault.Invalid, "%s is a raw block volume, so its only path is %s", b.Volume.Name, RawFile)
	}
	return fault.New(fault.NotFound, "backup %s of %s has %w: %s", b.ShortID(), b.Time.Local().Format("2006-01-02 15:04 MST"), ErrNoPath,
		Printable(name))
}

// Printable returns a name with its control characters, and its bytes that are not UTF-8, written as \xNN. Lookup accepts the result.
func Printable(name string) string {
	var text strings.Builder
	for len(name) > 0 {
		r, size := utf8.DecodeRuneInString(name)
		if r < ' ' || r >= 0x7f && r < 0xa0 || r == utf8.RuneError && size == 1 {
			for _, c := range []byte(name[:size]) {
				fmt.Fprintf(&text, `\x%02x`, c)
			}
		} else {
			text.WriteString(name[:size])
		}
		name = name[size:]
	}
	return text.String()
}

// appearance is equal for names that a user cannot tell apart. macOS, for example, writes letters and their accents separately.
func appearance(name string) string { return norm.NFC.String(Printable(name)) }

// Matcher compares the paths of entries with a pattern as in Options.Exclude, but without regard to case and Unicode normalization.
func Matcher(pattern string) func(name string) bool {
	fold := func(name string) string { return strings.ToLower(appearance(name)) }
	pattern = fold(path.Clean(pattern))
	return func(name string) bool { return name != "/" && matchesPath(pattern, fold(name[1:])) }
}
