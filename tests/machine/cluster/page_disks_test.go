package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/tests/harness/browser"
)

// presentAsUSB makes the path of a loop device in this mount namespace's sysfs lead through a USB port.
func presentAsUSB(name string) error {
	const port = "/run/usb1"
	link := "/run/sys-block-" + name
	err := errors.Join(os.MkdirAll(port, 0o755), os.Symlink("/sys/devices/virtual/block/"+name, port+"/"+name),
		os.Symlink(port+"/"+name, link))
	if err != nil {
		return err
	}
	tree, err := unix.OpenTree(unix.AT_FDCWD, link, unix.OPEN_TREE_CLONE|unix.AT_SYMLINK_NOFOLLOW)
	if err != nil {
		return err
	}
	return unix.MoveMount(tree, "", unix.AT_FDCWD, "/sys/block/"+name, unix.MOVE_MOUNT_F_EMPTY_PATH)
}

// diskOwner is an owner whose machine has disks to replace.
type diskOwner struct {
	*owner
	osdDisks, spares []string // the devices
}

const accountPassword = "a long password 비밀"

// TestWebPageReplacesDisksAndBacksUpToUSB uses commands only to start the cluster, to create the account, and to check the results.
func TestWebPageReplacesDisksAndBacksUpToUSB(t *testing.T) {
	l := newLab(t, 1)
	nas, k := l.m(1), &diskOwner{}
	device := func(size string) string { return strings.TrimSpace(nas.must("realpath", nas.disk(size))) }
	up := []string{"--s3"}
	for range 3 {
		k.osdDisks = append(k.osdDisks, device("6GiB"))
		up = append(up, "--disk", k.osdDisks[len(k.osdDisks)-1])
	}
	nas.up(up...)
	agent := strings.Split(strings.TrimSuffix(nas.must("cat", "/proc/"+nas.pidOf("agent")+"/cmdline"), "\x00"), "\x00")
	nas.holdfast("down")
	nas.up("--agent=false")
	usb := device("1GiB")
	k.spares = []string{device("6GiB"), device("6GiB"), device("6GiB")}
	program, err := os.Executable()
	l.must(err)
	nas.must("env", roleVariable+"=usb", program, filepath.Base(usb))
	for _, d := range append([]string{usb}, k.spares...) { // the supervisor's agent ignores loop devices without an OSD
		agent = append(agent, "--device", d)
	}
	nas.start("", append(agent, "--min-size", "1GiB")...)
	if out, stderr, err := nas.runInput(accountPassword+"\n", "holdfast", "ui", "account", "add", "olga"); err != nil {
		t.Fatal(out, stderr, err)
	}
	k.owner = newVisitor(nas, nil)
	k.usb = usb
	for i, step := range []func(){
		k.logIn, k.addSecondFactor, k.backUpToUSB, k.findVersions, k.useBuckets, k.replaceDeadDisk, k.replaceDiskThatIsOut,
		k.addDisk, k.manageAccounts,
	} {
		started := time.Now()
		step()
		t.Logf("step %d took %s", i+1, time.Since(started).Round(time.Second))
	}
}

// TestWebPageMakesOneDiskSafe adds two disks during writes, and uses no command after the start.
func TestWebPageMakesOneDiskSafe(t *testing.T) {
	l := newLab(t, 1)
	nas := l.m(1)
	nas.up("--disk", nas.disk("6GiB"))
	data := nas.mount("data", "rbd")
	w := nas.write(data)
	l.coordinatesAgents = true
	nas.startAgentFor(nas.separateDisk("6GiB"), "STATE", nas.separateDisk("6GiB"))
	k := &diskOwner{owner: newOwner(nas, nil)}
	for range 2 {
		k.visit("disks")
		k.AwaitReloading("Free")
		k.PressIn("a.use-free", "Free")
		k.Press("Plan the OSD")
		k.shows("the pools get more copies")
		k.approve()
	}
	l.eventually(settleLimit, "the start page calls the data safe", func() (bool, string) {
		k.visit("")
		text := k.textOf("main")
		return strings.Contains(text, "Safe") && copiesOf(nas.status()) == 3 && !strings.Contains(text, "Review the plan"), text
	})
	l.continues("RBD", w, rbdPause)
	w.stop()
	nas.verify(data, w)
}

