package cluster

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

func TestSharesOverSMB(t *testing.T) {
	l := newLab(t, 2)
	nas, laptop := l.m(1), l.m(2)
	nas.up("--osds", "1")
	for _, user := range []string{"ann", "bob", "eve"} {
		nas.setSharePassword("add", user, sharePassword)
	}
	nas.prints(`\\\\10\.77\.0\.1\\photos\n.*smb://10\.77\.0\.1/photos`,
		"share", "add", "photos", "--smb", "--write", "ann", "--read", "bob", "--size", "1GiB")
	laptop.smb(nas.address, "photos", "ann").put("kept", "first-file")
	for _, check := range []func(nas, laptop *machine){
		checkSMBFiles, checkSMBProtocol, checkSMBAccess, checkShareRefusals, checkTimeMachine, checkShareBackup, checkSMBFaults,
		checkSMBSyncs, checkShareSecrets, checkOtherSamba, checkShareRemoval,
	} {
		check(nas, laptop)
	}
}

func checkSMBFiles(nas, laptop *machine) {
	ann, bob := laptop.smb(nas.address, "photos", "ann"), laptop.smb(nas.address, "photos", "bob")
	ann.put("가족 Trip.txt", "first-text")
	ann.put("deleted", "deleted-text")
	ann.prints("mkdir gone; mkdir emptied; ls", "emptied")
	ann.put("gone/file", "deleted-text")
	ann.put("emptied/file", "deleted-text")
	nas.holdfast("volume", "snapshot", "create", "photos", "monday")
	ann.prints("del emptied/file; deltree gone; ls gone", "NT_STATUS_NO_SUCH_FILE")
	nas.lab.eventually(settleLimit, "the snapshot is a previous version", func() (bool, string) {
		out, _ := bob.try("", "allinfo kept")
		return strings.Contains(out, "@GMT"), out
	})
	ann.put("가족 TRIP.TXT", "second-text")
	ann.prints("del deleted; ls deleted", "NT_STATUS_NO_SUCH_FILE")
	bob.prints(`get "가족 Trip.txt" -`, "second-text")
	version := bob.prints(`allinfo "가족 Trip.txt"`, `@GMT\S+`)
	bob.prints(`get "`+version+`/가족 Trip.txt" -`, "first-text")
	bob.prints(`get `+version+`/deleted -`, "deleted-text")
	bob.prints(`get `+version+`/emptied/file -`, "deleted-text")
	// Samba 4.17 cannot open the files of a deleted folder by their version. TestShares does that with the image's Samba.
	bob.prints(`ls `+version+`/gone/*`, `file\s+\w+\s+12\s`)
	bob.prints(`get .snap/`+bob.prints("ls .snap/*", `_hf-\w+`)+`/gone/file -`, "deleted-text")
	ann.prints("mkdir gone; get "+version+"/gone/file -; rmdir gone", "deleted-text") // the remedy that the share's limits name
	ann.prints("ls", `\s1048576\sblocks`)
	nas.holdfast("volume", "expand", "photos", "2GiB")
	ann.prints("ls", `\s2097152\sblocks`)
	nas.must("ln", "-s", "/etc/passwd", nas.mount("photos", "")+"/outside")
	ann.prints("get outside -", "NT_STATUS_")
	nas.holdfast("volume", "umount", "photos")
}

// checkSMBProtocol omits smb2.connect, which expects a response to an encrypted request after a logoff. checkFreeSpace
// tests leases, which only Time Machine gets.
func checkSMBProtocol(nas, laptop *machine) {
	stdout, _, err := laptop.run(laptop.smb(nas.address, "photos", "ann").args("smbtorture", "--basedir=/run",
		"smb2.ioctl.copy_chunk_multi", "smb2.read.eof", "smb2.rw.rw1", "smb2.mkdir", "smb2.dir.find", "smb2.rename.simple",
		"smb2.lock.rw-exclusive", "smb2.streams.io", "smb2.sharemode.access-sharemode", "smb2.notify.file")...)
	if err != nil || strings.Count(stdout, "\nsuccess: ") != 10 {
		nas.lab.t.Errorf("smbtorture: %v\n%s", err, stdout)
	}
}

