package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestBackupsWithOptionsAndCommands follows one rule through commands that work, fail and are killed, and through restores.
func TestBackupsWithOptionsAndCommands(t *testing.T) {
	l := longLab(t, 1)
	m, nas := l.m(1), filepath.Join(l.dir, "nas")
	m.up("--osds", "1", "--osd-size", "2GiB")
	m.must("sh", "-c", `cd "$0"; mkdir cache docs; touch cache/x docs/a.tmp docs/tax.pdf; echo latin > "$(printf 'm\374ll')"`,
		m.mount("data", "rbd"))
	password := m.addTarget("nas", nas)
	m.addTarget("drawer", filepath.Join(l.dir, "drawer"))
	protect := func(flags ...string) []string { return append([]string{"volume", "protect", "data"}, flags...) }
	m.refused("has no time of day", protect("--backups", "hourly=1", "--to", "nas", "--at", "02:30")...)
	m.refused("not at its mount point", protect("--exclude", "/mnt/data/cache")...)
	m.holdfast(protect("--backups", "yearly=3", "--to", "nas", "--at", "02:30", "--exclude", "/cache", "--exclude", "*.tmp",
		"--bandwidth-limit", "1MiB/s", "--before", "echo s3cret > /mnt/data/dump", "--after", "rm /mnt/data/dump")...)
	m.awaitBackups("a tested backup", 1, isTested)
	if got := m.holdfast("backup", "files", "data", "-o", "name") + m.holdfast("backup", "files", "data", "docs", "-o", "name"); got !=
		"/docs/\n/dump\n/lost+found/\n/m\\xfcll\n/docs/tax.pdf\n" {
		t.Errorf("the backup has\n%s", got)
	}
	m.must("test", "!", "-e", "/mnt/data/dump")
	shared := m.must("restic", "--no-cache", "-r", nas, "-p", password, "snapshots", "--json") + m.holdfast("backup", "status", "-o", "json") +
		m.must("sh", "-c", `rados -p .holdfast -N protect get volume/rbd/data - && cat "$0"/log/holdfastd.log`, m.dir)
	if strings.Contains(shared, "s3cret") || !strings.Contains(m.holdfast(protect("-o", "json")...), "s3cret") {
		t.Errorf("the command must be shown only by `volume protect`:\n%s", shared)
	}
	m.holdfast("backup", "restore", "data", "--path", "m\xfcll", "--into", "/mnt/f\xfcr")
	m.must("cmp", "/mnt/f\xfcr/m\xfcll", "/mnt/data/m\xfcll")

	for _, when := range []string{"before", "after"} {
		m.holdfast(protect("--before", "true", "--after", "touch /mnt/after", "--"+when, "touch /mnt/"+when+"; exit 7")...)
		m.refused("has failed with exit status 7", "backup", "run", "data")
		m.must("rm", "/mnt/after")
		if s := m.status(); !hasCheck(s, codes.BackupFailed) || len(m.backups()) != 1 {
			t.Errorf("after a failure %s the snapshot, the checks are %+v", when, s.Checks)
		}
	}
	m.holdfast(protect("--before", "", "--after", "")...)
	m.awaitBackups("the repeated backup", 1, isTested)
	m.holdfast(protect("--before", "touch /mnt/waiting; exec sleep 600", "--after", "touch /mnt/after")...)
	m.interruptWhen("test -e /mnt/waiting", func() { m.kill("supervisor"); m.up() }, "backup", "run", "data")
	m.awaitShell("test -e /mnt/after")
	m.holdfast(protect("--before", "true")...)

	older := m.backUp("data").ID
	m.must("rm", "/mnt/data/docs/tax.pdf")
	m.backUp("data", "--to", "drawer")
	m.refused("--id "+older[:8], "backup", "restore", "data", "--path", "docs/tax.pdf", "--into", "/mnt/found", "--dry-run")
	if found := m.holdfast("backup", "find", "data", "TAX.*", "-o", "name"); !strings.HasPrefix(found, older[:8]) {
		t.Errorf("these backups have the file: %s", found)
	}
	m.holdfast("volume", "umount", "data")
	m.withToken("volume", "delete", "data")
	m.prints("set them again", "backup", "restore", "data")
	m.prints("gets no schedule", "backup", "restore", "data", "--as", "copy")
	m.awaitBackups("the restored rule", 2, func(p statusapi.Protected) bool {
		if p.Target == "drawer" { // it has only the backup of the deleted volume
			return p.LastBackup.IsZero() && !p.EarlierBackup.IsZero()
		}
		o := p.Options
		return isTested(p) && p.Target == "nas" && o != nil && o.At == "02:30" && o.BandwidthLimit == 1<<20 && o.CommandsOn == "" &&
			slices.Equal(o.Exclude, []string{"/cache", "*.tmp"})
	})
	m.awaitShell(`test -z "$(ls "$0"/backup-commands)"`)
}

