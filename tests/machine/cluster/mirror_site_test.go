package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// firm has an encrypted volume and a share in its office, and their copies at home.
type firm struct{ office, home, rebuilt *machine }

// TestMirrorsMoveASite follows the runbook after a fire, and then lets the old office return from an outage.
func TestMirrorsMoveASite(t *testing.T) {
	l := newLab(t, 3)
	f := firm{l.m(1), l.m(2), l.m(3)}
	f.work()

	start := time.Now()
	f.office.off()
	f.home.holdfast("mirror", "promote", "--all", "--force", "--yes")
	t.Logf("the failover took %s", time.Since(start).Round(time.Second))
	f.home.awaitCheck(codes.BackupFailed, true)
	for _, volume := range []string{"books", "team"} {
		f.home.holdfast("volume", "protect", volume, "--to", "usb")
	}
	f.home.continueWork("at the office", "at home")

	f.rebuilt.up("--osds", "1")
	f.rebuilt.linkTo(f.home, "--replace")
	f.rebuilt.holdfast("backup", "target", "add", "usb", f.rebuilt.home+"/usb")
	f.rebuilt.awaitUsableCopies()
	f.rebuilt.refused("mirror release", "mirror", "promote", "--all", "--yes")
	f.home.holdfast("mirror", "release", "--all", "--yes")
	f.rebuilt.holdfast("mirror", "promote", "--all", "--to", "usb", "--yes")
	f.rebuilt.continueWork("at home", "back")
	f.replaceRunningOffice()
}

// linkTo connects to a cluster that invites. Both sides send their keys and passwords.
func (m *machine) linkTo(other *machine, flags ...string) {
	var invitation struct{ Token string }
	shared := []string{"--space", "1GiB", "--send-keys", "--send-passwords"}
	m.lab.must(json.Unmarshal([]byte(other.holdfast(slices.Concat([]string{"mirror", "invite", "office", "-o", "json"}, shared, flags)...)),
		&invitation))
	_, _, err := m.runInput(invitation.Token, append([]string{"holdfast", "mirror", "connect", "home"}, shared...)...)
	m.lab.must(err)
}

func (f firm) work() {
	for _, m := range []*machine{f.office, f.home} {
		m.up("--osds", "1")
		m.holdfast("backup", "target", "add", "usb", m.home+"/usb")
	}
	f.home.refused("can store only", "mirror", "invite", "office", "--space", "1PB")
	f.office.linkTo(f.home)
	for _, user := range []string{"gone", "ann"} { // ann's ID is not the first one
		f.office.setSharePassword("add", user, sharePassword)
	}
	f.office.holdfast("share", "group", "add", "staff", "ann")
	f.office.holdfast("share", "add", "team", "--smb", "--write", "@staff", "--size", "64MiB")
	f.office.holdfast("volume", "create", "books", "--size", "64MiB", "--parameter", "encrypted=true")
	f.office.holdfast("volume", "mount", "books", "/mnt/books")
	f.office.must("sh", "-c", "printf 'at the office' > /mnt/books/ledger")
	f.office.awaitShares("available")
	f.office.smb(f.office.address, "team", "ann").put("letter", "at the office")
	for _, volume := range []string{"books", "team"} {
		f.office.holdfast("volume", "protect", volume, "--snapshots", "hourly=4", "--backups", "daily=3", "--mirror", "home")
		f.office.holdfast("mirror", "run", volume)
	}
	f.home.awaitUsableCopies()
}

func (m *machine) awaitUsableCopies() {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, m.name+" has two complete copies that need no passphrase", func() (bool, string) {
		all := m.status().Mirrors
		isUnusable := func(c statusapi.Mirror) bool { return c.Complete.IsZero() || c.Locked }
		return len(all) == 2 && !slices.ContainsFunc(all, isUnusable), fmt.Sprintf("%+v", all)
	})
}

// continueWork reads and changes both files, and waits for a scheduled snapshot and backup of each volume.
func (m *machine) continueWork(before, after string) {
	m.lab.t.Helper()
	if got := m.must("cat", "/mnt/books/ledger"); got != before {
		m.lab.t.Fatalf("the ledger on %s has %q", m, got)
	}
	m.must("sh", "-c", `printf "$0" > /mnt/books/ledger`, after)
	ann := m.smb(m.address, "team", "ann")
	ann.awaitFile("letter", before)
	ann.put("letter", after)
	if users := m.holdfast("share", "user", "list", "-o", "json"); !strings.Contains(users, "20002") || strings.Contains(users, "gone") {
		m.lab.t.Errorf("the users on %s: %s", m, users)
	}
	m.awaitBackups("snapshots and backups of both volumes", 2, func(p statusapi.Protected) bool {
		return p.Snapshots == "hourly=4" && p.Backups == "daily=3" && !p.LastSnapshot.IsZero() && !p.LastBackup.IsZero() && p.Error == ""
	})
	m.awaitCheck(codes.MirrorReleased, false)
}

// replaceRunningOffice promotes the copies at home while a program at the office has a file open.
func (f firm) replaceRunningOffice() {
	office, t := f.rebuilt, f.rebuilt.lab.t
	office.start("", "sh", "-c", "exec 3>> /mnt/books/log; while echo line >&3 && sync /mnt/books/log; do sleep 1; done; touch /run/refused")
	office.holdfast("mirror", "run", "team")
	office.holdfast("mirror", "run", "books")
	f.home.holdfast("mirror", "promote", "--all", "--force", "--to", "usb", "--yes")
	office.awaitShell("test -e /run/refused")
	office.awaitMirrorStatus(`"replaced": "here"`)
	f.home.awaitMirrorStatus(`"replaced": "peer"`)
	office.awaitShell("! holdfast share list | grep -q team")
	office.refused("was replaced", "volume", "mount", "team", "/mnt/team")
	if status := office.holdfast("mirror", "status", "-o", "json"); strings.Contains(status, `"role": "copy"`) {
		t.Fatalf("a volume receives without its administrator's consent: %s", status)
	}

	// The office keeps its share. Home was promoted with force, so the office's word does not stop it.
	office.holdfast("mirror", "promote", "team", "--force", "--yes")
	office.smb(office.address, "team", "ann").put("letter", "kept")
	f.home.awaitMirrorStatus(`"replaced": "here"`)
	f.home.smb(f.home.address, "team", "ann").awaitFile("letter", "back")

	office.awaitShell("! grep -q /mnt/books /proc/mounts")
	office.holdfast("mirror", "demote", "--all", "--yes")
	f.home.holdfast("mirror", "run", "books")
	office.holdfast("backup", "run", "books") // of the copy

	// A mount point that home does not accept survives a round trip.
	f.home.holdfast("mirror", "release", "books", "--yes")
	office.holdfast("mirror", "promote", "books", "--yes")
	office.holdfast("volume", "unmount", "books")
	office.holdfast("volume", "mount", "books", "/run/books")
	for _, move := range [][2]*machine{{office, f.home}, {f.home, office}} {
		move[0].holdfast("mirror", "release", "books", "--yes")
		move[1].holdfast("mirror", "promote", "books", "--yes")
	}
	if got := office.must("cat", "/run/books/ledger"); got != "back" {
		t.Errorf("after a round trip, the ledger has %q", got)
	}
}