func (k *diskOwner) logIn() {
	k.visit("storage")
	k.submit("#password", "Log in", "is wrong", "name", "olga", "password", "not the password")
	k.submit("#password", "Log in", "Create a volume", "password", accountPassword)
	k.choose("[name=type][value=cephfs]")
	k.submit("#create", "Create volume", "Enter the total size", "name", "docs", "size", "ten")
	k.Press("Disks")
	browser.Evaluate[bool](k.Browser, "history.back() === undefined")
	k.Await("Enter the total size")
	k.submit("#create", "Create volume", "The volume was created", "size", "0.5")
	k.visit("storage", "docs", "Mount below")
	k.shows("0 B of")
	k.nas.must("sh", "-ec", `cd /mnt/volumes/docs; head -c 20M /dev/urandom > large; echo one > Letter; echo a > apple; sync -f .`)
}

func (k *diskOwner) addSecondFactor() {
	k.visit("events")
	k.shows("root added account olga") // before the page's first start
	k.visit("account")
	k.submit("#totp", "Set up", "Scan this code", "current", accountPassword)
	code, err := totp.GenerateCode(k.textOf("#totp-secret"), time.Now())
	k.nas.lab.must(err)
	k.submit("#enable-totp", "Turn on", "Save these recovery codes", "code", code)
	recovery := k.textOf("#recovery-codes li")
	k.visit("settings", "Log out")
	k.submit("#password", "Log in", "is wrong", "name", "olga", "password", accountPassword)
	k.submit("#password", "Log in", "The new app replaces the old one", "password", accountPassword, "code", recovery)
	k.nas.prints("TOTP, 9 recovery codes", "ui", "account", "list")
}

// typeSerial types the serial number that the plan's page asks for.
func (k *diskOwner) typeSerial() {
	serial := regexp.MustCompile(`serial number (\S+)\. Type`).FindStringSubmatch(k.textOf("main"))
	if serial == nil {
		k.t.Fatalf("the plan asks for no serial number:\n%s", k.textOf("main"))
	}
	k.Type(".stake input", serial[1])
}

func (k *diskOwner) approve() {
	k.typeSerial()
	k.Press("Approve and start")
	k.shows("The plan was approved")
	k.nas.lab.eventually(10*time.Minute, "the plan completes", func() (bool, string) {
		state := k.textOf("main .facts")
		return strings.Contains(state, "Completed"), k.textOf("main")
	})
}

func (k *diskOwner) backUpToUSB() {
	k.nas.must("sh", "-ec", `mkfs.ext4 -qF -L photos "$0"; mkdir /mnt/other; mount "$0" /mnt/other`, k.usb)
	k.visit("backups")
	k.shows("It is in use: mounted at /mnt/other")
	k.nas.must("umount", "/mnt/other")
	k.visit("backups", "Plan to format it")
	k.shows(`ext4 "photos"`)
	forgotten := browser.Evaluate[string](k.Browser, "location.href")
	k.visit("backups")
	k.submit("#usb-target", "Add target", "Save this password", "name", "first")
	k.Open(forgotten)
	if browser.Evaluate[bool](k.Browser, `document.querySelector(".stake input") !== null`) { // unless the plan is already stale
		k.typeSerial()
		k.submit("", "Approve and start", "has the backups of target first")
	}
	k.visit("backups", "Remove")
	k.submit("", "Remove target", "The target was removed", "confirmation", "first")
	k.nas.awaitShell("! findmnt " + k.usb)
	k.visit("backups", "Plan to format it")
	k.approve()
	k.Press("Add the disk as a backup target")
	k.submit("#usb-target", "Add target", "Save this password", "name", "red")
	password := k.textOf("#password")
	options := k.nas.must("findmnt", "-no", "OPTIONS", k.usb)
	if !strings.Contains(options, "nosuid,nodev,noexec") {
		k.t.Errorf("the disk is mounted with %s", options)
	}
	k.visit("storage", "docs", "tab:Schedule")
	k.nas.holdfast("volume", "protect", "docs", "--snapshots", "weekly=2")
	k.choose("[name=preset][value=light]")
	k.submit("#presets", "Save schedule", "2 weekly")
	k.submit("#presets", "Save schedule", "Nothing was changed yet") // it drops a weekly snapshot
	k.submit("#question", "Confirm", "The schedule was saved")
	k.visit("")
	k.Await("1 volume is backed up on schedule")
	k.visit("backups")
	k.Await("safe to unplug")
	k.nas.must("sh", "-ec", `! findmnt "$0"; test -z "$(ls /mnt/backup-disks)"; mount "$0" /mnt/other
		RESTIC_PASSWORD="$1" restic --no-cache -r /mnt/other/holdfast dump --tag complete latest /data/large | cmp - /mnt/volumes/docs/large`,
		k.usb, password)
	k.nas.refused("is in use", "backup", "run", "docs")
	k.nas.must("umount", "/mnt/other")
	k.visit("storage", "docs", "tab:Backups", "Back up to red now")
	k.awaitJob()
}

