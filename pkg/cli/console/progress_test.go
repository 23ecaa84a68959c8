package console

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// showSteps simulates a bring-up in which time passes while a step runs.
func showSteps(p *Progress) {
	p.Event(supervisorapi.Event{Step: "keys", State: supervisorapi.EventStart})
	p.Event(supervisorapi.Event{Step: "keys", State: supervisorapi.EventSkip})
	p.Event(supervisorapi.Event{Step: "monitors", State: supervisorapi.EventStart})
	time.Sleep(600 * time.Millisecond)
	p.Event(supervisorapi.Event{State: supervisorapi.EventNote, Text: "slow"})
	p.Event(supervisorapi.Event{Step: "monitors", State: supervisorapi.EventDone, Took: 0.6})
	p.Event(supervisorapi.Event{Step: "stop osd.0", State: supervisorapi.EventStart})
	p.Event(supervisorapi.Event{Step: "stop osd.1", State: supervisorapi.EventStart})
	p.Close()
}

const steady = "  keys             already done\n  note: slow\n  monitors         done    0.6 s\n"

func TestProgressWithoutATerminalIsPlainLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		showSteps(startProgress(&out, 0))
		if out.String() != steady {
			t.Errorf("got %q", out.String())
		}
	})
}

func TestProgressOnATerminalShowsTheRunningStepInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		showSteps(startProgress(&out, 80))
		text := out.String()
		for _, want := range []string{
			"\r  keys             ...     0.0 s", "\r  monitors         ...     0.0 s", "\r  monitors         ...     0.2 s",
			"\r  monitors         ...     0.5 s", "stop osd.0       ...     0.0 s  (and 1 more)",
		} {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in %q", want, text)
			}
		}
		if strings.Contains(text, "\x1b") {
			t.Errorf("escape sequences: %q", text)
		}
		if got := screen(text); got != steady {
			t.Errorf("left on the screen:\n%s", got)
		}
	})
}

func TestProgressFitsANarrowTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := startProgress(&out, 12)
		p.Event(supervisorapi.Event{Step: "file system", State: supervisorapi.EventStart})
		p.Close()
		for piece := range strings.FieldsFuncSeq(out.String(), func(r rune) bool { return r == '\r' || r == '\n' }) {
			if len(piece) > 11 {
				t.Errorf("%q is too wide", piece)
			}
		}
	})
}

// screen returns the final content of a terminal, without trailing spaces.
func screen(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		var cells []rune
		for overwrite := range strings.SplitSeq(line, "\r") {
			runes := []rune(overwrite)
			if len(runes) >= len(cells) {
				cells = runes
			} else {
				copy(cells, runes)
			}
		}
		lines[i] = strings.TrimRight(string(cells), " ")
	}
	return strings.Join(lines, "\n")
}
