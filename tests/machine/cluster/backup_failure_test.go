package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// TestBrokenTargets checks that an unmounted, full, exchanged or damaged target is never reported as a good backup.
func TestBrokenTargets(t *testing.T) {
	l := longLab(t, 1)
	m := l.m(1)
	m.up("--osds", "1", "--osd-size", "2GiB")
	m.must("sh", "-c", fillScript, m.mount("data", "rbd"))
	m.must("mkdir", "/mnt/disk", "/mnt/usb")
	m.refused("mount the disk first", "backup", "target", "add", "usb", "/mnt/usb/holdfast")
	m.must("sh", "-c", "mount -t tmpfs -o size=16M none /mnt/disk && mount --bind /mnt/disk /mnt/usb")
	password := m.addTarget("usb", "/mnt/usb/holdfast")
	m.holdfast("volume", "protect", "data", "--backups", "yearly=2")
	m.awaitBackups("a tested backup", 1, isTested)
	fails := func(text string) {
		t.Helper()
		before := m.status().Protected[0].LastBackup
		m.refused(text, "backup", "run", "data")
		if s := m.status(); !reports(s, codes.BackupFailed, text) || !s.Protected[0].LastBackup.Equal(before) || s.Health == health.OK {
			t.Errorf("after %q, the status has %+v and %+v", text, s.Checks, s.Protected)
		}
		m.awaitNoRemains()
	}

	for _, finder := range []string{"test", "list"} {
		m.must("umount", "/mnt/usb")
		m.refused("check that its disk is mounted", "backup", finder)
		if s := m.status(); !reports(s, codes.BackupTestFailed, "usb") || s.Protected[0].TestError == "" || s.Health == health.OK {
			t.Errorf("after `backup %s`, the status has %+v and %+v", finder, s.Checks, s.Protected)
		}
		m.must("mount", "--bind", "/mnt/disk", "/mnt/usb")
		m.awaitBackups("a target that opens again", 1, isTested)
	}

	messages := m.receiveMessages()
	m.must("umount", "/mnt/usb")
	fails("check that its disk is mounted")
	m.awaitCode("a message reports the failure", codes.BackupFailed, "cat", messages)
	m.awaitShell(`curl -s --noproxy '*' ` + m.status().MetricsURL + ` | grep -q '^holdfast_backup_failed{.*volume="data".*} 1'`)
	m.must("sh", "-c", `test -z "$(ls /mnt/usb)"`)
	m.must("restic", "--no-cache", "-r", "/mnt/usb/holdfast", "-p", password, "init")
	fails("has another repository")
	m.must("sh", "-c", "rm -r /mnt/usb/holdfast; RESTIC_PASSWORD=other restic --no-cache -r /mnt/usb/holdfast init")
	fails("the password does not open")
	m.must("mount", "--bind", "/mnt/disk", "/mnt/usb")
	m.must("dd", "if=/dev/urandom", "of=/mnt/data/large", "bs=1M", "count=30")
	fails("out of space")
	m.must("rm", "/mnt/data/large")
	id := m.prints(`(?m)^([0-9a-f]{8}) +data`, "backup", "run", "data")[1]
	m.awaitBackups("a good backup", 1, isTested)
	m.must("sh", "-c", "! dd if=/dev/zero of=/mnt/usb/filler bs=4k")
	m.refused("restic needs some space even to delete", "backup", "delete", id,
		"--token", m.prints(`--token (\S+)`, "backup", "delete", id, "--dry-run")[1])
	m.must("rm", "/mnt/usb/filler")
	m.withToken("backup", "delete", id)
	if list := m.backups(); len(list) != 1 || !list[0].Scheduled {
		t.Errorf("the backups are %v", list)
	}
	m.prints("passed: read 100 %", "backup", "test", "--full")
	checkLostSnapshotFiles(m)

	m.must("sh", "-c", `dd if=/dev/urandom of="$(ls -S /mnt/usb/holdfast/data/*/* | head -1)" bs=1k seek=9 count=9 conv=notrunc`)
	m.refused("damaged data", "backup", "restore", "data", "--as", "copy")
	if s := m.status(); !reports(s, codes.BackupTestFailed, "restic restore") {
		t.Errorf("after the restore, the checks are %+v", s.Checks)
	}
	m.refused("the test has failed", "backup", "test", "usb", "--full")
	if s := m.status(); !reports(s, codes.BackupTestFailed, "usb") {
		t.Errorf("the checks are %+v", s.Checks)
	}
	m.refused("the test has failed", "backup", "test", "usb") // a random part must not clear the failure
	m.refused("cannot be restored whole", "backup", "test", "usb", "--each-backup")
	m.refused("cannot be read back", "backup", "run", "data")
	m.refused("nothing was restored", "backup", "restore", "data", "--as", "copy")
	m.refused("there is no volume", "volume", "show", "copy")
	m.withToken("backup", "delete", strings.Fields(m.holdfast("backup", "list", "-o", "name"))[0])

	m.prints("does not protect against the loss of the cluster", "backup", "target", "add", "inside", m.mount("shared", "cephfs")+"/backups")
	m.holdfast("volume", "protect", "data", "--to", "inside")
	m.withToken("backup", "target", "remove", "usb")
	m.awaitBackups("a backup on the new target", 1, isTested)
	if s := m.status(); !reports(s, codes.BackupLocal, "inside") || reports(s, codes.BackupTestFailed, "") {
		t.Errorf("the checks are %+v", s.Checks)
	}

	checkLaterVolumes(m)

	m.addTarget("sftp", "sftp:backup@nas:"+filepath.Join(l.dir, "nas"), "--option", "sftp.command=/usr/lib/openssh/sftp-server")
	m.holdfast("backup", "run", "data", "--to", "sftp")
	m.holdfast("backup", "restore", "data", "--from", "sftp", "--as", "copy")
	if got, want := m.describe(m.mount("copy", "")), m.describe("/mnt/data"); got != want {
		t.Errorf("SFTP has restored\n%s\ninstead of\n%s", got, want)
	}
}

