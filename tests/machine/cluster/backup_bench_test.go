package cluster

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/bench/osdperf"
)

// bytesRead returns the bytes that all OSDs have sent to clients since they started.
func (m *machine) bytesRead() (total float64) {
	m.lab.t.Helper()
	for id := range strings.FieldsSeq(m.ceph("osd", "ls")) {
		sent, err := osdperf.BytesSent([]byte(m.ceph("tell", "osd."+id, "perf", "dump", "osd")))
		m.lab.must(err)
		total += sent
	}
	return total
}

// BenchmarkBackupReads reports the percentage of 2 GiB that a backup reads from the OSDs after 1 % of the files have changed.
func BenchmarkBackupReads(b *testing.B) {
	const files, mib = 2048, 1 << 20
	l := newLab(b, 2)
	m1, m2 := l.m(1), l.m(2)
	l.growWith(2, "8GiB")
	m1.addTarget("nas", "sftp:backup@nas:"+filepath.Join(l.dir, "nas"), "--option", "sftp.command=/usr/lib/openssh/sftp-server")
	fill := func(dir string, step int) {
		m1.must("sh", "-c", `umask 0; for i in $(seq 1 "$1" "$2"); do head -c 1M /dev/urandom > "$0/$i"; done; sync -f "$0"`,
			dir, strconv.Itoa(step), strconv.Itoa(files))
	}
	measure := func(name string, m *machine, volume string) {
		before := m.bytesRead()
		m.backUp(volume)
		b.ReportMetric(100*(m.bytesRead()-before)/(files*mib), name+"-%")
	}
	m1.holdfast("volume", "create", "data", "--size", "3GiB")
	fill(m1.mount("data", ""), 1)
	m1.backUp("data")
	fill("/mnt/data", 100)
	measure("rbd-other-machine", m2, "data")
	fill("/mnt/data", 100)
	m1.off()
	m1.on()
	m1.up()
	m1.awaitShell("test -e /mnt/data/1")
	measure("rbd-power-cut", m1, "data")

	m1.setSharePassword("add", "ann", sharePassword)
	m1.holdfast("volume", "create", "family", "--type", "cephfs", "--size", "3GiB")
	fill(m1.mount("family", ""), 1)
	m1.holdfast("volume", "umount", "family")
	m1.holdfast("share", "add", "family", "--volume", "family", "--smb", "--write", "ann")
	m1.backUp("family")
	for i := 1; i <= files; i += 100 {
		m1.must("sh", "-c", "head -c 1M /dev/urandom > /run/new")
		m1.must(m1.smb(m1.address, "family", "ann").args("smbclient", "-c", fmt.Sprint("put /run/new ", i))...)
	}
	measure("cephfs-smb", m1, "family")
}

// BenchmarkBackupOfUnchangedFiles compares a backup of many small files with restic on the mounted volume, whose caches are empty.
func BenchmarkBackupOfUnchangedFiles(b *testing.B) {
	const script = `import os, sys
for i in range(int(sys.argv[2]), int(sys.argv[3])):
    os.makedirs(f"{sys.argv[1]}/{i // 1000}", exist_ok=True)
    with open(f"{sys.argv[1]}/{i // 1000}/{i}", "w") as file: file.write(str(i))`
	l := newLab(b, 1)
	m, alone := l.m(1), filepath.Join(l.dir, "alone")
	m.up("--osds", "1", "--osd-size", "8GiB")
	password := m.addTarget("usb", filepath.Join(l.dir, "usb"))
	long := func(args ...string) float64 { // without the time limit of a command
		started := time.Now()
		j := m.start("", args...)
		<-j.exited
		if _, stderr, err := j.wait(); err != nil {
			b.Fatal(err, stderr)
		}
		return time.Since(started).Seconds()
	}
	restic := []string{"restic", "--cache-dir", alone + "-cache", "-r", alone, "-p", password}
	long(append(restic, "init")...)
	for _, kind := range []string{"rbd", "cephfs"} {
		m.holdfast("volume", "create", kind, "--type", kind, "--size", "4GiB")
		dir, have := m.mount(kind, ""), 0
		for _, files := range []int{25_000, 100_000} {
			long("python3", "-c", script, dir, strconv.Itoa(have), strconv.Itoa(files))
			have = files
			var ours, theirs float64
			for range 2 { // only the second round counts, in which nothing has changed
				m.holdfast("volume", "umount", kind)
				m.mount(kind, "")
				theirs, ours = long(append(restic, "backup", dir)...), long("holdfast", "backup", "run", kind)
			}
			b.ReportMetric(ours, fmt.Sprintf("%s-%d-s", kind, files))
			b.ReportMetric(ours/theirs, fmt.Sprintf("%s-%d/restic", kind, files))
		}
	}
}
