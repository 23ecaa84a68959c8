package console

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// redrawInterval is how often progress is redrawn on a terminal.
const redrawInterval = 250 * time.Millisecond

// ProgressBar shows progress on a terminal, redrawing one line in place. It prints nothing if the output is not a terminal.
type ProgressBar struct {
	out     io.Writer
	verb    string
	shown   bool
	started time.Time

	mu   sync.Mutex
	last time.Time
}

// NewProgressBar returns a ProgressBar that the caller must close.
func NewProgressBar(out io.Writer, verb string) *ProgressBar {
	file, ok := out.(*os.File)
	return &ProgressBar{out: out, verb: verb, started: time.Now(), shown: ok && term.IsTerminal(int(file.Fd())) && os.Getenv("TERM") != "dumb"}
}

// Show updates the progress.
func (b *ProgressBar) Show(done, total int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.shown || total == 0 || time.Since(b.last) < redrawInterval && done < total {
		return
	}
	b.last = time.Now()
	took := time.Since(b.started)
	text := fmt.Sprintf("  %s %3d %%  %s of %s", b.verb, done*100/total, storage.Bytes(done), storage.Bytes(total))
	if done > 0 && took > time.Second {
		left := time.Duration(float64(took) * float64(total-done) / float64(done))
		text += fmt.Sprintf("  ETA %s", left.Round(time.Second))
	}
	fmt.Fprintf(b.out, "\r%s", runewidth.FillRight(text, barWidth))
}

// barWidth is the width in cells to which the line is padded, so that it overwrites the previous line.
const barWidth = 70

// Close erases the progress line.
func (b *ProgressBar) Close() {
	if b.shown {
		fmt.Fprintf(b.out, "\r%*s\r", barWidth, "")
	}
}
