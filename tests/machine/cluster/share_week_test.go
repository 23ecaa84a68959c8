package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestSharesOverTheFirstWeek has the chores that follow the first share, up to the loss of the machine.
func TestSharesOverTheFirstWeek(t *testing.T) {
	l := newLab(t, 2)
	nas := l.m(1)
	nas.up("--osds", "1")
	for _, user := range []string{"ann", "joe", "bob"} {
		nas.setSharePassword("add", user, sharePassword)
	}
	for _, check := range []func(nas, laptop *machine){checkGroups, checkShareRollback, checkKilledRollback, checkRestart, checkTotalLoss} {
		check(nas, l.m(2))
	}
}

func checkGroups(nas, laptop *machine) {
	as := func(user string) smbClient { return laptop.smb(nas.address, "photos", user) }
	nas.refused("share group add", "share", "add", "photos", "--smb", "--write", "@family", "--size", "256MiB")
	nas.holdfast("share", "group", "add", "family", "ann")
	nas.prints("username=ann,", "share", "add", "photos", "--smb", "--write", "@family", "--size", "256MiB")
	as("joe").prints("ls", "NT_STATUS_ACCESS_DENIED")
	nas.holdfast("share", "group", "add", "family", "joe")
	as("joe").put("by-joe", "text")
	nas.prints("can write as a member", "share", "grant", "photos", "--read", "joe", "--dry-run")
	nas.refused("share group remove", "share", "revoke", "photos", "joe")
	session := as("joe").stayConnected(nas)
	nas.prints("logged in from "+laptop.address, "share", "user", "password", "joe", "--dry-run")
	nas.holdfast("share", "group", "remove", "family", "joe")
	session("mkdir revoked")
	as("ann").prints("ls revoked", "NT_STATUS_NO_SUCH_FILE")

	nas.prints("last SMB user", "share", "user", "remove", "ann", "--dry-run")
	nas.prints("last SMB user", "share", "group", "remove", "family", "--dry-run")
	nas.asksOnATerminal("y", "share revoke photos @family", func() string { return nas.holdfast("share", "group", "list") })
	nas.holdfast("share", "grant", "photos", "--write", "@family")
	nas.holdfast("share", "grant", "photos", "--read", "bob")
	as("ann").put("by-ann", "text")
	as("bob").prints("get by-ann -; mkdir new", "(?s)text.*NT_STATUS_ACCESS_DENIED")
}

// awaitVersions waits until a file has a number of Previous Versions, and returns their names, the oldest first.
func (c smbClient) awaitVersions(file string, count int) (versions []string) {
	c.on.lab.t.Helper()
	c.on.lab.eventually(settleLimit, file+" has its previous versions", func() (bool, string) {
		out, _ := c.try("", "allinfo "+file)
		versions = nil
		for line := range strings.Lines(out) {
			if strings.HasPrefix(line, "@GMT") {
				versions = append([]string{strings.TrimSpace(line)}, versions...)
			}
		}
		return len(versions) == count, out
	})
	return versions
}

func checkShareRollback(nas, laptop *machine) {
	ann := laptop.smb(nas.address, "photos", "ann")
	ann.prints("mkdir d; ls", `\sd\s`)
	for _, day := range []string{"monday", "tuesday"} {
		ann.put("d/report", day)
		ann.put("d/report:tag", "tag-of-"+day)
		if day == "monday" {
			nas.holdfast("volume", "snapshot", "create", "photos", day)
		}
	}
	ann.prints("get "+ann.awaitVersions("d/report", 1)[0]+"/d/report:tag -", "tag-of-monday")
	nas.holdfast("share", "add", "photos", "--nfs", "--read-only", "--allow", labNetwork)
	session := ann.stayConnected(nas)
	nas.prints(`(?s)disconnects ann@.*\.snap`, "volume", "rollback", "photos", "--to", "monday", "--dry-run")
	nas.withToken("volume", "rollback", "photos", "--to", "monday")
	session("ls")
	ann.prints("get d/report -", "^monday")
	laptop.smb(nas.address, "photos", "bob").prints("mkdir new", "NT_STATUS_ACCESS_DENIED")
	nas.prints(`SMB .*write: @family; read: bob.*\n.*NFS .*read: `+labNetwork, "share", "list")
	nas.holdfast("share", "remove", "photos", "--nfs", "--force")

	nas.holdfast("volume", "snapshot", "create", "photos", "wednesday")
	versions := ann.awaitVersions("d/report", 3)
	ann.prints("get "+versions[1]+"/d/report -; get "+versions[1]+"/d/report:tag -", "(?s)^tuesday.*tag-of-tuesday")
	nas.must("pkill", "-KILL", "-f", "socket=/run/private/earlie[r]")
	ann.awaitText(versions[1]+"/d/report", "tuesday")
	nas.withToken("volume", "snapshot", "delete", "monday")
	ann.awaitVersions("d/report", 2)
}

