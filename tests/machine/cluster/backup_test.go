package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// fillScript creates files with every kind of metadata that a backup must keep.
const fillScript = `set -e; cd "$0"; mkdir -p docs/사진 empty
head -c 3000000 /dev/urandom > docs/tax.pdf; echo 안녕 > "docs/사진/여름 휴가 [1].txt"; : > zero; truncate -s 5M sparse
ln docs/tax.pdf hard; ln -s docs/missing dangling; mkfifo pipe
chown 1234:5678 docs/tax.pdf .; chown -h 77:77 dangling; chmod 4751 zero; chmod 2770 docs; chmod 750 .
setfattr -n user.origin -v scanner docs/tax.pdf
setfacl -m u:4321:r docs/tax.pdf; setfacl -d -m g:99:rx empty
touch -d '2001-02-03 04:05:06' docs/tax.pdf empty docs`

// describeScript prints the content and the metadata of all files.
const describeScript = `set -e; cd "$0"; export LC_ALL=C
all() { find . -name lost+found -prune -o "$@"; }
all -printf '%p %y %m %U %G %l\n' | sort; all -type f -printf '%p %s %n %Ts\n' | sort; stat -c '%n %Y' empty docs
all -type f -print0 | sort -z | xargs -0 sha256sum
getfattr -d -m '^(user|system\.posix)' -e hex docs/tax.pdf empty`

func (m *machine) describe(dir string) string { return m.must("sh", "-c", describeScript, dir) }

// addTarget adds a target with a new repository, and returns a file with its password.
func (m *machine) addTarget(name, location string, args ...string) string {
	m.lab.t.Helper()
	password := m.prints(`password +(\S+)\n`, append([]string{"backup", "target", "add", name, location}, args...)...)[1]
	file := filepath.Join(m.lab.dir, name+".password")
	m.lab.must(os.WriteFile(file, []byte(password+"\r\n"), 0o600))
	return file
}

// awaitBackups waits until the status has this many entries for backups, and all satisfy the condition.
func (m *machine) awaitBackups(what string, n int, holds func(statusapi.Protected) bool) {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, m.name+" reports "+what, func() (bool, string) {
		var list []statusapi.Protected
		stdout, stderr, _ := m.run("holdfast", "backup", "status", "-o", "json")
		_ = json.Unmarshal([]byte(stdout), &list) // no output means no entries
		return len(list) == n && !slices.ContainsFunc(list, func(p statusapi.Protected) bool { return !holds(p) }), stdout + stderr
	})
}

func isTested(p statusapi.Protected) bool {
	return !p.LastTest.IsZero() && p.Error+p.TestError+p.SnapshotError+p.RunningOn == "" && !p.Late
}

func (m *machine) backups(args ...string) (list []struct{ Scheduled bool }) {
	m.lab.t.Helper()
	m.lab.must(json.Unmarshal([]byte(m.holdfast(append([]string{"backup", "list", "-o", "json"}, args...)...)), &list))
	return list
}

// withToken runs a command with the token that its dry run prints, and returns its output.
func (m *machine) withToken(args ...string) string {
	m.lab.t.Helper()
	token := m.prints(`--token (\S+)`, append(slices.Clone(args), "--dry-run")...)[1]
	return m.holdfast(append(slices.Clone(args), "--token", token)...)
}

// awaitNoRemains waits until no temporary volume, snapshot or mount of a backup exists, apart from the snapshots that the status lists.
func (m *machine) awaitNoRemains() {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, "nothing is left of the backups on "+m.name, func() (bool, string) {
		all, _, err := m.run("sh", "-c", `holdfast volume list && holdfast volume snapshot list && cat /proc/mounts &&
			{ find "$0"/backup-work/mounts -mindepth 1 -maxdepth 1 || true; }`, m.dir)
		var list []statusapi.Protected
		status, _, _ := m.run("holdfast", "backup", "status", "-o", "json")
		_ = json.Unmarshal([]byte(status), &list) // no output means no entries
		for _, p := range list {
			if p.KeptSnapshot != "" {
				all = strings.ReplaceAll(all, p.KeptSnapshot, "kept")
			}
		}
		return err == nil && !strings.Contains(all, "holdfast-backup-") && !strings.Contains(all, "/backup-work/mounts/"), all
	})
}

func reports(s statusapi.Status, code codes.Code, text string) bool {
	return slices.ContainsFunc(s.Checks, func(c health.Check) bool { return c.Code == string(code) && strings.Contains(c.Message, text) })
}