func (k *diskOwner) findVersions() {
	k.nas.must("sh", "-ec", `echo another > /mnt/volumes/docs/Letter`)
	k.visit("storage", "docs")
	k.submit("", "Take snapshot", "The snapshot was taken", "name", "tuesday")
	k.AwaitReloading("tuesday")
	k.Press("Browse")
	if names := strings.Join(strings.Fields(k.textOf("#files tbody")), " "); !regexp.MustCompile("apple.*large.*Letter").MatchString(names) {
		k.t.Errorf("the files are not sorted without regard to case: %s", names)
	}
	k.choose(`[aria-label="apple"]`)
	k.choose(`[aria-label="Letter"]`)
	archive := browser.Evaluate[string](k.Browser, `(async () => (await fetch(document.querySelector("[data-download]").formAction,
		{method: "POST", body: new URLSearchParams(new FormData(document.getElementById("files")))})).text())()`)
	if !strings.Contains(archive, "data/apple") || !strings.Contains(archive, "another") || strings.Contains(archive, "data/large") {
		k.t.Errorf("the archive of the selection is %.300q", archive)
	}
	k.submit("", "Restore selected", "The task has started")
	folder := regexp.MustCompile(`Restored-\S+`).FindString(k.awaitJob())
	if got := strings.Fields(k.nas.must("ls", "/mnt/volumes/docs/"+folder)); len(got) != 2 {
		k.t.Errorf("the restored files are %q", got)
	}
	k.visit("storage", "docs", "Browse", "Letter", "Versions")
	if rows := k.textOf("tbody"); !regexp.MustCompile(`(?s)tuesday\s+8 B\s+Changed.*4 B`).MatchString(rows) {
		k.t.Errorf("the versions are:\n%s", rows)
	}
}

func (k *diskOwner) useBuckets() {
	k.visit("buckets")
	k.submit("#add-bucket-user", "Add user", "Save the key of phone", "name", "phone")
	endpoint := regexp.MustCompile(`http\S+`).FindString(k.textOf("main"))
	runS3 := func(id, key string, args ...string) error {
		_, _, err := k.nas.run(append([]string{
			"env", "-u", "AWS_CA_BUNDLE", "RCLONE_S3_ACCESS_KEY_ID=" + id, "RCLONE_S3_SECRET_ACCESS_KEY=" + key, "rclone", "--s3-provider=Ceph",
			"--s3-endpoint=" + endpoint, "--s3-no-check-bucket", "--retries=1", "--low-level-retries=1",
		}, args...)...)
		return err
	}
	id, key := k.textOf("#key-id"), k.textOf("#key")
	k.submit("#create-bucket", "Create bucket", "The bucket was created", "name", "pictures")
	k.nas.lab.must(runS3(id, key, "copy", "/mnt/volumes/docs/apple", ":s3:pictures"))
	k.visit("")
	k.Await("1 bucket has no backup")
	k.visit("buckets?bucket=pictures")
	k.submit("#schedule", "Save schedule", "The schedule was saved")
	k.visit("")
	k.Await("1 bucket is backed up on schedule")
	k.nas.lab.must(runS3(id, key, "deletefile", ":s3:pictures/apple"))
	k.visit("buckets?bucket=pictures", "All backups", "Browse")
	k.submit("#restore-bucket", "Restore into a bucket", "The task has started")
	k.awaitJob()
	k.nas.lab.must(runS3(id, key, "copyto", ":s3:pictures/apple", "/tmp/apple"))
	k.visit("buckets")
	k.Press("Keys")
	k.Toggle("#rotate [name=keep]", "")
	k.submit("", "Create a new key", "Save the key of phone")
	newID, newKey := k.textOf("#key-id"), k.textOf("#key")
	k.nas.lab.must(runS3(newID, newKey, "ls", ":s3:pictures"))
	if runS3(id, key, "ls", ":s3:pictures") == nil {
		k.t.Error("the old key still works")
	}
	k.visit("buckets?user=phone", "Revoke")
	k.submit("", "Revoke", "you did not type phone", "confirmation", "yes")
	k.nas.lab.must(runS3(newID, newKey, "ls", ":s3:pictures"))
	k.submit("", "Revoke", "The key was revoked", "confirmation", "phone")
	if runS3(newID, newKey, "ls", ":s3:pictures") == nil {
		k.t.Error("the revoked key still works")
	}
	k.visit("buckets?user=" + s3.Administrator)
	if strings.Contains(k.textOf("main"), "Keys of") {
		k.t.Error("the page shows the keys of the gateway's administrator")
	}
	k.PressIn("td a", "Delete")
	k.submit("", "Delete bucket", "The task has started", "confirmation", "pictures")
	k.awaitJob()
	k.visit("buckets", "Delete")
	k.submit("", "Delete user", "The user was deleted", "confirmation", "phone")
}