// checkLostSnapshotFiles checks that a restore does not silently take an older backup if the newest one is unreadable or missing. It also
// checks that the disk stays in use during a backup.
func checkLostSnapshotFiles(m *machine) {
	run := m.start("", "holdfast", "backup", "run", "data", "-o", "name")
	m.awaitShell(strings.Replace(resticRuns("backup"), "pgrep", "pkill -STOP", 1))
	if _, _, err := m.run("umount", "/mnt/usb"); err == nil {
		m.lab.t.Fatal("the disk was unmounted during a backup")
	}
	m.must("pkill", "-CONT", "restic")
	id, stderr, err := run.wait()
	if err != nil {
		m.lab.t.Fatal(err, stderr)
	}
	file := strings.TrimSpace(m.must("sh", "-c", `cp "$0"* /mnt/intact; ls "$0"*`, "/mnt/usb/holdfast/snapshots/"+strings.TrimSpace(id)))
	for _, damage := range []string{`printf rot | dd of="$0" bs=1 seek=100 conv=notrunc`, `rm "$0"`} {
		m.must("sh", "-c", damage+`; rm -r "$1"/backup-work/cache`, file, m.dir)
		m.refused("damaged data", "backup", "restore", "--all")
		m.refused("damaged data", "backup", "list")
		if s := m.status(); !hasCheck(s, codes.BackupTestFailed) {
			m.lab.t.Errorf("after %s, the checks are %+v", damage, s.Checks)
		}
		m.must("cp", "/mnt/intact", file)
		m.prints("passed: read 100 %", "backup", "test")
	}
}

