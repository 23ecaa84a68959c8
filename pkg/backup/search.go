package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
)

// Match is an entry of a backup.
type Match struct {
	restic.Entry

	Backup string // its ID
}

// Search returns the entries of some backups that match a pattern of Matcher, in the order of the backups. It stops after limit entries,
// and then reports that there are more. If a backup cannot be read, it returns the matches of the others with the error.
func Search(ctx context.Context, repo restic.Repository, list []Backup, pattern string, limit int) (all []Match, more bool, err error) {
	candidates, failed := findInAll(ctx, repo, list, pattern, limit)
	for _, b := range list {
		found := candidates[b.ID]
		if failed != nil || slices.ContainsFunc(found, isInexact) {
			var unread error
			if found, more, unread = findInOne(ctx, repo, b, pattern, limit-len(all)); unread != nil {
				err = errors.Join(err, fmt.Errorf("search backup %s: %w", b.ShortID(), unread))
			}
		}
		for _, e := range found {
			all = append(all, Match{e, b.ID})
		}
		if more || len(all) > limit || ctx.Err() != nil {
			return all[:min(len(all), limit)], more || len(all) > limit, cmp.Or(err, ctx.Err())
		}
	}
	return all, false, err
}

func isInexact(e restic.Entry) bool { return strings.ContainsRune(e.Path, utf8.RuneError) }

// findInAll starts restic once. It returns the matches by the ID of their backup, and the entries whose paths are too inexact to tell.
func findInAll(ctx context.Context, repo restic.Repository, list []Backup, pattern string, limit int) (map[string][]restic.Entry, error) {
	var ids []string
	for _, b := range list {
		ids = append(ids, b.ID)
	}
	byBackup, matches := map[string][]restic.Entry{}, Matcher(pattern)
	var found []restic.Entry
	var hasInexact bool
	err := repo.Find(ctx, ids, broaden(pattern), func(e restic.Entry) {
		name, isInVolume := strings.CutPrefix(e.Path, "/"+DataDir+"/")
		e.Path = path.Join("/", name)
		switch {
		case !isInVolume && e.Path != "/"+RawFile:
		case isInexact(e) && !hasInexact:
			found, hasInexact = append(found, e), true
		case !isInexact(e) && limit >= 0 && matches(e.Path):
			found, limit = append(found, e), limit-1
		}
	}, func(id string) bool {
		byBackup[id], found, hasInexact = found, nil, false
		return limit >= 0
	})
	if limit < 0 {
		err = errors.New("restic has chosen which matches come first")
	}
	return byBackup, err
}

var unusualCharacters = regexp.MustCompile(`(?s)[^a-z0-9._ \[\\-]*[\[\\].*|[^a-z0-9._ \[\\-]+`)

// broaden returns a pattern for restic that matches at least the names that Matcher does. restic knows no Unicode normalization.
func broaden(pattern string) string {
	name := unusualCharacters.ReplaceAllString(strings.ToLower(appearance(path.Base(pattern))), "*")
	if strings.Trim(name, ".") == "" {
		return "*"
	}
	return name
}

// SameName reports whether Lookup could accept one path for the other.
func SameName(a, b string) bool {
	return appearance(path.Clean("/"+a)) == appearance(path.Clean("/"+b))
}

// findInOne lists all entries of a backup. It finds the exact paths, and the cause of a failure.
func findInOne(
	ctx context.Context, repo restic.Repository, b Backup, pattern string, limit int,
) (found []restic.Entry, more bool, err error) {
	matches := Matcher(pattern)
	listing, stop := context.WithCancel(ctx)
	defer stop()
	err = b.Entries(listing, repo, "/", true, func(e restic.Entry) {
		if !matches(e.Path) {
			return
		}
		if more = len(found) == limit; more {
			stop()
		} else {
			found = append(found, e)
		}
	})
	if more {
		err = ctx.Err()
	}
	return found, more, err
}