// kill makes a disk report a small size, and follows the problem to the disk's page. A last write of the OSD may enlarge the disk again.
func (k *diskOwner) kill(osd int, size string) {
	k.nas.must("sh", "-ec", `file=$(losetup -nO BACK-FILE "$0"); truncate -s 0 "$file"; truncate -s "$1" "$file"; losetup --set-capacity "$0"`,
		k.osdDisks[osd], size)
	k.visit("")
	k.Await("HF-OSD-DOWN")
	k.Await("Replace disk")
}

func (k *diskOwner) replace(osd int, wantPlan string) {
	k.Press("Replace disk")
	k.shows("Failed")
	k.shows(fmt.Sprint("osd.", osd))
	k.Type("#replace [name=disk]", strings.TrimSpace(k.nas.must("losetup", "-nO", "BACK-FILE", k.spares[osd-1])))
	k.submit("", "Plan the replacement", wantPlan)
	k.approve()
	k.nas.lab.eventually(settleLimit, "all data has its copies again", func() (bool, string) {
		state := fmt.Sprint(k.nas.status().Checks, k.nas.ceph("osd", "stat"), k.nas.ceph("pg", "stat"))
		return strings.Contains(state, "3 osds: 3 up") && !regexp.MustCompile("HF-OSD|degraded|undersized").MatchString(state), state
	})
	k.nas.must("dd", "if=/mnt/volumes/docs/large", "of=/dev/null", "bs=1M", "iflag=direct")
}

func (k *diskOwner) replaceDeadDisk() {
	k.kill(1, "0")
	k.replace(1, "replace the disk of osd.1")
	k.visit("disks")
	k.Await("Can be pulled")
}

// replaceDiskThatIsOut is the usual case, because few users are faster than Ceph's ten minutes.
func (k *diskOwner) replaceDiskThatIsOut() {
	k.kill(2, "4M")
	k.nas.ceph("osd", "out", "2")
	k.replace(2, "replace osd.2 by a new OSD")
}

// addDisk plans the same OSD twice, and expects the promised space after one approval.
func (k *diskOwner) addDisk() {
	figure := func(pattern string) storage.Bytes {
		size, _ := storage.ParseBytes(regexp.MustCompile(pattern).ReplaceAllString(k.textOf("main"), "$1")) // 0 if the page lacks it
		return size
	}
	const free = `(?s).*\n([\d.]+ \w+) can still be stored.*`
	k.visit("")
	before := figure(free)
	for range 2 {
		k.visit("disks")
		k.PressIn("a.use-free", "Free")
		k.Press("Plan the OSD")
	}
	shown, promised := figure(`(?s).*Free space before: ([\d.]+ \w+).*`), figure(`(?s).*Free space after: ([\d.]+ \w+).*`)
	if shown < before-before/20 || shown > before+before/20 || promised < before+before/5 {
		k.t.Fatalf("the start page has %s free, and the plan shows:\n%s", before, k.textOf("main"))
	}
	k.approve()
	k.nas.lab.eventually(10*time.Minute, "the space has arrived, and no plan for the disk waits", func() (bool, string) {
		k.visit("")
		text := k.textOf("main")
		return figure(free) > promised-promised/20 && !strings.Contains(text, "Review the plan"), fmt.Sprint("promised: ", promised, "\n", text)
	})
	k.t.Logf("free: %s before, %s promised, %s afterwards", before, promised, figure(free))
}

func (k *diskOwner) manageAccounts() {
	k.visit("settings", "Accounts")
	k.submit("#add", "Add account", "The account was added", "name", "hall", "password", accountPassword, "repeated", accountPassword)
	k.nas.prints(`hall +viewer`, "ui", "account", "list")
	k.nas.holdfast("ui", "account", "remove", "olga")
	k.Await("Lost your password?")
}