func checkSMBAccess(nas, laptop *machine) {
	t := nas.lab.t
	as := func(user string) smbClient { return laptop.smb(nas.address, "photos", user) }
	as("bob").prints("mkdir new", "NT_STATUS_ACCESS_DENIED")
	as("eve").prints("ls", "NT_STATUS_ACCESS_DENIED")
	as("root").prints("ls", "NT_STATUS_LOGON_FAILURE")
	smbClient{laptop, as("").path, "", ""}.prints("ls", "NT_STATUS_ACCESS_DENIED")
	for user, want := range map[string]bool{"ann": true, "eve": false} {
		if list := laptop.must(as(user).args("smbclient", "--list", nas.address)...); strings.Contains(list, "photos") != want {
			t.Errorf("%s sees these shares:\n%s", user, list)
		}
	}
	untouched := as("ann").stayConnected(nas)
	nas.refused("--force", "share", "remove", "photos")
	for _, revoke := range []func(){
		func() { nas.holdfast("share", "add", "photos", "--smb", "--write", "ann", "--read", "bob,eve") },
		func() { nas.setSharePassword("password", "eve", "다른 비밀번호입니다") },
		func() { nas.holdfast("share", "user", "remove", "eve") },
	} {
		nas.setSharePassword("password", "eve", sharePassword)
		nas.holdfast("share", "add", "photos", "--smb", "--write", "ann,eve", "--read", "bob")
		as("eve").put("가족 Trip.txt", "a file of another user")
		session := as("eve").stayConnected(nas)
		revoke()
		session("mkdir revoked")
		as("eve").prints("mkdir revoked", "NT_STATUS_(ACCESS_DENIED|LOGON_FAILURE)")
		as("bob").prints("ls revoked", "NT_STATUS_NO_SUCH_FILE")
	}
	if out := untouched("get kept -"); !strings.Contains(out, "first-file") {
		t.Errorf("the changes have disconnected another user: %s", out)
	}
}

func checkShareRefusals(nas, _ *machine) {
	nas.holdfast("volume", "create", "disk", "--size", "64MiB")
	nas.refused("--volume", "share", "add", "disk", "--smb", "--write", "ann", "--size", "1GiB")
	nas.refused("--size", "share", "add", "new", "--smb", "--write", "ann")
	nas.refused("share user add", "share", "add", "new", "--smb", "--write", "eve", "--size", "1GiB")
	nas.refused("--read-only", "share", "add", "photos", "--nfs", "--allow", labNetwork)
	nas.holdfast("share", "add", "new", "--smb", "--write", "ann", "--size", "1GiB", "--dry-run")
	nas.prints(`^disk\nphotos\n$`, "volume", "list", "-o", "name")
	nas.refused("share remove", "volume", "delete", "photos", "--dry-run")
	nas.refused("share remove", "volume", "unpublish", "photos", "(share)", "--dry-run")
}

func checkTimeMachine(nas, laptop *machine) {
	nas.holdfast("share", "add", "mac", "--smb", "--write", "ann", "--time-machine", "--size", "16MiB")
	_, shown, err := nas.run("holdfast", "share", "add", "mac", "--smb", "--write", "bob", "--size", "13MiB", "--dry-run")
	if err != nil || !strings.Contains(shown, "Time Machine") {
		nas.lab.t.Errorf("the dry run does not show the settings that it would replace: %v\n%s", err, shown)
	}
	laptop.awaitAnnounced("_smb._tcp", "adVN=mac,", "A="+nas.address+"\n", "WSD="+nas.address+"\n")
	laptop.must("truncate", "-s", "64M", "/run/large")
	laptop.smb(nas.address, "mac", "ann").prints("put /run/large large", "NT_STATUS_DISK_FULL")
	nas.awaitCheck(codes.VolumeFull, true)
	nas.holdfast("share", "remove", "mac", "--force")
}

func checkShareBackup(nas, laptop *machine) {
	laptop.smb(nas.address, "photos", "ann").put("kept:com.apple.metadata", "red-tag")
	nas.addTarget("usb", filepath.Join(nas.lab.dir, "usb"))
	nas.holdfast("backup", "run", "photos", "--to", "usb")
	const oldTime = "utimes dated -1 -1 2001:02:03-04:05:06 2001:02:03-04:05:06"
	for _, text := range []string{"first", "later"} {
		ann := laptop.smb(nas.address, "photos", "ann")
		ann.put("dated", text)
		ann.prints(oldTime+"; allinfo dated", "2001")
		if saved := nas.backUp("photos", "--to", "usb"); saved.Unchanged == 0 || saved.ReadAll != "" {
			nas.lab.t.Errorf("the backup of a shared volume skipped no file: %s", saved.ReadAll)
		}
	}
	nas.holdfast("backup", "restore", "photos", "--as", "restored")
	nas.holdfast("share", "add", "복원", "--volume", "restored", "--smb", "--read", "bob")
	laptop.smb(nas.address, "복원", "bob").prints("get kept:com.apple.metadata -", "red-tag")
	laptop.smb(nas.address, "복원", "bob").prints("get dated -", "later")
	if owner := nas.must("stat", "-c", "%u:%g", nas.mount("restored", "")+"/kept"); owner != "20001:20000\n" {
		nas.lab.t.Errorf("the restored file belongs to %s", owner)
	}
	nas.holdfast("volume", "umount", "restored")
	nas.holdfast("share", "remove", "복원", "--force")
}

