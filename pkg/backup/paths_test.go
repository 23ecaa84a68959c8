package backup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const composed, decomposed = "caf\u00e9", "cafe\u0301"

func TestNamesInAnyEncodingAreRestoredByPath(t *testing.T) {
	repo := newRepository(t)
	b := mustSave(t, repo, Request{Source: volumeWith(t, "a\nb\xff", "m\xfcll/\xe4", "m\xfcll/\xf6", decomposed+"/"+composed, "both/"+composed,
		"both/"+decomposed)}).Backup
	for typed, want := range map[string]string{
		"m\xfcll/\xf6": "m\xfcll/\xf6", `m\xfcll/\xe4`: "m\xfcll/\xe4", `a\x0ab\xff`: "a\nb\xff",
		composed + "/" + decomposed: decomposed + "/" + composed, "both/" + composed: "both/" + composed,
		"both/" + decomposed: "both/" + decomposed,
	} {
		into := t.TempDir()
		if _, err := RestorePath(t.Context(), repo, b, typed, into); err != nil {
			t.Errorf("%q: %v", typed, err)
		}
		wantContent(t, filepath.Join(into, filepath.Base(want)), want)
	}
	for _, missing := range []string{"nothing", "m\xfcll/\xe5", composed + "/x/" + composed} {
		if _, _, err := PlanPath(t.Context(), repo, b, missing, t.TempDir()); !errors.Is(err, ErrNoPath) || !errors.Is(err, fault.NotFound) {
			t.Errorf("%q: %v", missing, err)
		}
	}
}

func pathsOf(entries []restic.Entry) string {
	var paths []string
	for _, e := range entries {
		paths = append(paths, e.Path)
	}
	return strings.Join(paths, " ")
}

func TestFilesAreListedAndFound(t *testing.T) {
	repo := newRepository(t)
	b := mustSave(t, repo, Request{Source: volumeWith(t, "docs/Tax.pdf", "docs/old/tax.pdf", "docs/[1].txt", decomposed)}).Backup
	for dir, want := range map[string]string{"": "/" + decomposed + " /docs", "docs/": "/docs/Tax.pdf /docs/[1].txt /docs/old"} {
		if _, content, err := Lookup(t.Context(), repo, b, dir); err != nil || pathsOf(content) != want {
			t.Errorf("%q has %q: %v", dir, pathsOf(content), err)
		}
	}
	for pattern, want := range map[string]string{
		"tax.pdf": "/docs/Tax.pdf /docs/old/tax.pdf", "/docs/*.pdf": "/docs/Tax.pdf", "old/*": "/docs/old/tax.pdf", "[1].txt": "/docs/[1].txt",
		composed: "/" + decomposed, "data": "", "/tax.pdf": "",
	} {
		if found, more, err := Search(t.Context(), repo, []Backup{b}, pattern, 2); err != nil || more || pathsOf(entriesOf(found)) != want {
			t.Errorf("%q finds %q: %v", pattern, pathsOf(entriesOf(found)), err)
		}
	}
	if found, more, err := Search(t.Context(), repo, []Backup{b}, "*", 2); err != nil || !more || len(found) != 2 {
		t.Errorf("with a limit: %q, %v, %v", pathsOf(entriesOf(found)), more, err)
	}
}

// The result depends on the installed restic. Either it is exact, or Holdfast says that it is not.
func TestSparseFilesComeBackOrAreReported(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "sparse")
	must(t, os.Truncate(filepath.Join(dir, DataDir, "sparse"), int64(32*storage.MiB)))
	saved := mustSave(t, repo, Request{Source: dir})
	version, err := repo.Version(t.Context())
	must(t, err)
	root, limits := restored(t, repo, saved.Backup), strings.Join(saved.Limits(version), "\n")
	var stat syscall.Stat_t
	must(t, syscall.Stat(filepath.Join(root, "sparse"), &stat))
	if grown := stat.Blocks*512 > int64(8*storage.MiB); grown != strings.Contains(limits, "holes") {
		t.Errorf("restic %s restores %d blocks, and the limits are %q", version, stat.Blocks, limits)
	}
}

