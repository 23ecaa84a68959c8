// Package layoutrun defines the messages between host and guest in the tests of layouts on real md and LVM.
package layoutrun

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Files in the shared directory.
const (
	JobFile    = "job.json"
	ReportFile = "report.json"
	DieFile    = "die"
)

// Job is the guest's work for one boot.
type Job struct {
	Plans []string      // files, in order
	Rate  int           // writes per second
	Limit storage.Bytes // md's speed limit in bytes per second; 0 for none
	Kill  Kill
	// Linger is the number of writes that the guest waits for after each plan.
	Linger int
	// Fabric selects the kind of disks. "" uses the kernel's disks directly. "cached" uses files behind a cache that a crash empties.
	// "breakable" puts a device-mapper table between each disk and the kernel's disk. "sliced" uses ranges of the kernel's first disk.
	// "logged" is like "sliced" and logs every write on the kernel's second disk (dm-log-writes).
	Fabric string
	Disks  []Disk
	// Pull is the point at which a disk is pulled. The disk is reinserted after the plan has stopped.
	Pull     Kill
	PullDisk plan.DiskID
	// Faults maps the index of a plan to the faults that are injected before it runs.
	Faults map[int][]Fault
}

// Disk is a disk of a fabric.
type Disk struct {
	ID   plan.DiskID
	Path string // the path of the file, or of the device in the guest
	Size storage.Bytes
}

// RottenAt returns the byte offsets of the sectors that the fault "rot" makes unreadable. All are in the first slice of small disks.
func RottenAt() []storage.Bytes {
	var list []storage.Bytes
	for at := 20 * storage.MiB; at < 140*storage.MiB; at += 16 * storage.MiB {
		list = append(list, at)
	}
	return list
}

// Marks in the log of a "logged" fabric. "ack:VERSION" is added after a write was acknowledged, and "journal:RECORDS:PLAN" after a journal
// was written.
const (
	MarkAck     = "ack:%d"
	MarkJournal = "journal:%d:%s"
)

// Unflushed is the number of bytes that the fault "unflushed" writes.
const Unflushed = 4 << 20

// Fault is a fault to inject into a disk. "glitch" pulls and reinserts the disk. "break" fails all its requests. "rot" makes some sectors
// unreadable until they are rewritten. "spare" adds the disk to an array. "unflushed" writes to the disk and crashes the guest before the
// cache is flushed.
type Fault struct {
	Kind string
	Disk plan.DiskID
}

// Kill is a point at which the host should kill the guest: a write to the journal, or a fraction of a step.
type Kill struct {
	Append   int // the number of the journal write, from 1; 0 for none
	Before   bool
	Plan     string
	Step     int
	Fraction float64
}

// Array is the final state of an array.
type Array struct {
	Name, Level, Consistency string
	Disks, Degraded          int
	Capacity                 storage.Bytes
	Mismatches               int64
}

// Report is the final state that the guest observed.
type Report struct {
	Written, Blocks    int // the load's writes, and the blocks verified
	Arrays             []Array
	Volume, FileSystem storage.Bytes
	Took               []float64 // seconds per plan
	// Refilled is the number of bytes written to a reinserted disk.
	Refilled storage.Bytes
	// Rotten is the number of sectors that remain unreadable after the fault "rot".
	Rotten int
	// Stopped is the error with which a plan stopped when its disk was pulled.
	Stopped string
}

// State returns a description of the plan's stack that includes every component that may exist at some point while the plan runs.
func State(p plan.Plan) stack.Stack {
	s, err := stack.During(p)
	if err != nil {
		panic(err) // the plan's own hash was checked
	}
	return s
}

// Contains reports whether mounts, the text of /proc/mounts, lists a mount point.
func Contains(mounts, point string) bool {
	return point != "" && strings.Contains(mounts, " "+point+" ")
}

// AskToDie asks the host to kill the guest, and passes the reason.
func AskToDie(dir, reason string) {
	path := filepath.Join(dir, DieFile)
	if _, err := os.Stat(path); err == nil {
		return // already requested
	}
	f, err := os.Create(path + ".new")
	if err != nil {
		return
	}
	_, _ = f.WriteString(reason)
	_ = f.Sync()
	_ = f.Close()
	_ = os.Rename(path+".new", path) // the file appears atomically
}
