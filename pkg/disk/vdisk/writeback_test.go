package vdisk_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// A conversion must also work on an in-memory file system, which cannot drop written pages from the cache.
func TestAFileSystemWithoutPassingWritesHoldsTheSameDisk(t *testing.T) {
	var stat unix.Statfs_t
	if err := unix.Statfs("/dev/shm", &stat); err != nil || stat.Type != unix.TMPFS_MAGIC {
		tier.Missing(t, "needs a tmpfs at /dev/shm")
	}
	folder, err := os.MkdirTemp("/dev/shm", "hf-passing-")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(folder)) })
	source := rawDisk(t, t.TempDir(), sizes[2], 5)
	for name, target := range targets {
		created := filepath.Join(folder, "made."+string(target.Format))
		target.Overwrite = true
		convert(t, source, created, target)
		if digest(t, open(t, created)) != digest(t, open(t, source)) {
			t.Errorf("%s: another disk", name)
		}
	}
}

func TestAConversionTakesNoMemoryForWhatItWrote(t *testing.T) {
	folder := t.TempDir()
	probe, err := os.Create(filepath.Join(folder, "probe"))
	must(t, err)
	defer func() { must(t, probe.Close()) }()
	if _, err := unix.Pwritev2(int(probe.Fd()), [][]byte{noise()}, 0, unix.RWF_DONTCACHE); errors.Is(err, unix.EOPNOTSUPP) ||
		errors.Is(err, unix.ENOSYS) {
		t.Skip("this kernel or file system cannot write so (Linux 6.14 on, ext4, XFS, Btrfs)")
	}
	source := rawDisk(t, folder, sizes[2], 6)
	created := filepath.Join(folder, "made.vdi")
	convert(t, source, created, targets["vdi"])
	file, err := os.Open(created)
	must(t, err)
	defer func() { must(t, file.Close()) }()
	var in unix.Cachestat_t
	must(t, unix.Cachestat(uint(file.Fd()), &unix.CachestatRange{}, &in, 0))
	// A few pages stay cached: those written while another write to the same page was in flight.
	if kept := int64(in.Cache) * int64(os.Getpagesize()); kept > mib {
		t.Errorf("%d bytes of the new file are in memory", kept)
	}
}