// awaitText waits until a file exists and has a text.
func (c smbClient) awaitText(file, text string) {
	c.on.lab.t.Helper()
	c.on.lab.eventually(settleLimit, file+" has "+text, func() (bool, string) {
		out, _ := c.try("", "get "+file+" -")
		return strings.HasPrefix(out, text), out
	})
}

func checkKilledRollback(nas, laptop *machine) {
	args := []string{"volume", "rollback", "photos", "--to", "wednesday"}
	token := nas.prints(`--token (\S+)`, append(args, "--dry-run")...)[1]
	j := nas.start("", append([]string{"holdfast"}, append(args, "--token", token)...)...)
	nas.awaitShell("holdfast share list 2>&1 | grep -q paused")
	j.kill()
	nas.holdfast("share", "revoke", "photos", "bob")
	nas.off()
	nas.on()
	nas.up()
	nas.awaitShares("available")
	laptop.smb(nas.address, "photos", "ann").prints("get d/report -", "^monday")
	laptop.smb(nas.address, "photos", "bob").prints("ls", "NT_STATUS_ACCESS_DENIED")
}

func checkRestart(nas, laptop *machine) {
	nas.holdfast("down")
	nas.up()
	if s := nas.status(); hasCheck(s, codes.ShareDown) {
		nas.lab.t.Errorf("after up, the checks are %v", s.Checks)
	}
	laptop.smb(nas.address, "photos", "ann").prints("get d/report -", "^monday")
}

// checkTotalLoss follows the runbook on another machine.
func checkTotalLoss(nas, next *machine) {
	target := filepath.Join(nas.lab.dir, "usb")
	nas.holdfast("share", "grant", "photos", "--read", "bob")
	password := nas.addTarget("usb", target)
	nas.holdfast("backup", "run", "photos", "--to", "usb")
	nas.off()
	next.up("--osds", "1")
	next.holdfast("backup", "target", "add", "usb", target, "--password-file", password)
	next.prints("--shares", "backup", "restore", "--all")
	next.holdfast("backup", "restore", "--all", "--shares", "--dry-run")
	next.prints(`"shares": \[\]`, "share", "list", "-o", "json")
	for range 2 {
		next.prints("share user password ann", "backup", "restore", "--all", "--shares")
	}
	for _, user := range []string{"ann", "bob"} {
		next.setSharePassword("password", user, sharePassword)
	}
	next.prints(`bob\s+20003\s+-\s+photos`, "share", "user", "list")
	next.smb(next.address, "photos", "bob").prints("get d/report -; mkdir new", "(?s)^monday.*NT_STATUS_ACCESS_DENIED")
	next.must("install", "-m", "600", "/dev/null", next.mount("photos", "")+"/key")
	next.smb(next.address, "photos", "ann").canChange("key")
}

// TestReleasedSharesAreKept stores files through the first version that had shares.
func TestReleasedSharesAreKept(t *testing.T) {
	l := longLab(t, 2)
	nas, g := l.m(1), l.m(2).bootGuest()
	nas.useRelease(released.Fifth)
	nas.up("--osds", "1")
	nas.setSharePassword("add", "ann", sharePassword)
	printed := nas.holdfast("share", "add", "photos", "--smb", "--write", "ann", "--size", "64MiB")
	g.mountAsPrinted(printed)
	const names, list = `'a:b' 'why?' '"<>|*' 'dot.' '：？' 사진`, `cd /mnt/photos; ls; grep -r . | sort`
	before := g.must(`cd /mnt/photos; for name in ` + names + `; do echo "$name" > "$name"; done; ` + list)
	g.must("umount /mnt/photos")
	nas.holdfast("volume", "snapshot", "create", "photos", "monday")
	nas.holdfast("share", "add", "media", "--nfs", "--allow", labNetwork, "--size", "64MiB")
	users := nas.holdfast("share", "user", "list", "-o", "json")

	nas.holdfast("down", "--force")
	nas.install(l.programs)
	nas.up()
	g.mountAsPrinted(printed)
	if after := g.must(list); after != before || nas.holdfast("share", "user", "list", "-o", "json") != users {
		t.Errorf("the users have changed, or the files from\n%s\nto\n%s", before, after)
	}
	ann := nas.smb(nas.address, "photos", "ann")
	ann.prints("get "+ann.awaitVersions("사진", 1)[0]+"/a\uf022b -", "^a:b")
	if shares := nas.awaitShares("available").Shares; len(shares) != 2 {
		t.Errorf("the shares are %+v", shares)
	}
	nas.prints("share prepare photos", "share", "list")
}