// TestBackupsComeBack wipes a cluster with volumes of all kinds, and restores them in a new one.
func TestBackupsComeBack(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	m, usb := l.m(1), filepath.Join(l.dir, "usb")
	m.up("--osds", "1", "--osd-size", "3GiB")
	volumes := map[string][]string{
		"data": {"--size", "320MiB", "--fs", "xfs"}, "shared": {"--size", "64MiB", "--type", "cephfs"},
		"secret": {"--size", "64MiB", "--fs", "ext4", "--parameter", "encrypted=true"},
	}
	want := map[string]string{}
	for name, args := range volumes {
		m.holdfast(append([]string{"volume", "create", name}, args...)...)
		m.must("sh", "-c", fillScript, m.mount(name, ""))
		want[name] = m.describe("/mnt/" + name)
	}
	m.holdfast("volume", "create", "raw", "--size", "32MiB", "--block")
	m.must("dd", "if=/dev/urandom", "of="+m.mount("raw", "", "--block"), "bs=1M", "seek=9", "count=3", "conv=notrunc,fsync")
	raw := m.must("sha256sum", "/mnt/raw")
	m.holdfast("volume", "create", "unused", "--size", "64MiB")

	m.refused("there is no backup target", "volume", "protect", "data", "--backups", "daily=7")
	password := m.addTarget("usb", usb)
	m.refused("the limit is 80", "volume", "protect", "data", "--snapshots", "hourly=100")
	names := []string{"data", "shared", "secret", "raw", "unused"}
	for _, name := range names {
		m.holdfast("volume", "protect", name, "--snapshots", "yearly=2", "--backups", "monthly=3,yearly=2")
	}
	m.awaitBackups("tested backups", len(names), func(p statusapi.Protected) bool { return isTested(p) && !p.LastSnapshot.IsZero() })
	m.awaitNoRemains()
	m.prints(`(?s)deletes 1 snapshot that.*deletes 1 backup on target usb that`,
		"volume", "protect", "data", "--snapshots", "hourly=1", "--backups", "hourly=1", "--dry-run")
	m.refused("add --yes", "volume", "protect", "data", "--snapshots", "hourly=1")
	m.prints(`(?m)shared +usb +5 +5 `, "backup", "run", "shared") // no file is read again
	// The age of the other backups depends on how fast the machine is.
	m.prints(`data to usb: ok; last backup .* ago`, "status")
	m.prints(`shared to usb: ok; last backup a moment ago`, "status")
	m.must("restic", "--no-cache", "-r", usb, "-p", password, "restore", "latest", "--tag", "volume=data,complete", "--target", "/mnt/alone")
	if got := m.describe("/mnt/alone/data"); got != want["data"] {
		t.Errorf("restic alone restores\n%s\ninstead of\n%s", got, want["data"])
	}
	m.holdfast("backup", "restore", "shared", "--path", "docs/사진/여름 휴가 [1].txt", "--into", "/mnt/found")
	m.must("cmp", "/mnt/found/여름 휴가 [1].txt", "/mnt/shared/docs/사진/여름 휴가 [1].txt")
	m.refused("overwrites nothing", "backup", "restore", "data")
	m.refused("no backup matches", "backup", "restore", "data", "--as", "old", "--at", "2020-01-01")
	for name := range volumes {
		checkRollback(m, name, want[name])
	}
	m.awaitBackups("the rules after the rollbacks", len(names), isTested)
	if secret, _ := os.ReadFile(password); strings.Contains(m.must("sh", "-c", `cat "$0"/log/*`, m.dir), strings.TrimSpace(string(secret))) {
		t.Error("a log has the password")
	}

	m.prints("backup target password usb", "down", "--wipe", "--dry-run")
	m.holdfast("keys", "confirm")
	if _, stderr, err := m.run("holdfast", "down", "--wipe", "--dry-run"); err != nil || strings.Contains(stderr, "password") {
		t.Errorf("a wipe with saved passwords: %v\n%s", err, stderr)
	}
	m.holdfast("down", "--wipe", "--yes", "--force")
	m.up("--osds", "1", "--osd-size", "3GiB")
	m.refused("give its password", "backup", "target", "add", "usb", usb)
	m.refused("there is no repository", "backup", "target", "add", "usb", usb+"-typo", "--password-file", password)
	m.prints("it has 6 backups", "backup", "target", "add", "usb", usb, "--password-file", password)
	m.holdfast("backup", "restore", "--all")
	m.prints("volume data exists, and was left unchanged", "backup", "restore", "--all")
	for name := range volumes {
		if got := m.describe(m.mount(name, "")); got != want[name] {
			t.Errorf("volume %s has\n%s\ninstead of\n%s", name, got, want[name])
		}
	}
	if got := m.must("sha256sum", m.mount("raw", "", "--block")); got != raw {
		t.Error("the raw volume differs")
	}
	m.prints(`"encrypted": "true"`, "volume", "show", "secret", "-o", "json")
	if got := m.must("stat", "-f", "-c", "%T", "/mnt/data", "/mnt/secret"); got != "xfs\next2/ext3\n" {
		t.Errorf("the file systems are %q", got)
	}
	m.awaitBackups("the restored rules", len(names), func(p statusapi.Protected) bool { return p.Backups == "monthly=3,yearly=2" })
}

// checkRollback deletes files of a mounted volume, rolls it back, and undoes that.
func checkRollback(m *machine, name, want string) {
	m.lab.t.Helper()
	snapshot := m.prints(name+`-auto-\w+`, "volume", "snapshot", "list", name)[0]
	m.must("sh", "-c", `rm "$0"/zero "$0"/hard; echo later > "$0"/later`, "/mnt/"+name)
	m.refused("is mounted at", "volume", "rollback", name, "--to", snapshot, "--dry-run")
	m.holdfast("volume", "umount", name)
	saved := regexp.MustCompile(name + `-before-rollback-\w+`).FindString(m.withToken("volume", "rollback", name, "--to", snapshot))
	if got := m.describe(m.mount(name, "")); got != want {
		m.lab.t.Errorf("after the rollback, volume %s has\n%s\ninstead of\n%s", name, got, want)
	}
	m.holdfast("volume", "umount", name)
	m.prints(snapshot, "volume", "snapshot", "list", name)
	m.withToken("volume", "rollback", name, "--to", saved)
	m.must("cat", m.mount(name, "")+"/later")
}