// checkLaterVolumes checks that neither a wiped volume nor a new one of the same name replaces a volume's backups.
func checkLaterVolumes(m *machine) {
	protect := []string{"volume", "protect", "short", "--backups", "yearly=1", "--to", "inside"}
	m.must("touch", m.mount("short", "rbd")+"/precious")
	m.holdfast("volume", "umount", "short")
	m.holdfast(protect...)
	m.awaitBackups("the first volume's backup", 2, isTested)
	image := m.prints(`"image": "(\S+)"`, "volume", "show", "short", "-o", "json")[1]
	m.must("sh", "-c", `rbd resize "$0" --size 0 --allow-shrink && rbd resize "$0" --size 64M`, "rbd/"+image)
	m.refused("back up volume short", "backup", "run", "short")
	m.withToken("volume", "delete", "short")
	m.holdfast("volume", "create", "short", "--size", "64MiB")
	m.holdfast(protect...)
	m.awaitBackups("the second volume's backup", 2, isTested)
	m.holdfast("backup", "run", "short") // it still has no file system
	m.refused("has no files, but", "backup", "restore", "short", "--as", "old")
	m.prints("volume short exists", "backup", "restore", "--all", "--dry-run")
	if list := m.backups("short"); len(list) != 3 {
		m.lab.t.Errorf("the backups are %v", list)
	}
}

// interruptWhen runs a command, and calls interrupt as soon as a shell condition holds.
func (m *machine) interruptWhen(condition string, interrupt func(), args ...string) {
	m.lab.t.Helper()
	j := m.start("", append([]string{"holdfast"}, args...)...)
	m.awaitShell(condition)
	interrupt()
	j.kill()
	_, _, _ = j.wait() // it was interrupted
}

// awaitShell waits for a shell condition, in which $0 is the data directory.
func (m *machine) awaitShell(condition string) {
	m.lab.t.Helper()
	m.must("timeout", "100", "sh", "-c", "until "+condition+"; do sleep 0.02; done", m.dir)
}

// resticRuns is the condition that restic is running one of its commands.
func resticRuns(verb string) string { return `pgrep -f '^restic .* ` + verb + `( |$)' >/dev/null` }

// TestKilledBackups kills the supervisor or cuts the power at each step of a backup and a restore.
func TestKilledBackups(t *testing.T) {
	l := longLab(t, 1)
	m, usb := l.m(1), filepath.Join(l.dir, "usb")
	m.up("--osds", "1", "--osd-size", "3GiB")
	m.must("sh", "-c", fillScript, m.mount("data", "rbd"))
	m.addTarget("usb", usb)
	kill := func() { m.kill("supervisor"); m.up() }
	cut := func() { m.off(); m.on(); m.up() }
	const mounted = `grep -q /backup-work/mounts/ /proc/mounts`
	for _, step := range []struct {
		condition string
		interrupt func()
	}{
		{resticRuns("cat"), kill},
		{`ls "$0"/backup-work/mounts/* >/dev/null 2>&1`, kill},
		{`grep -qs holdfast-backup "$0"/mounts/*/mounts.json`, kill},
		{mounted, func() { m.kill("csi") }},
		{`ls ` + usb + `/locks/* >/dev/null 2>&1`, kill},
		{resticRuns("tag"), kill},
		{`ls ` + usb + `/locks/* >/dev/null 2>&1`, cut},
		{mounted, func() {}}, // only the command
	} {
		t.Log("interrupting when:", step.condition)
		m.must("dd", "if=/dev/urandom", "of=/mnt/data/changing", "bs=1M", "count=20", "conv=fsync")
		m.interruptWhen(step.condition, step.interrupt, "backup", "run", "data")
		m.awaitNoRemains()
		if s := m.status(); len(s.Protected) > 0 && !s.Protected[0].LastBackup.IsZero() && len(m.backups()) == 0 {
			t.Errorf("the status reports a backup that does not exist: %+v", s.Protected)
		}
	}
	m.holdfast("backup", "run", "data")
	m.holdfast("backup", "test", "--full")
	m.must("sh", "-c", `test -z "$(ls "$0"/locks)"`, usb)
	if n := strings.Count(m.must("ls", usb+"/snapshots"), "\n"); n != len(m.backups()) {
		t.Errorf("the repository has %d snapshots for %d backups", n, len(m.backups()))
	}

	for _, interrupt := range []func(){kill, cut, func() {}} {
		m.interruptWhen(resticRuns("restore"), interrupt, "backup", "restore", "data", "--as", "copy")
		l.eventually(settleLimit, "the incomplete volume is removed", func() (bool, string) {
			list := m.holdfast("volume", "list")
			return !strings.Contains(list, "copy"), list
		})
	}
	m.interruptWhen(resticRuns("restore"), kill, "backup", "restore", "data", "--as", "copy")
	restoreSlowly(m) // without waiting for the cleanup
	if got, want := m.describe(m.mount("copy", "")), m.describe("/mnt/data"); got != want {
		t.Errorf("the copy has\n%s\ninstead of\n%s", got, want)
	}
	m.holdfast("volume", "umount", "copy")
	m.holdfast("volume", "umount", "data")
	m.interruptWhen(resticRuns("backup"), func() { m.holdfast("down") }, "backup", "run", "data")
	m.up()
	m.awaitNoRemains()
	m.prints(`^\s*(\[\]|\{\s*"orphans": \[\]\s*\})`, "volume", "orphans", "-o", "json")
}

