package cluster

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSharesWithOtherWriters uses volumes through a mount and through a share at the same time.
func TestSharesWithOtherWriters(t *testing.T) {
	l := newLab(t, 2)
	nas, g := l.m(1), l.m(2).bootGuest()
	nas.up("--osds", "1")
	for _, user := range []string{"ann", "joe", "bob"} {
		nas.setSharePassword("add", user, sharePassword)
	}
	g.mountAsPrinted(nas.holdfast("share", "add", "files", "--smb", "--write", "ann,joe", "--read", "bob", "--size", "256MiB"))
	nas.prints("fcntl", "volume", "mount", "files", "/mnt/files")
	nas.must("sh", "-c", "findmnt -no OPTIONS /mnt/files | grep nosuid,nodev")
	for _, check := range []func(*machine, *guest){
		checkSharedLocks, checkNewFiles, checkFileNames, checkKernelClientRecovers, checkExistingFiles, checkFreeSpace, checkNFSSnapshots,
		checkNFSCommits,
	} {
		check(nas, g)
	}
}

// lockAndAppend reads a locked file, waits for the file /tmp/continue, and then appends a line to what it reads.
const lockAndAppend = `python3 -c 'import fcntl, os, time
f = os.open("/mnt/files/list", os.O_RDWR); fcntl.lockf(f, fcntl.LOCK_EX); os.pread(f, 99, 0); open("/tmp/locked", "w")
while not os.path.exists("/tmp/continue"): time.sleep(0.1)
os.pwrite(f, os.pread(f, 99, 0) + b"client\n", 0); os.fsync(f)'`

func checkSharedLocks(nas *machine, g *guest) {
	t := nas.lab.t
	g.must("echo first > /mnt/files/list")
	client := g.start(lockAndAppend, io.Discard)
	g.await("test -e /tmp/locked")
	const lock = `import fcntl; fcntl.lockf(open("/mnt/files/list", "a"), fcntl.LOCK_EX | fcntl.LOCK_NB)`
	if _, stderr, _ := nas.run("python3", "-c", lock); !strings.Contains(stderr, "BlockingIOError") {
		t.Errorf("a program got the client's lock: %s", stderr)
	}
	g.start(`python3 -c 'import os, time; os.write(os.open("/mnt/files/open", os.O_WRONLY | os.O_CREAT), b"text")
open("/tmp/unsynced", "w"); time.sleep(20)'`, io.Discard)
	g.await("test -e /tmp/unsynced")
	if got := nas.must("cat", "/mnt/files/open"); got != "text" {
		t.Errorf("the client has cached a write; the file has %q", got)
	}
	nas.must("sh", "-c", "echo program >> /mnt/files/list")
	g.must("touch /tmp/continue")
	client.wait()
	if got := nas.must("cat", "/mnt/files/list"); got != "first\nprogram\nclient\n" {
		t.Errorf("the file has %q", got)
	}
}

// canChange waits until a user has replaced, renamed and deleted a file.
func (c smbClient) canChange(file string) {
	c.on.lab.t.Helper()
	c.on.lab.eventually(settleLimit, c.user+" changes "+file, func() (bool, string) {
		out, err := c.try("new", "put - "+file)
		return err == nil, out
	})
	if out, err := c.try("", fmt.Sprintf("rename %s %[1]s.old; del %[1]s.old", file)); err != nil || strings.Contains(out, "NT_STATUS") {
		c.on.lab.t.Errorf("%s: %v\n%s", c.user, err, out)
	}
}

