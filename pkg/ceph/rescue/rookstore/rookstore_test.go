package rookstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newMonitor(t *testing.T) Monitor {
	t.Helper()
	m := Monitor{Ref: config.Ref{Kind: config.Mon, ID: "a"}, Rook: t.TempDir(), Holdfast: config.Paths{Dir: t.TempDir()}}
	must(t, os.MkdirAll(m.rook("data/store.db"), 0o700))
	write(t, m.rook(current), "Rook's")
	return m
}

func write(t *testing.T, store, text string) {
	t.Helper()
	for _, name := range []string{"LOCK", "CURRENT"} {
		must(t, os.WriteFile(filepath.Join(store, "store.db", name), []byte(text), 0o600))
	}
}

func want(t *testing.T, store, text string) {
	t.Helper()
	if got, err := os.ReadFile(filepath.Join(store, "store.db", "CURRENT")); string(got) != text {
		t.Fatalf("%s has %q, want %q: %v", store, got, text, err)
	}
}

var errKilled = errors.New("killed")

func killedAfter(m Monitor, steps int) Monitor {
	m.afterStep = func() error {
		if steps--; steps == 0 {
			return errKilled
		}
		return nil
	}
	return m
}

func take(m Monitor) error { return m.Take(os.Getuid(), os.Getgid()) }

func wantTaken(t *testing.T, m Monitor, text string) {
	t.Helper()
	must(t, take(m))
	want(t, m.own(), text)
	if info, err := os.Lstat(m.rook(current)); err != nil || !info.Mode().IsRegular() || !daemon.Made(m.Holdfast, m.Ref) {
		t.Fatalf("Rook could start a monitor, or Holdfast's store is not marked: %v", err)
	}
}

func wantReturned(t *testing.T, m Monitor, text string) {
	t.Helper()
	must(t, m.Return())
	want(t, m.rook(current), text)
	left, _ := filepath.Glob(m.own() + "/*")
	ofRook, _ := filepath.Glob(m.rook("*"))
	marks, _ := filepath.Glob(m.rook("data/holdfast-*"))
	if len(left)+len(marks) > 0 || len(ofRook) != 1 {
		t.Fatalf("these are left: %q %q %q", left, ofRook, marks)
	}
}

func TestTheCurrentStoreSurvivesAKillAfterEachStep(t *testing.T) {
	for _, next := range []func(*testing.T, Monitor, string){wantTaken, wantReturned} {
		for steps, err := 1, errKilled; err != nil; steps++ {
			m := newMonitor(t)
			if err = take(killedAfter(m, steps)); err != nil && !errors.Is(err, errKilled) {
				t.Fatal(err)
			}
			next(t, m, "Rook's")
		}
		for steps, err := 1, errKilled; err != nil; steps++ {
			m := newMonitor(t)
			must(t, take(m))
			write(t, m.own(), "newer")
			if err = killedAfter(m, steps).Return(); err != nil && !errors.Is(err, errKilled) {
				t.Fatal(err)
			}
			next(t, m, "newer")
		}
	}
}

func TestARestartedPodKeepsTheNewerStore(t *testing.T) {
	m := newMonitor(t)
	must(t, take(m))
	write(t, m.own(), "newer")
	must(t, errors.Join(os.Remove(m.rook(current)), os.MkdirAll(m.rook("data/store.db"), 0o700)))
	write(t, m.rook(current), "an empty cluster")
	wantTaken(t, m, "newer")
	wantReturned(t, m, "newer")
	write(t, m.rook(current), "newest")
	wantReturned(t, m, "newest")
}

func TestAnOpenStoreIsNotCopied(t *testing.T) {
	m := newMonitor(t)
	unlock, err := lock(m.rook(current))
	must(t, err)
	defer unlock()
	if err := take(m); !errors.Is(err, fault.Busy) || m.Check() != nil {
		t.Errorf("Take: %v; Check: %v", err, m.Check())
	}
}

func TestTheOnlyCopyIsNeverRemoved(t *testing.T) {
	m := newMonitor(t)
	must(t, errors.Join(take(m), os.RemoveAll(m.rook(setAside)), os.Remove(m.rook(current))))
	if m.Return() == nil || take(m) == nil {
		t.Error("a move succeeded without Rook's store")
	}
	want(t, m.own(), "Rook's")

	m = newMonitor(t)
	must(t, errors.Join(take(m), os.RemoveAll(m.own())))
	if m.Return() == nil || take(m) == nil || m.Check() == nil {
		t.Error("an outdated store counts as the current one")
	}
	want(t, m.rook(setAside), "Rook's")
}

func TestAUserMayDeleteTheOutdatedStore(t *testing.T) {
	for _, next := range []func(*testing.T, Monitor, string){wantTaken, wantReturned} {
		m := newMonitor(t)
		must(t, errors.Join(take(m), os.RemoveAll(m.rook(setAside))))
		write(t, m.own(), "newer")
		next(t, m, "newer")
	}
}