// restoreSlowly stops restic during a restore, for long enough that the lease is renewed. The new volume cannot be used meanwhile.
func restoreSlowly(m *machine) {
	signal := func(name string) string { return strings.Replace(resticRuns("restore"), "pgrep", "pkill -"+name, 1) }
	m.awaitShell("! " + resticRuns("restore"))
	restore := m.start("", "holdfast", "backup", "restore", "data", "--as", "copy")
	m.awaitShell(signal("STOP"))
	m.refused("is incomplete", "volume", "mount", "copy", "/mnt/copy")
	m.refused("is incomplete", "volume", "snapshot", "create", "copy", "early")
	m.refused("is incomplete", "volume", "clone", "copy", "early")
	m.refused("is incomplete", "image", "export", "copy", "/mnt/copy.raw")
	m.must("sh", "-c", "sleep 12; "+signal("CONT"))
	if _, stderr, err := restore.wait(); err != nil {
		m.lab.t.Fatal(err, stderr)
	}
}

// TestKilledRollbacks kills the CSI services at many moments of a rollback. The volume always has its old or its new content.
func TestKilledRollbacks(t *testing.T) {
	l := longLab(t, 1)
	m := l.m(1)
	m.up("--osds", "1", "--osd-size", "3GiB")
	for kind, delays := range map[string][]string{"rbd": {"0.03", "0.06", "0.1", "0.2", "0.5", "1"},
		"cephfs": {"0.04", "0.08", "0.2", "0.6", "2"}} {
		dir := m.mount(kind, kind)
		m.must("sh", "-c", `cd "$0"; for i in $(seq 200); do echo $i > $i; done; echo first > state`, dir)
		m.holdfast("volume", "snapshot", "create", kind, "first")
		rollback := []string{"volume", "rollback", kind, "--to", "first"}
		for i, delay := range delays {
			m.must("sh", "-c", `echo "$1" > "$0"/state`, dir, delay)
			m.holdfast("volume", "umount", kind)
			token := m.prints(`--token (\S+)`, append(slices.Clone(rollback), "--dry-run")...)[1]
			m.interruptWhen("sleep "+delay, func() { m.kill("csi") }, append(slices.Clone(rollback), "--token", token)...)
			l.eventually(settleLimit, "the CSI services are back", func() (bool, string) {
				_, stderr, err := m.run("holdfast", "volume", "list")
				return err == nil, stderr
			})
			repeated := i%2 == 0
			if repeated {
				m.withToken(rollback...)
			}
			state := strings.TrimSpace(m.must("cat", m.mount(kind, "")+"/state"))
			if files := strings.Count(m.must("ls", dir), "\n"); files < 201 || state != "first" && (repeated || state != delay) {
				t.Errorf("%s, killed after %s s: %d files, state %q", kind, delay, files, state)
			}
			t.Logf("%s, killed after %s s: state %s", kind, delay, state)
		}
		m.holdfast("volume", "umount", kind)
		m.withToken("volume", "delete", kind)
	}
	for id := range strings.FieldsSeq(strings.Join(regexp.MustCompile(`"id": "\S+"`).FindAllString(m.holdfast("volume", "snapshot", "list",
		"-o", "json"), -1), " ")) {
		if id != `"id":` {
			m.withToken("volume", "snapshot", "delete", strings.Trim(id, `"`))
		}
	}
	l.eventually(settleLimit, "Ceph has no images or subvolumes", func() (bool, string) {
		left := m.must("rbd", "ls", "rbd") + m.ceph("fs", "subvolume", "ls", "cephfs", "csi")
		return strings.TrimSpace(left) == "[]", left
	})
}

