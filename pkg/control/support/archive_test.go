package support

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/tests/harness/supportarchive"
)

func textItem(name, text string, err error) Item {
	return Item{Name: name, Get: func(_ context.Context, w io.Writer) error {
		_, _ = io.WriteString(w, text)
		return err
	}}
}

func TestFailuresAndHangsAreListedAndTheRestIsCollected(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.tar.gz")
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		hangs := func(name string) Item {
			return Item{Name: name, Get: func(context.Context, io.Writer) error { <-release; return nil }} // hangs like a read from a dead disk
		}
		slow := Item{Name: "d1", Get: func(context.Context, io.Writer) error { <-time.After(itemTimeout - time.Second); return nil }}
		result, err := Write(t.Context(), path, Source{Groups: []Group{
			{textItem("a1", "a line\nhalf a k", errors.New("refused\npassword=hunter")), textItem("a2", "whole", nil)},
			{Required(textItem("b1", "", errors.New("no quorum"))), textItem("b2", "", nil)},
			{hangs("c1"), textItem("c2", "", nil)},
			{slow, hangs("d2"), textItem("d3", "", nil)},
		}}, itemTimeout+time.Second)
		want := Result{Path: path, Files: 5, Missing: []Missing{
			{"a1", "refused password=[removed]"},
			{"b1", "no quorum"}, {"b2", "skipped, because b1 failed"},
			{"c1", "timed out"}, {"c2", "skipped, because --timeout expired"},
			{"d2", "timed out"}, {"d3", "skipped, because --timeout expired"},
		}}
		if diff := cmp.Diff(want, result); err != nil || diff != "" {
			t.Fatal(err, diff)
		}
		files := supportarchive.Read(t, path)
		files.Require(t, map[string]string{"a2": "whole", "MISSING.txt": want.MissingText()})
		if files["a1"] != "a line\n" {
			t.Errorf("the failed item left %q", files["a1"])
		}
	})
}

func TestASourceThatWasSlowGetsASecondAttempt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.tar.gz")
	synctest.Test(t, func(t *testing.T) {
		hangs := func(name string, times int32) Item {
			var calls atomic.Int32
			return Item{Name: name, Get: func(ctx context.Context, w io.Writer) error {
				if calls.Add(1) <= times {
					<-ctx.Done()
					return ctx.Err()
				}
				_, err := io.WriteString(w, "late")
				return err
			}}
		}
		result, err := Write(t.Context(), path, Source{Groups: []Group{
			{textItem("a1", "", nil), hangs("a2", 1), textItem("a3", "after", nil)},
			{textItem("b1", "", nil), hangs("b2", 2), textItem("b3", "", nil)},
			{Required(hangs("c1", 1))},
		}}, time.Hour)
		want := []Missing{{"b2", "timed out"}, {"b3", "skipped, because b2 failed"}}
		if diff := cmp.Diff(want, result.Missing); err != nil || diff != "" {
			t.Fatal(err, diff)
		}
		supportarchive.Read(t, path).Require(t, map[string]string{"a2": "late", "a3": "after", "c1": "late"})
	})
}

func TestNoFileIsOverwrittenOrLeftBehind(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.tar.gz")
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Write(cancelled, path, Source{}, time.Minute); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the cancelled archive remains: %v", err)
	}
	if err := os.WriteFile(path, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Write(t.Context(), path, Source{}, time.Minute)
	if data, _ := os.ReadFile(path); !errors.Is(err, fault.Precondition) || string(data) != "mine" {
		t.Errorf("an existing file: %v, and it has %q", err, data)
	}
}

func TestALongLogIsCutAtALine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "osd.log")
	if err := os.WriteFile(path, []byte(strings.Repeat("x", logBytes)+"\nlast\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if data, err := fetch(t.Context(), fileItem("log", path)); err != nil || string(data) != "last\n" {
		t.Errorf("%.20q, %v", data, err)
	}
}
