package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// hiddenWriteScript overwrites a part of a file below its file system. The result is that of a writer that crashed before the file
// system stored the new times.
const hiddenWriteScript = `set -e; sync -f "$0"
block=$(filefrag -b4096 -v "$0" | awk '$1 == "0:" { print $4 + 2 }')
image=$(losetup -n -O BACK-FILE "$(findmnt -n -o SOURCE -T "$0")")
head -c 4096 /dev/urandom | dd of="$image" bs=4096 seek="$block" iflag=fullblock conv=notrunc,fsync status=none`

// TestBackupsReadOnlyWhatHasChanged follows the kept snapshots of each kind of volume through their lives.
func TestBackupsReadOnlyWhatHasChanged(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	m, sums := l.m(1), filepath.Join(l.dir, "sums")
	m.recordSnapshots(sums)
	m.up("--osds", "1", "--osd-size", "3GiB")
	m.addTarget("usb", filepath.Join(l.dir, "usb"))
	const files = 20
	for name, flags := range map[string][]string{
		"ext4": {"--fs", "ext4"}, "secret": {"--fs", "xfs", "--parameter", "encrypted=true"}, "shared": {"--type", "cephfs"},
	} {
		m.holdfast(append([]string{"volume", "create", name, "--size", "320MiB"}, flags...)...)
		dir := m.mount(name, "")
		m.must("sh", "-c", `cd "$0" && head -c 20M /dev/urandom | split -b 1M -d - ""`, dir)
		m.compareBackup(name, sums)
		m.must("sh", "-c", `cd "$0" && touch -r 00 .time && echo new | dd of=00 conv=notrunc status=none && touch -r .time 00 && rm .time`, dir)
		want := files - 1
		if name != "shared" {
			m.must("sh", "-c", hiddenWriteScript, dir+"/07")
			want--
		}
		if saved := m.compareLaterBackup(name, sums); saved.Unchanged != want {
			t.Errorf("%s: %d files were skipped, want %d", name, saved.Unchanged, want)
		}
	}
	// A kill, or a member of an older version, leaves snapshots that no status names. The supervisor searches for them when it starts.
	ofTarget := m.prints(`(holdfast-backup-usb-\S+-last-)\S+`, "volume", "snapshot", "list", "ext4")[1]
	for _, name := range []string{ofTarget + "aaaaaaaa", "holdfast-backup-removed-0123456789ab-last-aaaaaaaa", "users-last-aaaaaaaa"} {
		m.holdfast("volume", "snapshot", "create", "shared", name)
	}
	m.kill("supervisor")
	m.up()
	m.awaitNoRemains()
	m.holdfast("volume", "snapshot", "delete", "users-last-aaaaaaaa", "--yes")
	kept := func(volume string) string {
		return m.prints(`holdfast-backup-usb-\S+`, "volume", "snapshot", "list", volume)[0]
	}
	wantReason := func(volume, reason string) {
		t.Helper()
		if saved := m.compareBackup(volume, sums); saved.Unchanged > 0 || !strings.Contains(saved.ReadAll, reason) {
			t.Errorf("%s: %d files were skipped, with the reason %q; want %q", volume, saved.Unchanged, saved.ReadAll, reason)
		}
	}
	m.holdfast("volume", "snapshot", "delete", kept("shared"), "--yes")
	wantReason("shared", "was deleted")
	m.prints("read all files: .*was deleted", "backup", "status")

	m.holdfast("volume", "umount", "ext4")
	m.withToken("volume", "rollback", "ext4", "--to", kept("ext4"))
	wantReason("ext4", "rolled back")
	m.compareLaterBackup("ext4", sums)

	awaitKept := func(what string, volumes int, want ...string) {
		t.Helper()
		m.awaitBackups(what, volumes, func(p statusapi.Protected) bool {
			return (p.KeptSnapshot != "") == strings.Contains(strings.Join(want, " "), p.Volume) && p.RunningOn == ""
		})
		m.awaitNoRemains()
	}
	m.holdfast("ceph", "--", "osd", "pool", "set-quota", "cephfs.data", "max_bytes", "1024")
	awaitKept("no snapshot in the full pool", 3, "ext4", "secret")
	m.holdfast("ceph", "--", "osd", "pool", "set-quota", "cephfs.data", "max_bytes", "0")
	m.holdfast("volume", "delete", "ext4", "--yes")
	awaitKept("no snapshot of the deleted volume", 2, "secret")
	m.holdfast("volume", "protect", "secret", "--backups", "daily=2")
	m.awaitBackups("a scheduled backup", 2, func(p statusapi.Protected) bool { return p.Volume != "secret" || len(m.backups("secret")) > 0 })
	m.compareLaterBackup("secret", sums)
	m.holdfast("volume", "protect", "secret", "--backups", "none")
	awaitKept("no snapshot without the rule", 2)
	wantReason("shared", "pool was full")
	m.withToken("backup", "target", "remove", "usb")
	awaitKept("no snapshot without the target", 0)
}