// TestBackupsOfSeveralMachines backs up to the S3 gateway of a second cluster. A run happens once, and moves when its machine dies.
func TestBackupsOfSeveralMachines(t *testing.T) {
	l := longLab(t, 4)
	l.grow(3)
	members, other := l.all()[:3], l.m(4)
	m1 := l.m(1)
	other.up("--osds", "1", "--osd-size", "2GiB", "--s3", "--s3-listen", other.address+":7480")
	keys, ca := filepath.Join(l.dir, "s3.env"), filepath.Join(l.dir, "ca.crt")
	user := other.holdfast("bucket", "user", "create", "backup")
	other.holdfast("bucket", "create", "backups")
	l.must(os.WriteFile(keys, []byte(user), 0o600))
	other.must("cp", other.status().S3.CA, ca)
	location := "s3:https://" + other.address + ":7480/backups"
	password := m1.addTarget("cloud", location, "--env-file", keys, "--cacert", ca)

	want := map[string]string{}
	for _, kind := range []string{"rbd", "cephfs"} {
		m1.must("sh", "-c", fillScript+"; head -c 30M /dev/urandom > large", m1.mount(kind, kind))
		want[kind] = m1.describe("/mnt/" + kind)
		m1.holdfast("volume", "umount", kind)
	}
	m1.holdfast("volume", "protect", "cephfs", "--snapshots", "yearly=1", "--backups", "yearly=1")
	l.m(2).awaitBackups("a tested backup", 1, isTested)

	m1.holdfast("volume", "protect", "rbd", "--snapshots", "yearly=1", "--backups", "yearly=1")
	var runner *machine
	l.eventually(settleLimit, "a machine writes the backup", func() (bool, string) {
		for _, m := range members {
			if _, _, err := m.run("timeout", "0.5", "sh", "-c", "until "+resticRuns("backup")+"; do sleep 0.02; done"); err == nil {
				runner = m
				return true, ""
			}
		}
		return false, "restic does not run"
	})
	runner.off()
	survivor := members[runner.number%3]
	survivor.awaitBackups("that another machine has finished", 2, isTested)
	runner.on()
	runner.up()
	for _, m := range members {
		m.awaitNoRemains()
	}
	if list, snapshots := survivor.backups(), survivor.holdfast("volume", "snapshot", "list"); len(list) != 2 ||
		strings.Count(snapshots, "-auto-") != 2 {
		t.Errorf("the backups are %v, and the snapshots\n%s", list, snapshots)
	}
	m1.addTarget("usb", filepath.Join(l.dir, "usb"))
	l.m(2).refused("is on m1: run the command there", "backup", "run", "rbd", "--to", "usb")
	l.m(2).mount("cephfs", "")
	m1.refused("in use on m2", "volume", "rollback", "cephfs", "--to", m1.prints(`cephfs-auto-\w+`, "volume", "snapshot", "list")[0],
		"--dry-run")

	other.prints("does not protect", "backup", "target", "add", "cloud", location, "--env-file", keys, "--cacert", ca, "--password-file",
		password)
	other.holdfast("backup", "restore", "--all")
	for kind, files := range want {
		if got := other.describe(other.mount(kind, "")); got != files {
			t.Errorf("the %s volume has\n%s\ninstead of\n%s", kind, got, files)
		}
	}
}