func checkNewFiles(nas *machine, _ *guest) {
	t := nas.lab.t
	ann, joe, bob := nas.smb(nas.address, "files", "ann"), nas.smb(nas.address, "files", "joe"), nas.smb(nas.address, "files", "bob")
	nas.must("sh", "-ec", `cd /mnt/files; mkdir local; echo a > local/file; cp /bin/true local/setuid; chmod 4755 local/setuid
mkdir -p /run/tree/private; echo a > /run/tree/private/file; echo a > /run/tree/file; chown -R 1000:1000 /run/tree
chmod 700 /run/tree/private; chmod 400 /run/tree/private/file; rsync -a /run/tree/ copied; echo a > /run/outside; ln -s /run/outside link
(umask 077; echo a > secret); echo a > last
setpriv --reuid=999 --regid=999 --groups=20000 sh -c 'mkdir pod; echo a > pod/file'
if setpriv --reuid=999 --regid=999 --clear-groups cat /mnt/files/local/file; then exit 1; fi`)
	joe.canChange("last")
	for _, file := range []string{"secret", "copied/private/file"} {
		joe.prints("get "+file+" -", "NT_STATUS_ACCESS_DENIED")
	}
	nas.holdfast("share", "prepare", "files", "--yes")
	joe.canChange("secret")
	nas.awaitShell("getfacl -n /mnt/files/local | grep -q default:group:20000")
	nas.must("sh", "-ec", "cd /mnt/files/local; rm file; echo a > file")
	joe.put("local/file", "at once") // it has inherited the ACL
	for _, file := range []string{"copied/private/file", "copied/file", "pod/file"} {
		bob.prints("put - "+file, "NT_STATUS_ACCESS_DENIED")
		joe.canChange(file)
	}
	ann.put("private", "text")
	nas.run(ann.args("smbcacls", "private", "--set=ACL:S-1-22-1-20001:ALLOWED/0/FULL")...)
	joe.put("private", "at once")
	const want = "1000:1000 copied/private\n0:0 local/setuid\n20001:20000 private\n"
	if got := nas.must("sh", "-c", "cd /mnt/files; stat -c '%u:%g %n' copied/private local/setuid private"); got != want {
		t.Errorf("the owners are:\n%s", got)
	}
	if got := nas.must("stat", "-c", "%a", "/mnt/files/local/setuid", "/mnt/files/local/file", "/run/outside"); got != "4755\n664\n644\n" {
		t.Errorf("the modes are %q", got)
	}
}

func checkFileNames(nas *machine, g *guest) {
	ann := nas.smb(nas.address, "files", "ann")
	g.must(`mkdir /mnt/files/names; echo client > '/mnt/files/names/why?'`)
	nas.must("sh", "-ec", `cd /mnt/files/names; echo log > 10:00:00.log; echo all > 'a"*<>?\|'; echo icon > "$(printf 'Icon\r')"`)
	ann.prints("get names/10\u205a00\u205a00.log -", "^log")
	if got := g.must(`cd /mnt/files/names; cat 'why?' 10*00*00.log a* Icon*`); got != "client\nlog\nall\nicon\n" {
		nas.lab.t.Errorf("the files contain %q", got)
	}
	nas.must("sh", "-ec", `cd /mnt/files/names; touch "$(printf 'caf\351')" 'Acme Inc.' $(seq -f 'many-%g' 50)`)
	awaitWarnings := func(want bool) {
		nas.lab.eventually(settleLimit, fmt.Sprint("the list names both files: ", want), func() (bool, string) {
			_, stderr, _ := nas.run("holdfast", "share", "list")
			return strings.Contains(stderr, `names/caf\xe9`) == want && strings.Contains(stderr, "names/Acme Inc.") == want, stderr
		})
	}
	awaitWarnings(true)
	g.await("test $(ls /mnt/files/names | wc -l) = 55") // all but one
	nas.must("sh", "-c", "cd /mnt/files/names; rm caf* Acme*")
	awaitWarnings(false)
	ann.awaitText("names/10\u205a00\u205a00.log", "log")
	if log := nas.must("cat", nas.dir+"/log/shares.out"); strings.Contains(log, "ld.so") {
		nas.lab.t.Errorf("the log has errors of the loader:\n%s", log)
	}
}

