package backup

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Flush is the evidence that a file's change time in a snapshot stands for its content. See DESIGN.md.
type Flush struct {
	flushed

	writer  Writer
	started time.Time
}

// Writer describes the machine that writes to a volume, and runs its backup.
type Writer struct {
	// Epoch returns a text that stays the same as long as only this machine writes to the volume, and has never lost cached writes. It returns
	// "" if that is unknown.
	Epoch func() string
	// Mount is the place where this machine has the volume mounted, or "" if no machine has.
	Mount string
	// Keep delays an unmount until release is called. The unmount would fail during an access to Mount.
	Keep func() (release func(), err error)
}

func (w Writer) access(do func() error) error {
	release, err := w.Keep()
	if err != nil {
		return err
	}
	defer release()
	return do()
}

// flushed is the part of the evidence that a backup stores for its successor.
type flushed struct {
	epoch string
	// A file that was changed within these times may be incomplete in the snapshot.
	from, to time.Time
}

const (
	// clockLag is how far the clock of a file's times may be behind, because it advances once for each tick of the kernel.
	clockLag = 50 * time.Millisecond
	// longestWrite is how long one write may take. A write sets the file's times when it starts.
	longestWrite = time.Hour
)

// BeginFlush starts to collect the evidence. The caller must then sync the volume's file system, take the snapshot, and call End.
// It returns nil if the epoch is unknown.
func BeginFlush(w Writer) *Flush {
	f := &Flush{writer: w, flushed: flushed{epoch: w.Epoch()}}
	if f.epoch == "" {
		return nil
	}
	f.started = time.Now()
	f.from = f.started.Round(0)
	if w.Mount != "" && w.access(func() (err error) {
		f.from, err = oldestOpenWrite(w.Mount, f.from)
		return err
	}) != nil {
		return nil
	}
	f.from = f.from.Add(-clockLag)
	return f
}

// End returns the evidence, or nil if the clock was set meanwhile.
func (f *Flush) End() *Flush {
	if f == nil {
		return nil
	}
	now := time.Now()
	if f.to = now.Round(0); (f.to.Sub(f.started.Round(0)) - now.Sub(f.started)).Abs() > clockLag/2 {
		return nil
	}
	return f
}

// contains allows for a file system that stores whole seconds.
func (f flushed) contains(changed time.Time) bool {
	from := f.from
	if changed.Nanosecond() == 0 {
		from = from.Truncate(time.Second)
	}
	return !changed.Before(from) && !changed.After(f.to)
}

// isStale reports whether the volume's file has changed since the snapshot recorded its times. The snapshot may then have newer data.
func (f *Flush) isStale(name string, inSnapshot *unix.Stat_t) bool {
	const inodeBits = 1<<48 - 1 // ceph-fuse puts the snapshot into the other bits
	var now unix.Stat_t
	lstat := func() error { return unix.Lstat(filepath.Join(f.writer.Mount, name), &now) }
	return f.writer.Mount != "" && (f.writer.access(lstat) != nil || now.Ctim != inSnapshot.Ctim || (now.Ino^inSnapshot.Ino)&inodeBits != 0)
}

// oldestOpenWrite returns the earliest time at which a write to a file system may have started that is still in progress.
func oldestOpenWrite(dir string, now time.Time) (time.Time, error) {
	var mount unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_CTIME, &mount); err != nil {
		return now, err
	}
	processes, err := procfs.AllProcs()
	oldest := now
	for _, p := range processes {
		for _, link := range writableFiles(p, unix.Mkdev(mount.Dev_major, mount.Dev_minor)) {
			var file unix.Statx_t // at first without a sync, because another file system may hang
			if unix.Statx(unix.AT_FDCWD, link, unix.AT_STATX_DONT_SYNC, unix.STATX_CTIME, &file) != nil ||
				file.Dev_major != mount.Dev_major || file.Dev_minor != mount.Dev_minor ||
				unix.Statx(unix.AT_FDCWD, link, 0, unix.STATX_CTIME, &file) != nil {
				continue
			}
			if changed := time.Unix(file.Ctime.Sec, int64(file.Ctime.Nsec)); changed.Before(oldest) && now.Sub(changed) < longestWrite {
				oldest = changed
			}
		}
	}
	return oldest, err
}

// writableFiles returns links to the files that a process has open for writing, and to those on a device that it has mapped for writing.
// It ignores errors, because the process may have exited.
func writableFiles(p procfs.Proc, device uint64) (links []string) {
	descriptors, _ := p.FileDescriptors()
	for _, fd := range descriptors {
		link := fmt.Sprintf("/proc/%d/fd/%d", p.PID, fd)
		if info, err := os.Lstat(link); err == nil && info.Mode()&fs.FileMode(unix.S_IWUSR) != 0 { // the link has the mode of the open call
			links = append(links, link)
		}
	}
	mappings, _ := p.ProcMaps()
	for _, m := range mappings {
		if m.Dev == device && m.Perms.Shared && m.Perms.Write {
			links = append(links, fmt.Sprintf("/proc/%d/map_files/%x-%x", p.PID, m.StartAddr, m.EndAddr))
		}
	}
	return links
}