// TestBackupsFollowChangedRules changes the rules of volumes that wait behind another one, in a scheduled round and in one by hand.
func TestBackupsFollowChangedRules(t *testing.T) {
	l := longLab(t, 1)
	m := l.m(1)
	m.up("--osds", "1", "--osd-size", "2GiB")
	m.addTarget("cloud", filepath.Join(l.dir, "cloud"))
	m.addTarget("nas", filepath.Join(l.dir, "nas"))
	protect := func(volume string, flags ...string) {
		m.holdfast(append([]string{"volume", "protect", volume, "--yes"}, flags...)...)
	}
	schedule := func(volume string, flags ...string) {
		protect(volume, append(flags, "--backups", "yearly=2", "--to", "cloud")...)
	}
	hold := func(name string) string {
		return "touch /mnt/" + name + ".runs; until [ -e /mnt/" + name + ".go ]; do sleep 0.2; done"
	}
	changeRules := func() {
		protect("stopped", "--backups", "none")
		protect("moved", "--to", "nas")
		m.must("touch", "/mnt/first.go", "/mnt/large.go")
	}
	check := func(round string) {
		m.awaitBackups("the end of the round "+round, 3, isTested)
		if former := append(m.backups("stopped"), m.backups("moved", "--from", "cloud")...); len(former) > 0 {
			t.Errorf("the round %s has followed the former rules: %v", round, former)
		}
	}
	for _, volume := range []string{"first", "large", "moved", "stopped"} {
		m.holdfast("volume", "create", volume, "--size", "32MiB")
	}
	schedule("first", "--before", hold("first"))
	m.awaitShell("test -e /mnt/first.runs") // the others get their rules meanwhile, so that they are in one round
	schedule("large", "--before", hold("large"))
	schedule("moved")
	schedule("stopped")
	m.must("touch", "/mnt/first.go")
	m.awaitShell("test -e /mnt/large.runs")
	changeRules()
	check("on schedule")

	m.must("sh", "-c", "rm /mnt/first.* /mnt/large.*")
	blocker := m.start("", "holdfast", "backup", "run", "first") // it keeps the schedule from using the target
	m.awaitShell("test -e /mnt/first.runs")
	schedule("moved")
	schedule("stopped")
	round := m.start("", "sh", "-c", "exec holdfast backup run 2>/mnt/round.log")
	m.awaitShell("grep -q waiting /mnt/round.log")
	changeRules()
	_, _, blocked := blocker.wait()
	_, _, err := round.wait()
	l.must(errors.Join(blocked, err))
	check("by hand")
	if list := m.backups("moved", "--from", "nas"); len(list) != 2 {
		t.Errorf("the new target has %d backups of the volume, want one of each round", len(list))
	}
}