// checkKernelClientRecovers keeps another share on the same connection, so that the server runs during the pause.
func checkKernelClientRecovers(nas *machine, g *guest) {
	g.mountAsPrinted(nas.holdfast("share", "add", "docs", "--smb", "--write", "ann,joe", "--size", "64MiB"))
	g.must("echo monday > /mnt/docs/report")
	nas.holdfast("volume", "snapshot", "create", "docs", "docs-monday")
	g.must("echo tuesday > /mnt/docs/report")
	nas.withToken("volume", "rollback", "docs", "--to", "docs-monday")
	g.await("grep monday /mnt/docs/report; grep first /mnt/files/list")

	writer := g.start("exec 3> /mnt/docs/open; while echo line >&3; do touch /tmp/wrote; sleep 0.2; done", io.Discard)
	g.await("test -e /tmp/wrote")
	nas.holdfast("share", "revoke", "docs", "ann")
	writer.wait()
	g.await("grep first /mnt/files/list")
	nas.holdfast("share", "grant", "docs", "--write", "ann")
	g.await("echo again > /mnt/docs/open; umount /mnt/docs")
}

func checkExistingFiles(nas *machine, g *guest) {
	g.await("umount /mnt/files")
	t, ann := nas.lab.t, nas.smb(nas.address, "old", "ann")
	nas.must("sh", "-ec", `cd "$0"; mkdir docs; echo a > docs/file`, nas.mount("old", "cephfs"))
	describe := func() string { return nas.must("getfacl", "-Rnp", "/mnt/old/docs") }
	before := describe()
	nas.prints("share prepare old", "share", "add", "old", "--smb", "--write", "ann")
	nas.refused("--yes", "share", "prepare", "old")
	nas.holdfast("share", "prepare", "old", "--yes", "--dry-run")
	nas.lab.must(nas.answer("n", "share", "add", "old", "--smb", "--write", "ann"))
	ann.prints("put - docs/file", "NT_STATUS_ACCESS_DENIED")
	if now := describe(); now != before {
		t.Errorf("without a request, %s became %s", before, now)
	}
	ann.canChange("at-the-top")
	nas.must("rm", "-r", "/mnt/old/docs") // the volume was not empty when it was shared
	nas.holdfast("down", "--force")
	nas.up()
	nas.awaitShares("available")
	const top = "user::rwx\ngroup::rwx\nother::r-x"
	if now := nas.must("getfacl", "-Rnpc", "/mnt/old"); strings.TrimSpace(now) != top {
		t.Errorf("the emptied volume was prepared: %s", now)
	}
	nas.must("install", "-D", "/dev/null", "/mnt/old/docs/file")
	nas.lab.must(nas.answer("y", "share", "add", "old", "--smb", "--write", "ann"))
	ann.canChange("docs/file")

	nas.holdfast("share", "prepare", "old", "--stop")
	for _, volume := range []string{"old", "files"} {
		nas.must("install", "-m", "600", "/dev/null", "/mnt/"+volume+"/key")
	}
	nas.smb(nas.address, "files", "ann").canChange("key")
	ann.prints("put - key", "NT_STATUS_ACCESS_DENIED")
}

func checkFreeSpace(nas *machine, _ *guest) {
	nas.prints("cluster has only", "volume", "create", "large", "--size", "1TiB")
	nas.prints("cluster has only", "share", "add", "mac", "--smb", "--write", "ann", "--time-machine", "--size", "1TiB")
	nas.prints("Time Machine share", "volume", "mount", "mac", "/mnt/mac")
	mac := nas.smb(nas.address, "mac", "ann")
	free, _ := strconv.Atoi(strings.Fields(mac.prints("ls", `\d+ blocks available`) + " 0")[0])
	if gib := float64(free) / (1 << 20); gib < 2 || gib > 3.5 {
		nas.lab.t.Errorf("on a disk of 4 GiB, a client sees %.1f GiB free", gib)
	}
	if out := nas.must(mac.args("smbtorture", "--basedir=/run", "smb2.lease.request")...); !strings.Contains(out, "\nsuccess: ") {
		nas.lab.t.Errorf("Time Machine gets no lease:\n%s", out)
	}
	nas.prints("NFS clients see more free space", "share", "add", "media", "--nfs", "--allow", labNetwork, "--size", "1TiB")
}

// nfsClient returns the command line of testdata/nfsclient.py for the share media.
func (m *machine) nfsClient(args ...string) []string {
	program, err := os.ReadFile("testdata/nfsclient.py")
	m.lab.must(err)
	return append([]string{"python3", "-c", string(program), m.address, "media"}, args...)
}

