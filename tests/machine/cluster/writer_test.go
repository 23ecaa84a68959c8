package cluster

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	recordSize    = 4096
	writeInterval = 200 * time.Millisecond
)

// record returns a record of the file with the given name: its number, and bytes that depend on both name and number.
func record(name string, number int) []byte {
	header := fmt.Appendf(nil, "%s %d\n", name, number)
	sum := sha256.Sum256(header)
	return append(header, bytes.Repeat(sum[:], recordSize/len(sum))...)[:recordSize]
}

// writeRecords is the writer's process. It prints the number of each record after fsync, until it is killed or a write fails.
func writeRecords(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return err
	}
	ticks := time.Tick(writeInterval)
	for number := 1; ; number++ {
		if _, err := file.Write(record(filepath.Base(path), number)); err != nil {
			return err
		}
		if err := file.Sync(); err != nil {
			return err
		}
		fmt.Println(number)
		<-ticks
	}
}

// writer is a write load on a machine.
type writer struct {
	lab  *lab
	file string // without the directory
	boot *holder
	job  *job

	mu      sync.Mutex
	count   int
	last    time.Time // of the last acknowledgement or resetPause
	longest time.Duration
	stopped bool
}

// write starts a writer and waits for its first acknowledgements. Each writer has its own file in dir, named after the machine.
func (m *machine) write(dir string) *writer {
	m.lab.t.Helper()
	m.writers++
	w := &writer{lab: m.lab, file: fmt.Sprintf("%s-%d.records", m.name, m.writers), boot: m.running(), last: time.Now()}
	w.job = m.startWith("", w, []string{"env", roleVariable + "=writer", m.lab.self, filepath.Join(dir, w.file)})
	w.awaitProgress(time.Minute)
	w.resetPause()
	return w
}

// Write receives the acknowledgements, which are consecutive numbers, one per line.
func (w *writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count += bytes.Count(p, []byte("\n"))
	w.longest, w.last = max(w.longest, time.Since(w.last)), time.Now()
	return len(p), nil
}

func (w *writer) acknowledged() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count
}

// awaitProgress waits for three more acknowledgements.
func (w *writer) awaitProgress(limit time.Duration) {
	w.lab.t.Helper()
	want := w.acknowledged() + 3
	w.lab.eventually(limit, "the writer of "+w.file+" makes progress", func() (bool, string) {
		w.lab.must(w.err())
		return w.acknowledged() >= want, fmt.Sprintf("%d records are acknowledged, want %d", w.acknowledged(), want)
	})
}

// longestPause returns the longest time without an acknowledgement since resetPause. While the writer runs, the current pause counts too.
func (w *writer) longestPause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.job.hasExited() {
		return w.longest
	}
	return max(w.longest, time.Since(w.last))
}

func (w *writer) resetPause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.longest, w.last = 0, time.Now()
}

// err returns the reason why the writer has failed. Being killed by stop or by a power cut is not a failure.
func (w *writer) err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.job.hasExited() {
		return nil
	}
	stderr := w.job.stderr.String()
	if stderr == "" && (w.stopped || w.boot.stopped.Load()) {
		return nil
	}
	return fmt.Errorf("the writer of %s exited after %d records: %w: %s", w.file, w.count, w.job.err, stderr)
}

// stop kills the writer and waits until it has closed its file.
func (w *writer) stop() {
	w.lab.t.Helper()
	w.mu.Lock()
	w.stopped = true
	w.mu.Unlock()
	w.job.kill()
	w.lab.eventually(exitLimit, "the writer of "+w.file+" has exited", func() (bool, string) {
		return w.job.hasExited(), "it is blocked in the file system"
	})
}

// verify reads the writer's file in dir on this machine. It fails the test unless all acknowledged records are intact.
func (m *machine) verify(dir string, w *writer) {
	m.lab.t.Helper()
	count := w.acknowledged() // before the read, because the writer may still run
	if err := checkRecords([]byte(m.must("cat", filepath.Join(dir, w.file))), w.file, count); err != nil {
		m.lab.t.Fatalf("%s: %v", m.name, err)
	}
}

func checkRecords(data []byte, name string, count int) error {
	if len(data) < count*recordSize {
		return fmt.Errorf("%s has %d records, but %d were acknowledged", name, len(data)/recordSize, count)
	}
	for i := range count {
		if !bytes.Equal(data[i*recordSize:(i+1)*recordSize], record(name, i+1)) {
			return fmt.Errorf("record %d of %s is damaged; %d were acknowledged", i+1, name, count)
		}
	}
	return nil
}
