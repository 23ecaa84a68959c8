package cluster

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const (
	overwrittenFiles = 1500
	overwrittenSize  = 8192
)

// overwriteFiles is a process that overwrites random files in place until it is killed, in the ways of databases: buffered while only a log
// is synced, with fdatasync or O_DIRECT, which commit no times, and twice through one mapping, which sets them only the first time. It
// also resets the time of a file that it has overwritten.
func overwriteFiles(dir, seedText string) error {
	seed, err := strconv.ParseUint(seedText, 10, 64)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	random, mapped := rand.New(rand.NewPCG(seed, 0)), [][]byte{}
	for range time.Tick(50 * time.Millisecond) {
		data := binary.AppendUvarint(nil, random.Uint64())
		file, err := os.OpenFile(filepath.Join(dir, fmt.Sprintf("%04d", random.IntN(overwrittenFiles))), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		switch random.IntN(10) {
		case 0:
			if _, err = file.Write(data); err == nil {
				_, _ = log.Write(data)
				err = log.Sync()
			}
		case 1, 2:
			if _, err = file.Write(data); err == nil {
				err = unix.Fdatasync(int(file.Fd()))
			}
		case 3, 4:
			var memory []byte
			if memory, err = unix.Mmap(int(file.Fd()), 0, overwrittenSize, unix.PROT_WRITE|unix.PROT_READ, unix.MAP_SHARED); err == nil {
				copy(memory, data)
				if mapped = append(mapped, memory); len(mapped) > 20 {
					copy(mapped[0][100:], data)
					err, mapped = unix.Munmap(mapped[0]), mapped[1:]
				}
			}
		case 5:
			err = writeDirectly(file.Name(), data)
		case 6:
			err = writeAndResetTime(file, data)
		default:
			_, err = file.Write(data)
		}
		file.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

func writeDirectly(name string, data []byte) error {
	page, err := unix.Mmap(-1, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS) // aligned
	if err != nil {
		return err
	}
	file, err := os.OpenFile(name, os.O_WRONLY|unix.O_DIRECT, 0)
	if err == nil {
		copy(page, data)
		_, err = file.Write(page)
		err = errors.Join(err, file.Close())
	}
	return errors.Join(err, unix.Munmap(page))
}

func writeAndResetTime(file *os.File, data []byte) error {
	before, err := file.Stat()
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, os.Chtimes(file.Name(), before.ModTime(), before.ModTime()))
}

// sumScript prints the checksums of the files in the current directory.
const sumScript = `find . -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum`

type savedBackup struct {
	ID               string
	Files, Unchanged int
	ReadAll          string `json:"read_all"`
}

func (m *machine) backUp(args ...string) savedBackup {
	m.lab.t.Helper()
	var saved []savedBackup
	m.lab.must(json.Unmarshal([]byte(m.holdfast(append([]string{"backup", "run", "-o", "json"}, args...)...)), &saved))
	return saved[0]
}

// recordSnapshots makes each run of `restic backup` on this machine first write the checksums of its source to a file.
func (m *machine) recordSnapshots(file string) {
	m.lab.t.Helper()
	m.must("sh", "-c", `printf '%s' "$1" > "$0" && chmod +x "$0"`, filepath.Join(m.bin, "restic"), fmt.Sprintf(`#!/bin/sh
case " $* " in *" backup "*) (cd data && %s > %s) || exit 9 ;; esac
exec /usr/bin/restic "$@"
`, sumScript, file))
}

// compareBackup backs a volume up, and compares the restored files with the snapshot that the backup has read.
func (m *machine) compareBackup(volume, sums string) savedBackup {
	m.lab.t.Helper()
	saved := m.backUp(volume)
	m.holdfast("backup", "restore", volume, "--id", saved.ID, "--path", "/", "--into", "/mnt/restored")
	stdout, stderr, err := m.run("sh", "-c", `cd /mnt/restored/data && `+sumScript+` | diff "$0" - && rm -r /mnt/restored`, sums)
	if err != nil {
		m.lab.t.Fatalf("backup %.8s of %s differs from its snapshot:\n%s%s", saved.ID, volume, stdout, stderr)
	}
	m.lab.t.Logf("%s on %s: %d of %d files were skipped", volume, m.name, saved.Unchanged, saved.Files)
	return saved
}

// compareLaterBackup is compareBackup for a backup that must skip files.
func (m *machine) compareLaterBackup(volume, sums string) savedBackup {
	m.lab.t.Helper()
	saved := m.compareBackup(volume, sums)
	if saved.Unchanged == 0 || saved.ReadAll != "" {
		m.lab.t.Errorf("%s on %s: no file was skipped: %s", volume, m.name, saved.ReadAll)
	}
	return saved
}

// TestBackupsEqualTheirSnapshots backs volumes up under constant overwriting: on the writer's machine, on another one, and after the
// writer's machine has lost its power.
func TestBackupsEqualTheirSnapshots(t *testing.T) {
	l := longLab(t, 2)
	m1, m2, sums, seed := l.m(1), l.m(2), filepath.Join(l.dir, "sums"), tier.Seed(t, "HOLDFAST_BACKUP_SEED")
	m1.recordSnapshots(sums)
	m2.recordSnapshots(sums)
	l.grow(2)
	m1.addTarget("nas", "sftp:backup@nas:"+filepath.Join(l.dir, "nas"), "--option", "sftp.command=/usr/lib/openssh/sftp-server")
	program, err := os.Executable()
	l.must(err)
	overwrite := func(volume string) *job {
		seed++
		return m1.start("", "env", roleVariable+"=overwriter", program, "/mnt/"+volume, fmt.Sprint(seed))
	}
	stop := func(writer *job) {
		if writer.hasExited() {
			t.Fatal(writer.wait())
		}
		writer.kill()
		_, _, _ = writer.wait() // it was killed
	}
	volumes := map[string][]string{"ext4": {"--fs", "ext4"}, "xfs": {"--fs", "xfs"}, "cephfs": {"--type", "cephfs"}}
	for _, fs := range []string{"ext4", "xfs"} {
		volumes["encrypted-"+fs] = []string{"--fs", fs, "--parameter", "encrypted=true"}
	}
	mount := func(name string) string {
		if name == "cephfs" { // the writer's shared mappings need it
			return m1.mount(name, "", "--page-cache")
		}
		return m1.mount(name, "")
	}
	for name, flags := range volumes {
		m1.holdfast(append([]string{"volume", "create", name, "--size", "320MiB"}, flags...)...)
		m1.must("sh", "-c", `cd "$0" && head -c "$1" /dev/urandom | split -b "$2" -a 4 -d - ""`,
			mount(name), fmt.Sprint(overwrittenFiles*overwrittenSize), fmt.Sprint(overwrittenSize))
		m1.compareBackup(name, sums)
		writer := overwrite(name)
		for _, m := range []*machine{m1, m1, m2, m2} {
			m.compareLaterBackup(name, sums)
		}
		stop(writer)
		m1.compareLaterBackup(name, sums)
		running := m1.start("", "holdfast", "backup", "run", name)
		for !running.hasExited() { // the backup's accesses must not make an unmount fail
			m1.holdfast("volume", "umount", name)
			mount(name)
		}
		if _, stderr, err := running.wait(); err != nil {
			t.Fatal(err, stderr)
		}
		m1.holdfast("volume", "umount", name)
		m1.compareBackup(name, sums)
		mount(name)
		if saved := m1.compareBackup(name, sums); saved.Unchanged != saved.Files {
			t.Errorf("%s: files were read again after a clean unmount", name)
		}
	}

	for name := range volumes {
		overwrite(name)
		m1.awaitShell(`test -n "$(find /mnt/` + name + ` -name log -newer ` + sums + `)"`)
	}
	m1.off()
	m1.on()
	m1.up()
	for name := range volumes {
		m1.awaitShell("test -e /mnt/" + name + "/0000")
		m1.compareLaterBackup(name, sums)
	}
}
