package stacksteps

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// halved is a fake mdadm that starts an array only if it is told to accept missing members.
type halved struct{ started bool }

func (h *halved) Run(_ context.Context, c command.Cmd) (command.Result, error) {
	if !slices.Contains(c.Args, "--run") {
		return command.Result{}, &command.ExitError{Cmd: c.String(), Code: 1}
	}
	h.started = true
	return command.Result{}, nil
}

// half creates a mirror member whose superblock (linux/raid/md_p.h) has the given event count.
func half(t *testing.T, events uint64) string {
	t.Helper()
	buf := make([]byte, 8192)
	binary.LittleEndian.PutUint32(buf[4096:], 0xa92b4efc)
	binary.LittleEndian.PutUint64(buf[4096+200:], events)
	path := filepath.Join(t.TempDir(), "member")
	if err := os.WriteFile(path, buf, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestMembersThatMissedWritesAreNotStartedAlone(t *testing.T) {
	for name, c := range map[string]struct {
		known, events uint64
		starts        bool
	}{
		"never looked at":     {0, 10, true},
		"as new as it was":    {10, 10, true},
		"newer":               {10, 30, true},
		"one behind, a crash": {11, 10, true},
		"behind":              {12, 10, false},
	} {
		run := &halved{}
		m := &Machine{MD: md.Tool{Run: run}, Events: t.TempDir()}
		if c.known > 0 {
			if err := journal.Save(m.eventsFile(uuid), strconv.FormatUint(c.known, 10)+"\n"); err != nil {
				t.Fatal(err)
			}
		}
		err := m.assemble(t.Context(), stack.Array{Name: "a", UUID: uuid}, []string{half(t, c.events)})
		if run.started != c.starts || (err == nil) != c.starts || err != nil && !errors.Is(err, fault.Precondition) {
			t.Errorf("%s: started %t, %v", name, run.started, err)
		}
	}
}

// running returns an array with one member at path.
func running(path string) md.Array {
	return md.Array{UUID: uuid, Degraded: 1, Members: []md.Member{{Device: "../" + path, InSync: true}}}
}

func TestTheHalfThatWasAwayIsNotStartedAfterTheOtherRanOn(t *testing.T) {
	run := &halved{}
	m := &Machine{MD: md.Tool{Run: run}, Events: t.TempDir()}
	away := half(t, 10)
	for _, events := range []uint64{10, 40} {
		if err := m.Remember(running(half(t, events))); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.assemble(t.Context(), stack.Array{Name: "a", UUID: uuid}, []string{away}); run.started || !errors.Is(err, fault.Precondition) {
		t.Errorf("started %t, %v", run.started, err)
	}
}

func TestWhatIsKnownIsWrittenOnlyWhenTheArrayHasGoneOn(t *testing.T) {
	m := &Machine{Events: t.TempDir()}
	var files []os.FileInfo
	for _, events := range []uint64{10, 10, 4, 11} {
		err := m.Remember(running(half(t, events)))
		info, found := os.Stat(m.eventsFile(uuid))
		if err := errors.Join(err, found); err != nil {
			t.Fatal(err)
		}
		files = append(files, info)
	}
	if !os.SameFile(files[0], files[1]) || !os.SameFile(files[0], files[2]) || os.SameFile(files[0], files[3]) {
		t.Error("the file is not replaced when, and only when, the array has gone on")
	}
}
