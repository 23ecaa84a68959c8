//go:build linux

package console

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Progress prints a line for each finished step. On a terminal it also shows the running step on the last line. It uses no colours or
// escape sequences, so it needs no NO_COLOR. Call close when done.
type Progress struct {
	out   io.Writer
	Width int // terminal width in cells; 0 without a terminal

	mu      sync.Mutex
	running []runningStep
	drawn   int // cells of the last line that are in use

	stop chan struct{}
	done sync.WaitGroup
}

type runningStep struct {
	name  string
	since time.Time
}

// NewProgress returns a Progress that the caller must close.
func NewProgress(out io.Writer) *Progress {
	width := 0
	if file, ok := out.(*os.File); ok && term.IsTerminal(int(file.Fd())) && os.Getenv("TERM") != "dumb" {
		width = 80
		if w, _, err := term.GetSize(int(file.Fd())); err == nil && w > 0 {
			width = w
		}
	}
	return startProgress(out, width)
}

func startProgress(out io.Writer, width int) *Progress {
	p := &Progress{out: out, Width: width, stop: make(chan struct{})}
	if width > 0 {
		p.done.Go(p.tick)
	}
	return p
}

func (p *Progress) tick() {
	ticker := time.NewTicker(redrawInterval)
	defer ticker.Stop()
	for {
		select {
		case <-p.stop:
			return
		case <-ticker.C:
			p.mu.Lock()
			p.draw()
			p.mu.Unlock()
		}
	}
}

// Close erases the running step. The progress must not be used afterwards.
func (p *Progress) Close() {
	close(p.stop)
	p.done.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = nil
	p.draw()
}

// Event shows an event of the supervisor.
func (p *Progress) Event(e supervisorapi.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e.State {
	case supervisorapi.EventStart:
		p.running = append(p.running, runningStep{e.Step, time.Now()})
	case supervisorapi.EventDone:
		p.line(e.Step, "  %-16s done  %5.1f s", e.Step, e.Took)
	case supervisorapi.EventSkip:
		p.line(e.Step, "  %-16s already done", e.Step)
	case supervisorapi.EventNote:
		p.line("", "  note: %s", e.Text)
	case supervisorapi.EventReady, supervisorapi.EventFail:
		p.running = nil
	}
	p.draw()
}

// Replace makes a text the only running step.
func (p *Progress) Replace(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.running) == 0 {
		p.running = []runningStep{{since: time.Now()}}
	}
	p.running[0].name = text
}

// line prints a permanent line, and marks the step as finished.
func (p *Progress) line(step, format string, args ...any) {
	p.running = slices.DeleteFunc(p.running, func(r runningStep) bool { return r.name == step })
	p.erase()
	fmt.Fprintf(p.out, format+"\n", args...)
}

func (p *Progress) erase() {
	if p.drawn > 0 {
		fmt.Fprintf(p.out, "\r%s\r", strings.Repeat(" ", p.drawn))
		p.drawn = 0
	}
}

// draw redraws the last line with the longest-running step.
func (p *Progress) draw() {
	if p.Width == 0 {
		return
	}
	if len(p.running) == 0 {
		p.erase()
		return
	}
	first, others := p.running[0], ""
	if n := len(p.running) - 1; n > 0 {
		others = fmt.Sprintf("  (and %d more)", n)
	}
	text := fmt.Sprintf("  %-16s ...   %5.1f s%s", first.name, time.Since(first.since).Seconds(), others)
	text = runewidth.Truncate(text, p.Width-1, "") // a line that wraps could not be overwritten
	cells := runewidth.StringWidth(text)
	fmt.Fprintf(p.out, "\r%s%s", text, strings.Repeat(" ", max(0, p.drawn-cells)))
	p.drawn = max(cells, p.drawn)
}
