package kernel_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kernel"
	"github.com/holdfast-storage/holdfast/tests/kernel/layoutload"
	"github.com/holdfast-storage/holdfast/tests/kernel/layoutrun"
)

// TestPowerCutsAtAnyWrite uses dm-log-writes to log every write before, while and after a stack grows under load. A plain write enters the
// log at the next flush. The test then replays the log up to random points of each period. For each point, the guest boots from the state
// that a power cut would have left. All acknowledged bytes must be present, and the plans must complete.
func TestPowerCutsAtAnyWrite(t *testing.T) {
	tier.Long(t)
	for name, plan := range map[string]func(*bench){
		"mirror": mirrorThenFour,
		"RAID5": func(b *bench) {
			b.create(layout.Policy{Tolerance: 1}, "ext4", b.disk(256), b.disk(256), b.disk(256))
			b.grow(layout.Change{Add: []layout.Disk{b.disk(256)}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			random, b := seed(t), newBench(t)
			plan(b)
			b.logged()
			b.job.Limit, b.job.Linger = 24*storage.MiB, 100
			b.boot(layoutrun.Kill{})
			b.holds()

			log, err := layoutrun.OpenLog(b.machine.Disks[1].Path)
			if err != nil {
				t.Fatal(err)
			}
			defer log.Close()
			b.machine.Disks, b.job.Fabric, b.job.Limit, b.job.Linger = b.machine.Disks[:1], "sliced", 0, 0
			b.keepAll()
			for _, cut := range b.drawCuts(log, random) {
				b.cutAt(log, cut, random)
				b.boot(layoutrun.Kill{})
				b.holds()
			}
		})
	}
}

// drawCuts draws three kinds of points in each period: any, right after an acknowledgement, and with many unflushed writes.
func (b *bench) drawCuts(log *layoutrun.WriteLog, random *rand.Rand) (cuts []int) {
	b.t.Helper()
	isAck := func(e layoutrun.LogEntry) bool { return isMark(e.Mark, layoutrun.MarkAck, new(uint64)) }
	var growth []int
	for i, e := range log.Entries {
		if strings.HasSuffix(e.Mark, ":"+string(b.plans[1].ID)) {
			growth = append(growth, i)
		}
	}
	first, start, end := slices.IndexFunc(log.Entries, isAck), growth[0], growth[len(growth)-1]
	if first < 0 || first >= start || !slices.ContainsFunc(log.Entries[end:], isAck) {
		b.t.Fatalf("no write is acknowledged before entry %d, or none after entry %d", start, end)
	}
	for _, period := range [][2]int{{first, start}, {start, end}, {start, end}, {end, len(log.Entries)}} {
		for _, fits := range []func(int) bool{
			func(int) bool { return true },
			func(cut int) bool { return isAck(log.Entries[cut-1]) },
			func(cut int) bool { return log.Unflushed(cut) >= 8 },
		} {
			cut := 0
			for tries := 0; tries == 0 || !fits(cut) && tries < 1e5; tries++ {
				cut = period[0] + 1 + random.IntN(period[1]-period[0])
			}
			cuts = append(cuts, cut)
		}
	}
	return cuts
}

// TestAReplayKeepsWhatWasFlushed replays a known log. Flushed and write-through data must always survive; other data only sometimes.
func TestAReplayKeepsWhatWasFlushed(t *testing.T) {
	const flush, fua, discard, mark = 1, 2, 4, 8
	log := make([]byte, 512)
	entries := 0
	add := func(sector int64, flags uint64, data string) {
		entry := make([]byte, 512)
		binary.LittleEndian.PutUint64(entry, uint64(sector))
		binary.LittleEndian.PutUint64(entry[16:], flags)
		switch {
		case flags == mark:
			binary.LittleEndian.PutUint64(entry[24:], uint64(len(data)))
			copy(entry[32:], data)
		case data != "":
			binary.LittleEndian.PutUint64(entry[8:], 1)
		}
		log = append(log, entry...)
		if data != "" && flags&(mark|discard) == 0 {
			log = append(log, append([]byte(data), make([]byte, 512-len(data))...)...)
		}
		entries++
	}
	add(0, 0, "flushed")
	add(1, 0, "old")
	add(0, flush, "")
	add(0, mark, "ack:7")
	add(1, 0, "new")
	add(2, fua, "through")
	add(0, discard, "discarded")
	add(3, 0, "behind the cut")
	binary.LittleEndian.PutUint64(log, 0x6a736677736872)
	binary.LittleEndian.PutUint64(log[8:], 1)
	binary.LittleEndian.PutUint64(log[16:], uint64(entries))
	binary.LittleEndian.PutUint32(log[24:], 512)
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, log, 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := layoutrun.OpenLog(path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if len(l.Entries) != entries || l.Entries[3].Mark != "ack:7" {
		t.Fatalf("%+v", l.Entries)
	}
	if n := l.Unflushed(entries - 1); n != 1 {
		t.Errorf("%d writes may be lost", n)
	}
	seen := map[string]bool{}
	for n := range uint64(32) {
		disk := filepath.Join(t.TempDir(), "disk")
		if err := os.WriteFile(disk, make([]byte, 4*512), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := l.Replay(disk, entries-1, rand.New(rand.NewPCG(n, 0))); err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(disk)
		if err != nil {
			t.Fatal(err)
		}
		var words []string
		for at := 0; at < len(data); at += 512 {
			words = append(words, strings.TrimRight(string(data[at:at+512]), "\x00"))
		}
		seen[strings.Join(words, ",")] = true
	}
	if want := map[string]bool{"flushed,old,through,": true, "flushed,new,through,": true}; !maps.Equal(seen, want) {
		t.Errorf("%v, want %v", seen, want)
	}
}

// isMark parses a mark with a format and reports whether it matches.
func isMark(mark, form string, into ...any) bool {
	n, err := fmt.Sscanf(mark, form, into...)
	return err == nil && n == len(into)
}

// logged puts all disks on one device whose writes are logged to a second device.
func (b *bench) logged() {
	b.t.Helper()
	var size int64
	for _, d := range b.job.Disks {
		size += int64(d.Size)
	}
	b.job.Fabric, b.machine.Disks = "logged", nil
	for name, size := range map[string]int64{"store": size, "writes": 8 << 30} {
		b.sparse(name, size)
	}
	for _, name := range []string{"store", "writes"} {
		b.machine.Disks = append(b.machine.Disks, kernel.Disk{Path: filepath.Join(b.dir, name), Serial: name})
	}
}

// sparse creates a sparse file.
func (b *bench) sparse(name string, size int64) {
	b.t.Helper()
	f, err := os.Create(filepath.Join(b.dir, name))
	if err == nil {
		err = errors.Join(f.Truncate(size), f.Close())
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// keepAll saves the files that a boot has left outside its disks.
func (b *bench) keepAll() {
	b.t.Helper()
	if err := os.MkdirAll(filepath.Join(b.dir, "kept"), 0o700); err != nil {
		b.t.Fatal(err)
	}
	for _, name := range []string{"journals", "acks"} {
		if err := os.Rename(filepath.Join(b.dir, name), filepath.Join(b.dir, "kept", name)); err != nil {
			b.t.Fatal(err)
		}
	}
}

// cutAt restores disks, journals and acknowledgements to their state at the power cut.
func (b *bench) cutAt(log *layoutrun.WriteLog, cut int, random *rand.Rand) {
	b.t.Helper()
	var acked uint64
	records := map[string]int{}
	for _, e := range log.Entries[:cut] {
		var id string
		var n int
		if isMark(e.Mark, layoutrun.MarkJournal, &n, &id) {
			records[id] = n
		}
		isMark(e.Mark, layoutrun.MarkAck, &acked)
	}
	info, err := os.Stat(b.machine.Disks[0].Path)
	if err != nil {
		b.t.Fatal(err)
	}
	b.sparse(filepath.Base(b.machine.Disks[0].Path), info.Size())
	kept, lost, err := log.Replay(b.machine.Disks[0].Path, cut, random)
	if err == nil {
		err = b.journalsUpTo(records)
	}
	if err == nil {
		err = b.acksUpTo(acked)
	}
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Logf("power cut at entry %d of %d: %d writes kept, %d lost, last acknowledged version %d, journals %v",
		cut, len(log.Entries), kept, lost, acked, records)
}

// journalsUpTo restores each plan's journal, truncated to the given number of records. Plans that started after the power cut get no
// journal.
func (b *bench) journalsUpTo(records map[string]int) error {
	dir := filepath.Join(b.dir, "journals")
	if err := errors.Join(os.RemoveAll(dir), os.RemoveAll(filepath.Join(b.dir, "events")), os.Mkdir(dir, 0o700)); err != nil {
		return err
	}
	for id, n := range records {
		data, err := os.ReadFile(filepath.Join(b.dir, "kept", "journals", id+".journal"))
		if err != nil {
			return err
		}
		lines := bytes.SplitAfter(data, []byte("\n")) // the plan, then one record per line
		if err := os.WriteFile(filepath.Join(dir, id+".journal"), bytes.Join(lines[:min(1+n, len(lines))], nil), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) acksUpTo(version uint64) error {
	data, err := os.ReadFile(filepath.Join(b.dir, "kept", "acks"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.WriteFile(filepath.Join(b.dir, "acks"), data, 0o600); err != nil {
		return err
	}
	return layoutload.Load{Acks: b.dir}.Forget(version)
}