func checkNFSSnapshots(nas *machine, g *guest) {
	const illegal = "10044\n"
	described := nas.holdfast("share", "list", "media", "-o", "json")
	if status := nas.must(nas.nfsClient("delegation")...); (status == illegal) != strings.Contains(described, "directory_delegations") {
		nas.lab.t.Errorf("a delegation gets the status %s, and the share has these limits:\n%s", status, described)
	}
	if strings.Contains(described, "directory_delegations") { // the guest has such a kernel, and a read-only /etc
		remedy := nas.prints("`(.*directory_delegations)`", "share", "list", "media")[1]
		g.must("mount -t tmpfs tmpfs /etc/modprobe.d; sh -c '" + remedy + "'; grep N /sys/module/nfsv4/parameters/directory_delegations")
	}
	g.must("mount --mkdir -t nfs -o vers=4.1,actimeo=1 " + nas.address + ":/media /mnt/media")
	g.must("mkdir /mnt/media/gone; echo a > /mnt/media/gone/f")
	for count, change := range [][]string{{"create", "media", "monday"}, {"create", "media", "tuesday"}} {
		nas.holdfast(append([]string{"volume", "snapshot"}, change...)...)
		g.await(fmt.Sprint("test $(ls /mnt/media/.snap | wc -l) = ", count+1))
	}
	nas.withToken("volume", "snapshot", "delete", "monday")
	g.await("test $(ls /mnt/media/.snap | wc -l) = 1")

	// The share's limit about deleted folders must be true, and so must its remedy.
	g.must("rm -r /mnt/media/gone")
	nas.ceph("tell", "mds.cephfs:0", "cache", "drop")
	g.must("echo 3 > /proc/sys/vm/drop_caches")
	g.fails("cd /mnt/media/.snap/*; cat gone/f", unix.EACCES)
	nas.must("sh", "-c", `cat "$0"/.snap/*/gone/f`, nas.mount("media", ""))
	g.must("umount /mnt/media")
}

// checkNFSCommits lets Ceph refuse data between the unstable writes of a client and its COMMIT.
func checkNFSCommits(nas *machine, _ *guest) {
	try := func(name string, fault, repair func()) {
		file, stop := "/mnt/media/"+name, "/run/stop-"+name
		nas.must("install", "-m", "666", "/dev/null", file)
		nas.awaitShares("available")
		j := nas.start("", append([]string{"sh", "-c", `exec "$@" > "$0"`, stop + ".out"}, nas.nfsClient("write", name, stop)...)...)
		nas.awaitShell("grep -q written " + stop + ".out")
		fault()
		repair()
		nas.must("touch", stop)
		_, stderr, err := j.wait()
		found := regexp.MustCompile(`confirmed (\d+)`).FindStringSubmatch(nas.must("cat", stop+".out"))
		if found == nil {
			nas.lab.t.Fatalf("%s: the client has failed: %v\n%s", name, err, stderr)
		}
		confirmed, _ := strconv.Atoi(found[1])
		stored := strings.Count(nas.must("cat", file), "x")
		nas.lab.t.Logf("%s: %d bytes are confirmed, and %d stored", name, confirmed, stored)
		if stored < confirmed {
			nas.lab.t.Errorf("%s: confirmed writes are lost", name)
		}
	}
	quota := func(bytes string) { nas.ceph("osd", "pool", "set-quota", "cephfs.data", "max_bytes", bytes) }
	try("full", func() {
		quota("1")
		nas.awaitShell("holdfast ceph health detail | grep -q POOL_FULL")
		nas.awaitShell(`grep -q stopped /run/stop-full.out || test -z "$(find /run/stop-full.out -newermt '-10 seconds')"`) // it fails or blocks
	}, func() { quota("0") })
	supervisor := nas.pidOf("supervisor") // it would replace the server within seconds
	try("evicted", func() {
		nas.must("kill", "-STOP", supervisor)
		nas.ceph("tell", "mds.cephfs:0", "client", "evict", "client_metadata.entity_id=hf-share-6-nfs")
	}, func() {})
	nas.must("kill", "-CONT", supervisor)
}