func TestExcludedPathsAreLeftOutOfTheBackupAndItsSamples(t *testing.T) {
	kept := []string{"a/cache/x", "a/keep.tmp.txt", "b/logs/x", "data/x"}
	repo := newRepository(t)
	dir := volumeWith(t, append([]string{"cache/x", "x.tmp", "a/b/y.tmp", "a/logs/x", "b/a/logs/x", "$x ", "a/Film [1080p].mkv"}, kept...)...)
	options := Options{
		Exclude: []string{"/cache", "*.tmp", "a/logs/", "$x ", "Film [1080p].mkv", filepath.Base(dir)}, BandwidthLimit: storage.MiB,
	}
	must(t, options.Check(retention.Rule{}))
	saved := mustSave(t, repo, Request{Backup: Backup{Volume: Volume{Options: options}}, Source: dir})
	var got []string
	must(t, fs.WalkDir(os.DirFS(restored(t, repo, saved.Backup)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			got = append(got, name)
		}
		return err
	}))
	if tested, err := testAll(t, repo); !slices.Equal(got, kept) || tested.Files != len(kept) || err != nil {
		t.Errorf("the backup has %q, and %d samples: %v", got, tested.Files, err)
	}
}

func TestWrongOptionsAreRefused(t *testing.T) {
	wrong := []Options{{At: 1}, {BandwidthLimit: 5}, {BandwidthLimit: -1}, {Exclude: slices.Repeat([]string{"a"}, maxPatterns+1)}}
	for _, pattern := range []string{"", "/", "*", "/*", "../a", "./a", "a//b", "**/a", "!a", "[a", "a\\", "a\n", "\xff"} {
		wrong = append(wrong, Options{Exclude: []string{pattern}})
	}
	for _, o := range wrong {
		if err := o.Check(retention.Rule{Hourly: 1}); !errors.Is(err, fault.Invalid) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

func TestTheTimeOfDayStartsThePeriodsOfTheExpiry(t *testing.T) {
	repo, dir, b := newRepository(t), volumeWith(t, "a"), daily(1)
	b.Volume.Backups.Daily, b.Volume.Options.At = 2, 23*60
	for _, hours := range []time.Duration{23, 2, 22} { // the second one was missed in the evening
		b.Time = b.Time.Add(hours * time.Hour)
		mustSave(t, repo, Request{Backup: b, Source: dir})
	}
	if list, err := List(t.Context(), repo); err != nil || len(list) != 2 || list[0].Time.Hour() != 1 {
		t.Errorf("%+v: %v", list, err)
	}
}

func TestTheServerOfALocationIsFound(t *testing.T) {
	for location, want := range map[string]Endpoint{
		"s3:https://Host/bucket": {"host", "443"}, "s3:http://host/bucket": {"host", "80"}, "s3:host:7480/bucket": {"host", "7480"},
		"s3://host/bucket": {"host", "443"}, "rest:https://user:secret@host/": {}, "/mnt/usb": {},
	} {
		if got := S3Endpoint(location); got != want {
			t.Errorf("%s: %+v", location, got)
		}
	}
}

func FuzzPatternsAndNames(f *testing.F) {
	f.Add("/a/*.tmp", "a/b\xff\n.tmp")
	f.Add(`[\]/`, decomposed)
	f.Fuzz(func(t *testing.T, pattern, name string) {
		if o := (Options{Exclude: []string{pattern}}); o.Check(retention.Rule{}) == nil {
			o.excludes(name)
		}
		if text := Printable(name); !utf8.ValidString(text) || strings.ContainsAny(text, "\n\x1b") || appearance(text) != appearance(name) {
			t.Errorf("%q is shown as %q", name, text)
		}
	})
}

func entriesOf(found []Match) (entries []restic.Entry) {
	for _, m := range found {
		entries = append(entries, m.Entry)
	}
	return entries
}

func TestBroadenLosesNoMatch(t *testing.T) {
	for pattern, want := range map[string]string{
		"Tax*.PDF": "tax*.pdf", "/a/b?": "b*", "cafe\u0301": "caf*", "!x": "*x", "a[bc]d": "a*", "é[": "*", "a\xffb": "a*", "/": "*", "..": "*",
	} {
		if got := broaden(pattern); got != want {
			t.Errorf("%q became %q, not %q", pattern, got, want)
		}
	}
}

func TestSearchFindsARenamedDirectoryAndPrefersTheFirstBackups(t *testing.T) {
	repo, dir := newRepository(t), volumeWith(t, "reports/a")
	older := mustSave(t, repo, Request{Source: dir}).Backup
	must(t, os.Rename(filepath.Join(dir, DataDir, "reports"), filepath.Join(dir, DataDir, "archive")))
	newer := mustSave(t, repo, Request{Source: dir}).Backup
	for pattern, want := range map[string]Backup{"reports": older, "archive": newer, "a": newer} {
		found, _, err := Search(t.Context(), repo, []Backup{newer, older}, pattern, 1)
		if len(found) != 1 || found[0].Backup != want.ID {
			t.Errorf("%s: %+v, %v", pattern, found, err)
		}
	}
}