// TestBackupsOnARESTServer uses a server that refuses deletions.
func TestBackupsOnARESTServer(t *testing.T) {
	l := longLab(t, 1)
	m, login := l.m(1), filepath.Join(l.dir, "rest.env")
	m.up("--osds", "1", "--osd-size", "2GiB")
	const password, location = "p@ss/word #1", "rest:http://127.0.0.1:8000/holdfast"
	m.start("", "rclone", "serve", "restic", "--config=", "--append-only", "--addr=127.0.0.1:8000", "--user=nas", "--pass="+password,
		filepath.Join(l.dir, "rest"))
	m.awaitShell("curl -s --noproxy '*' -o /dev/null http://127.0.0.1:8000/")
	m.refused("refuses access", "backup", "target", "add", "rest", location)
	m.refused("must not contain the login", "backup", "target", "add", "rest", "rest:http://nas:password@127.0.0.1:8000/")
	l.must(os.WriteFile(login, []byte("\ufeffRESTIC_REST_USERNAME=nas\r\nexport RESTIC_REST_PASSWORD='"+password+"'\r\n"), 0o600))
	m.addTarget("rest", location, "--env-file", login)
	m.must("touch", m.mount("data", "cephfs")+"/precious")
	m.prints("is append-only", "backup", "run", "data")
	first := m.prints(`(?m)^([0-9a-f]{8}) .* 1 +0 ?B +rest`, "backup", "list")[1]
	m.refused("is append-only", "backup", "delete", first, "--token", m.prints(`--token (\S+)`, "backup", "delete", first, "--dry-run")[1])
	m.awaitBackups("the backup that remains", 1, func(p statusapi.Protected) bool { return p.AppendOnly && !p.LastBackup.IsZero() })
	m.must("rm", "/mnt/data/precious")
	m.prints("volume data is empty, although an earlier backup", "backup", "run", "data")
	m.holdfast("backup", "test", "--full")
	m.holdfast("backup", "restore", "data", "--id", first, "--as", "copy")
	m.must("test", "-e", m.mount("copy", "")+"/precious")
}

// TestBackupsOfAnOlderMember runs the last released version and this one in one cluster, on one repository.
func TestBackupsOfAnOlderMember(t *testing.T) {
	l := longLab(t, 2)
	m1, m2, nas := l.m(1), l.m(2), filepath.Join(l.dir, "nas")
	m1.useRelease(released.Latest)
	m2.useRelease(released.Latest)
	l.grow(2)
	m1.upgradeHoldfast()
	password := m1.addTarget("nas", "sftp:backup@nas:"+nas, "--option", "sftp.command=/usr/lib/openssh/sftp-server")
	m2.must("sh", "-c", fillScript, m2.mount("data", "rbd"))

	m2.backUp("data")
	other := m1.start("", "sh", "-c", `sleep 600 | restic --no-cache -r "$0" -p "$1" backup --stdin`, nas, password)
	m1.awaitShell("ls " + nas + "/locks/* >/dev/null 2>&1")
	m2.must("sh", "-c", "echo later > /mnt/data/later; sync /mnt/data/later")
	m1.backUp("data")
	m1.must("restic", "--no-cache", "-r", nas, "-p", password, "restore", "latest", "--tag", "volume=data,complete", "--target", "/mnt/alone")
	m1.must("cat", "/mnt/alone/data/later")
	other.kill()
	_, _, _ = other.wait() // it was killed
	m1.must("restic", "--no-cache", "-r", nas, "-p", password, "unlock", "--remove-all")
	m2.backUp("data")
	m1.backUp("data")
	m1.awaitNoRemains()
	for _, m := range l.all() {
		m.holdfast("backup", "test", "--full")
		if len(m.backups()) != 4 {
			t.Errorf("%s lists %d of 4 backups", m.name, len(m.backups()))
		}
	}
	m2.holdfast("backup", "restore", "data", "--as", "copy")
	if got, want := m2.describe(m2.mount("copy", "")), m2.describe("/mnt/data"); got != want {
		t.Errorf("the older version restores\n%s\ninstead of\n%s", got, want)
	}

	m2.upgradeHoldfast()
	m1.awaitSettled(2, 2, 0)
	m2.holdfast("volume", "protect", "data", "--exclude", "/cache", "--before", "true")
	m1.refused("have commands on m2", "backup", "run", "data")
	m2.backUp("data")
	if saved := m2.backUp("data"); saved.ReadAll != "" {
		t.Errorf("after the upgrade, all files were read: %s", saved.ReadAll)
	}
}
