package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// hasCheckOf reports whether the status has a check that another machine has reported.
func hasCheckOf(s statusapi.Status, machine string, code codes.Code) bool {
	return slices.ContainsFunc(s.Checks, func(c health.Check) bool { return c.Code == string(code) && c.Machine == machine })
}

// TestMountsOfRemovedVolumesStayGuarded takes volumes from a machine without power and from one without a cable, and then replaces or
// deletes them.
func TestMountsOfRemovedVolumesStayGuarded(t *testing.T) {
	l := longLab(t, 3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	m1.up("--osds", "1", "--osd-size", "2GiB", "--ceph-addr", m1.address)
	cases := []struct {
		m            *machine
		volume, text string
	}{{m2, "rolled", "rollback"}, {m2, "deleted", "it was deleted"}, {m2, "renewed", "new volume"}, {m3, "running", "rollback"}}
	for _, m := range []*machine{m2, m3} {
		m.join(m1.invite(), "--no-monitor")
	}
	for _, c := range cases {
		point := filepath.Join(c.m.home, c.volume) // unlike /mnt, it survives a power cut
		t.Cleanup(func() { _, _, _ = c.m.run("holdfast", "volume", "umount", c.volume) })
		c.m.holdfast("volume", "create", c.volume, "--size", "64MiB")
		c.m.holdfast("volume", "mount", c.volume, point)
		c.m.holdfast("volume", "snapshot", "create", c.volume, "of-"+c.volume)
	}
	m2.off()
	m3.cut()
	if stdout, _, err := m3.run("holdfast", "volume", "snapshot", "list"); err == nil {
		t.Errorf("a machine without a cable lists:\n%s", stdout)
	}
	for _, c := range cases {
		m1.holdfast("volume", "mount", c.volume, "/mnt/v", "--take", "--token",
			m1.prints(`--token (\S+)`, "volume", "mount", c.volume, "/mnt/v", "--take", "--dry-run")[1])
		m1.holdfast("volume", "umount", c.volume)
		change := []string{"volume", "delete", c.volume}
		if c.text == "rollback" {
			change = []string{"volume", "rollback", c.volume, "--to", "of-" + c.volume}
		}
		m1.holdfast(append(change, "--token", m1.prints(`--token (\S+)`, append(change, "--dry-run")...)[1])...)
	}
	m1.holdfast("volume", "create", "renewed", "--size", "64MiB")
	m3.mend()
	m2.on()
	m2.up()
	m1.await("m2 has a volume that is down", func(s statusapi.Status) bool { return hasCheckOf(s, "m2", codes.VolumeDown) })
	for _, c := range cases {
		point := filepath.Join(c.m.home, c.volume)
		c.m.awaitTaken(c.text)
		if _, _, err := c.m.run("dd", "if=/etc/passwd", "of="+point+"/new", "conv=fsync"); err == nil {
			t.Errorf("%s: a write to the former mount point of %s succeeds", c.m.name, c.volume)
		}
		c.m.holdfast("volume", "umount", c.volume)
		c.m.must("mkdir", "-p", point+"/writable")
	}
	m1.await("no volume is down", func(s statusapi.Status) bool { return !hasCheck(s, codes.VolumeDown) })
	m2.write(m2.mount("rolled", "")).stop()
	l.requireNoZombies()
}

// TestARenameFailsIfAnEvictionLosesIt cuts the cable of the machine that has both the active MDS and a ceph-fuse mount.
func TestARenameFailsIfAnEvictionLosesIt(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2 := l.m(1), l.m(2)
	m1.awaitStandbys()
	m1.holdfast("volume", "create", "shared", "--type", "cephfs", "--size", "64MiB", "--parameter", "mounter=fuse")
	shared := m1.mount("shared", "")
	rename := m1.start("", "sh", "-c", `cd "$0" && echo data > old && sync old . && exec perl -MIO::Handle -e '
		open(my $dir, "<", ".") or die; open(my $ready, ">", "/run/ready");
		select(undef, undef, undef, 0.02) until -e "/run/cut";
		rename("old", "new") && $dir->sync or die $!'`, shared)
	l.eventually(settleLimit, "the writer is ready", func() (bool, string) {
		_, err := os.Stat(m1.path("/run/ready"))
		return err == nil, rename.stderr.String()
	})
	m1.cut()
	m1.must("touch", "/run/cut")
	l.eventually(settleLimit, "the new MDS has evicted the client", func() (bool, string) {
		logs, _ := filepath.Glob(filepath.Join(l.dir, "m[23]", "hf", "log", "mds*.log"))
		return slices.ContainsFunc(logs, func(log string) bool {
			text, _ := os.ReadFile(log)
			return strings.Contains(string(text), "Evicting (and blocklisting)")
		}), "no log has an eviction"
	})
	m1.mend()
	_, _, failed := rename.wait()
	if files := m2.must("ls", m2.mount("shared", "")); failed == nil && files != "new\n" {
		t.Errorf("the rename and its fsync succeeded, and the volume has %q", files)
	}
	m1.await("the mount works again, and the eviction is still reported", func(s statusapi.Status) bool {
		return hasCheck(s, codes.VolumeEvicted) && !hasCheck(s, codes.VolumeDown)
	})
	m2.await("m1 was evicted", func(s statusapi.Status) bool { return hasCheckOf(s, "m1", codes.VolumeEvicted) })
	m1.mount("shared", "")
	if hasCheck(m1.status(), codes.VolumeEvicted) {
		t.Error("a repeated mount does not clear the report")
	}
	l.requireNoZombies()
}

func TestASharedVolumeIsReportedWhileAnotherMachineIsCutOff(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m3 := l.m(1), l.m(3)
	m1.holdfast("volume", "create", "shared", "--type", "cephfs", "--size", "64MiB")
	m1.mount("shared", "")
	m3.mount("shared", "")
	m3.cut()
	m1.await("its files may wait for m3", func(s statusapi.Status) bool { return hasCheck(s, codes.VolumeWaits) })
	m3.mend()
	m1.await("the note has cleared", func(s statusapi.Status) bool { return !hasCheck(s, codes.VolumeWaits) })
}

// TestCephFuseWithoutPageCacheReadsTheWritesOfOthers follows the note of `volume mount --page-cache`. Both machines keep the file open.
func TestCephFuseWithoutPageCacheReadsTheWritesOfOthers(t *testing.T) {
	l := longLab(t, 2)
	l.grow(2)
	m1, m2 := l.m(1), l.m(2)
	m1.holdfast("volume", "create", "shared", "--type", "cephfs", "--size", "64MiB", "--parameter", "mounter=fuse")
	shared := m1.mount("shared", "")
	file := shared + "/file"
	m1.must("sh", "-c", `printf 0 > "$0"`, file)
	m2.prints("changed on m1.*explain HF-VOLUME-CACHED", "volume", "mount", "shared", shared, "--page-cache")
	m2.must("python3", "-c", `import mmap, sys; f = open(sys.argv[1], "r+b"); mmap.mmap(f.fileno(), 1)`, file)
	m2.await("it may read old data", func(s statusapi.Status) bool { return hasCheck(s, codes.VolumeCached) })
	m2.holdfast("volume", "umount", "shared")
	if _, stderr, err := m2.run("holdfast", "volume", "mount", "shared", shared); err != nil || strings.Contains(stderr, "note:") {
		t.Errorf("a mount without the page cache: %v: %s", err, stderr)
	}
	m2.await("it reads current data", func(s statusapi.Status) bool { return !hasCheck(s, codes.VolumeCached) })
	for _, m := range l.all() {
		m.start("", "sh", "-c", `exec sleep infinity 3<> "$0"`, file)
	}
	for digit := range strings.SplitSeq("123456789", "") {
		m1.must("sh", "-c", `printf $1 | dd of="$0" conv=notrunc,fsync`, file, digit)
		if got := m2.must("cat", file); got != digit {
			t.Fatalf("m2 reads %q after m1 has written %q", got, digit)
		}
	}
}

// requireNoZombies checks that Holdfast's processes have collected their children. A child is a zombie for a moment when it exits.
func (l *lab) requireNoZombies() {
	l.t.Helper()
	for _, m := range l.all() {
		l.eventually(exitLimit, m.name+" has no zombies", func() (bool, string) {
			zombies, _, _ := m.run("sh", "-c", `grep -h ') Z ' /proc/[0-9]*/stat 2> /dev/null | cut -d' ' -f1-4`)
			return zombies == "", zombies
		})
	}
}

// TestCloneOutlastsCall delays the copy with a large hole, whose objects all have to be read.
func TestCloneOutlastsCall(t *testing.T) {
	m1 := longLab(t, 1).m(1)
	m1.up("--disk", m1.disk("2GiB"))
	shared := m1.mount("shared", "cephfs")
	m1.must("holdfast", "volume", "expand", "shared", "200GiB")
	m1.must("sh", "-c", `echo kept > "$0/file" && truncate -s 100G "$0/hole"`, shared)
	m1.prints("being copied.*so far", "volume", "clone", "shared", "copy")
	if got := m1.must("cat", m1.mount("copy", "")+"/file"); got != "kept\n" {
		t.Errorf("the copy has %q", got)
	}
}