func checkSMBFaults(nas, laptop *machine) {
	ann := laptop.smb(nas.address, "photos", "ann")
	session := ann.stayConnected(nas)
	nas.kill("supervisor")
	nas.up()
	nas.awaitShares("available")
	if out := session("get kept -"); !strings.Contains(out, "first-file") {
		nas.lab.t.Errorf("a new supervisor has disconnected a user: %s", out)
	}
	nas.must("pkill", "-STOP", "--oldest", "-x", "smbd")
	nas.awaitCheck(codes.ShareDown, true)
	for _, fault := range []func(){
		func() { nas.must("pkill", "-KILL", "--oldest", "-x", "smbd") },
		func() { nas.must("pkill", "-KILL", "-x", "ceph-fuse") },
		func() { nas.ceph("tell", "mds.cephfs:0", "client", "evict", "client_metadata.entity_id=hf-share-1") },
		func() { nas.kill("shares") },
		func() { nas.holdfast("keys", "rotate", "--yes") },
		func() { nas.off(); nas.on(); nas.up() },
	} {
		started := time.Now()
		fault()
		ann.awaitFile("kept", "first-file")
		nas.lab.eventually(settleLimit, "writes work", func() (bool, string) { out, err := ann.try("x", "put - new"); return err == nil, out })
		nas.awaitCheck(codes.ShareDown, false)
		nas.lab.t.Logf("the share worked after %s", time.Since(started).Round(time.Second))
	}
}

// checkSMBSyncs counts the syncs of Samba's mount. smbclient requests none.
func checkSMBSyncs(nas, laptop *machine) {
	count := func() int {
		var counters struct {
			Client struct{ Fsync struct{ AvgCount int } }
		}
		dump := nas.must("sh", "-c", `ceph --admin-daemon /proc/$(pgrep -x ceph-fuse)/root/run/private/*.asok perf dump`)
		nas.lab.must(json.Unmarshal([]byte(dump), &counters))
		return counters.Client.Fsync.AvgCount
	}
	for _, commands := range []string{"put - one-byte", "scopy kept copy"} {
		before := count()
		if out, err := laptop.smb(nas.address, "photos", "ann").try("x", commands); err != nil || count() == before {
			nas.lab.t.Errorf("%s was not synced: %v\n%s", commands, err, out)
		}
	}
}

func checkShareSecrets(nas, _ *machine) {
	hash := strings.TrimSpace(nas.ceph("config-key", "get", "holdfast-shares/password/20001"))
	const script = `set -e; cd /run; holdfast support > /dev/null; tar -xOf holdfast-support*; cat "$0"/log/*.*; ps -eww -o args= e`
	if all := nas.must("sh", "-c", script, nas.dir); strings.Contains(all, hash) || strings.Contains(all, sharePassword) {
		nas.lab.t.Error("the support archive, a log or a command line has a password or its hash")
	}
}

// otherSamba runs the owner's own server on all addresses.
const otherSamba = `set -e; mkdir -p /run/own/files; echo own-file > /run/own/files/file
printf '%s = /run/own\n' 'private dir' 'lock dir' 'state directory' 'cache directory' 'pid directory' 'ncalrpc dir' > /run/own/conf
printf 'map to guest = bad user\n[own]\npath = /run/own/files\nguest ok = yes\n' >> /run/own/conf
exec smbd --foreground --no-process-group --debug-stdout -s /run/own/conf < /dev/null`

func checkOtherSamba(nas, laptop *machine) {
	other := nas.start("", "sh", "-c", otherSamba)
	defer other.kill()
	nas.awaitShares("unavailable")
	nas.prints("systemctl disable", "share", "list", "-o", "json")
	nas.holdfast("share", "remove", "photos")
	nas.refused("share address", "share", "add", "photos", "--smb", "--write", "ann")
	nas.refused(laptop.mac(), "share", "address", laptop.address+"/24")
	nas.refused("own address", "share", "address", nas.address+"/24")
	nas.holdfast("share", "address", shareAddress+"/24")
	nas.holdfast("share", "add", "photos", "--smb", "--write", "ann")
	for range 5 {
		laptop.smb(shareAddress, "photos", "ann").prints("get kept -", "first-file")
		laptop.smb(nas.address, "own", "guest").prints("get file -", "own-file")
	}
	if found := laptop.awaitAnnounced("A="+shareAddress, "WSD="+shareAddress); strings.Contains(found, "="+nas.address+"\n") {
		nas.lab.t.Errorf("the machine's own address is announced:\n%s", found)
	}
}

func checkShareRemoval(nas, laptop *machine) {
	const leftovers = `ps -e -o comm= | grep -E 'smbd|samba|rpcd|fuse|wsdd|python'; ip -o address | grep ` + shareAddress + `; true`
	nas.holdfast("down")
	left := nas.must("sh", "-c", leftovers)
	nas.up()
	laptop.smb(shareAddress, "photos", "ann").awaitFile("kept", "first-file")
	nas.holdfast("share", "remove", "photos", "--force")
	if left += nas.must("sh", "-c", leftovers); left != "" || strings.Contains(nas.ceph("auth", "ls"), "hf-share") {
		nas.lab.t.Errorf("a Ceph user is left, or this:\n%s", left)
	}
	nas.holdfast("volume", "delete", "photos", "--dry-run")
	nas.wipe()
}
